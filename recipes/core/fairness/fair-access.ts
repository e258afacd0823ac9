/**
 * Lets clients that compete for a value take turns. With compare-and-swap alone, the last winner
 * knows the value first, and wins again.
 *
 * A client that keeps losing joins a line (line.ts). A client that keeps writing adds the condition
 * that the line is empty, and so loses too. Safety never depends on turns: if the line cannot be
 * used, callers continue without it.
 */

import {
  type Compare,
  compare,
  type Keyspace,
  type Op,
  type OpResult,
  op,
} from '../../../client/index.js'
import { ClientMap, runInCleanContext, sleep } from '../../../client/internal.js'
import { hasCode } from '../errors.js'
import { getLeaseGroup, toFolder } from '../session/lease-groups.js'
import type { WaitContext } from '../waiting/wait-context.js'
import { EXACT, GRACE_MS, Line, type TurnRequest } from './line.js'

/** What a transaction must contain to take part in the turns. */
export interface FairnessParts {
  /** None, or that the line is empty, and for a relative change also that it has only such changes. */
  readonly conditions: readonly Compare[]
  readonly writes: readonly Op[]
}

interface CommitTerms {
  /** The result of {@link FairAccess.mustLook}. */
  readonly looks: boolean
  readonly isRelative?: boolean
  /** Whether the client has not read the value. A failure then shows no competitor. */
  readonly isGuess?: boolean
}

/** For a transaction that does not take part. */
export const NO_PARTS: FairnessParts = { conditions: [], writes: [] }

/** How long a write or a conflict counts as recent, in milliseconds. */
const RECENT_MS = 10_000
/** Interval at which a client without conflicts looks at the line, in milliseconds. */
export const LOOK_INTERVAL_MS = 250
/** How long a client does without lines for which it has no permission, in milliseconds. */
const DENIED_MS = 600_000
const NEVER = Number.NEGATIVE_INFINITY

const instances = new ClientMap<FairAccess>(1_000)
const deniedAtMs = new ClientMap<number>(10_000)
const warnedClients = new WeakSet<Keyspace>()

/** One client's access to a contended value. All of its waiting callers share the next turn. */
export class FairAccess {
  readonly #client: Keyspace
  readonly #root: string
  readonly #getPrefix: () => string
  #ownLine: Line | undefined
  readonly #waiting = new Map<WaitContext, (results?: readonly OpResult[]) => void>()
  readonly #holders = new Set<WaitContext>()
  /** Ends the wait in line, and then the turn. Undefined if the client is not in line. */
  #round: AbortController | undefined
  #request: TurnRequest = {}
  #lookedAtMs = NEVER
  #lostAtMs = NEVER
  #turnEndedAtMs = NEVER

  private constructor(client: Keyspace, root: string, getPrefix: () => string) {
    this.#client = client
    this.#root = root
    this.#getPrefix = getPrefix
  }

  /**
   * @param root prefix of the keys, for which the user needs permission.
   * @param name tells several lines under the root apart. `toSegment` turns it into part of a key.
   */
  static of(
    client: Keyspace,
    root: string,
    name = '',
    toSegment = (_name: string) => '',
  ): FairAccess {
    const id = root + name
    return (
      instances.get(client, id) ??
      instances.set(client, id, new FairAccess(client, root, () => root + toSegment(name)))
    )
  }

  /** Whether a write of this client has recently lost to another client. */
  get isContended(): boolean {
    return this.#since(this.#lostAtMs) < RECENT_MS
  }

  /** Whether the client has been in line behind others within the last second. */
  get hasJustWaited(): boolean {
    const isRecent = this.#round !== undefined || this.#since(this.#turnEndedAtMs) < GRACE_MS
    return isRecent && this.#line.hadOthers
  }

  /** Records a write. Returns whether it has to make way for clients in line. */
  mustLook(): boolean {
    const ageMs = this.#since(this.#lookedAtMs)
    if (ageMs < LOOK_INTERVAL_MS && !this.isContended) return false
    this.#lookedAtMs = this.#client.clock.now()
    return (ageMs < RECENT_MS || this.isContended) && !this.#isDenied
  }

  /** Records that a write has lost to another client. */
  recordLoss(): void {
    this.#lostAtMs = this.#client.clock.now()
  }

  /** Whether this caller has the turn. */
  isHeldBy(caller: WaitContext): boolean {
    return this.#holders.has(caller)
  }

  /** Sends a transaction that makes way for the line, or that ends the caller's turn. */
  async commit<Result extends { readonly succeeded: boolean }>(
    caller: WaitContext,
    { looks, isRelative, isGuess }: CommitTerms,
    send: (parts: FairnessParts) => Promise<Result>,
  ): Promise<Result> {
    const starts = !looks || this.isHeldBy(caller) ? [] : isRelative ? ['', EXACT] : ['']
    const conditions = starts.map((start) =>
      compare({ prefix: this.#line.prefix + start }).missing(),
    )
    const writes = this.createLeaveOps(caller)
    let result: Result
    try {
      result = await send({ conditions, writes })
    } catch (error) {
      if (conditions.length === 0 || !isDenial(error)) throw error
      result = await send(NO_PARTS)
      deniedAtMs.set(this.#client, this.#root, this.#client.clock.now())
    }
    if (result.succeeded) this.end(caller, writes.length > 0)
    else if (!isGuess) this.recordLoss()
    return result
  }

  /** Returns the writes that pass the turn on, if no other caller needs it. */
  createLeaveOps(caller: WaitContext): Op[] {
    return this.#holders.size === 1 && this.isHeldBy(caller) ? [op.delete(this.#line.key!)] : []
  }

  /**
   * Waits for the turn. Call {@link end} afterwards.
   *
   * @returns the results of `request.reads`, which may be older than this call. Undefined if the
   *   caller has the turn already, or the line cannot be used.
   * @throws the error that ended the wait.
   */
  async take(caller: WaitContext, request: TurnRequest): Promise<readonly OpResult[] | undefined> {
    caller.throwIfEnded()
    if (this.isHeldBy(caller)) return undefined
    if (this.#isDenied) return void this.#warn()
    const granted = new Promise<readonly OpResult[] | undefined>((grant) => {
      this.#waiting.set(caller, grant)
    })
    this.#request = request
    if (this.#round === undefined) void runInCleanContext(() => this.#serve())
    return caller.race(granted, 0)
  }

  /** @param hasLeft whether the writes from {@link createLeaveOps} have been applied. */
  end(caller: WaitContext, hasLeft = false): void {
    const held = this.#holders.delete(caller)
    if (held && hasLeft) this.#line.key = undefined
    const wasLast = held || (this.#waiting.delete(caller) && this.#waiting.size === 0)
    if (wasLast && this.#holders.size === 0) this.#round?.abort()
  }

  async #serve(): Promise<void> {
    const { clock } = this.#client
    while (this.#waiting.size > 0) {
      this.#round = new AbortController()
      const [{ signal }, request] = [this.#round, this.#request]
      const results = await this.#line.wait(request, signal).catch((error: unknown) => {
        if (isDenial(error)) deniedAtMs.set(this.#client, this.#root, clock.now())
        return undefined
      })
      for (const [caller, grant] of signal.aborted ? [] : this.#waiting) {
        this.#waiting.delete(caller)
        if (results !== undefined) this.#holders.add(caller)
        grant(results)
      }
      if (this.#holders.size > 0) await sleep(clock, (request.holdMs ?? 0) + GRACE_MS, signal)
      this.#holders.clear()
      await this.#line.leave()
      this.#turnEndedAtMs = clock.now()
    }
    this.#round = undefined
  }

  #warn(): void {
    if (warnedClients.has(this.#client) || !this.isContended) return
    warnedClients.add(this.#client)
    this.#client.log?.warn(
      `The user has no permission for the keys under '${this.#root}', so this client cannot take turns with those that compete with it, and may wait much longer. Grant readwrite on that prefix.`,
    )
  }

  get #line(): Line {
    this.#ownLine ??= new Line(
      this.#client,
      this.#getPrefix(),
      getLeaseGroup(this.#client, toFolder(this.#root)),
    )
    return this.#ownLine
  }

  get #isDenied(): boolean {
    return this.#since(deniedAtMs.get(this.#client, this.#root) ?? NEVER) < DENIED_MS
  }

  #since(atMs: number): number {
    return this.#client.clock.now() - atMs
  }
}

function isDenial(error: unknown): boolean {
  return hasCode(error, 'permission-denied') && !error.outcomeUnknown
}
