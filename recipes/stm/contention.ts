/** Lets a transaction that keeps losing on a key take turns with the other writers of that key. */

import { createHash } from 'node:crypto'
import type { CommitResult, TransactionSpec } from '../core/commits/confirmed-commits.js'
import { FairAccess } from '../core/fairness/fair-access.js'
import type { WaitContext } from '../core/waiting/wait-context.js'

/** Default prefix of marker keys and lines. */
export const MARK_PREFIX = 'stm-marks'
/** Upper bound on the time that a slow body can claim for its turn, in milliseconds. */
const HOLD_MS_MAX = 10_000
/** Without this bound, each attempt that an outage has slowed would leave a lease for hours. */
const KEEP_MS_MAX = 500_000

/** Other users of the prefix must not learn the key. */
const toSegment = (key: string) => `${createHash('sha256').update(key).digest('hex').slice(0, 16)}/`

/** The turns of one transaction. It is in one line at a time, so two cannot wait for each other. */
export class Contention {
  readonly #waiting: WaitContext
  readonly #root: string
  /** The line that the transaction has joined. */
  #joined: FairAccess | undefined
  /** The line that had to be empty for the last commit. */
  #checked: FairAccess | undefined

  constructor(waiting: WaitContext, markPrefix = MARK_PREFIX) {
    this.#waiting = waiting
    this.#root = `${markPrefix}/turns/`
  }

  /** Whether the last commit had the condition that a line is empty. */
  get hasMadeWay(): boolean {
    return this.#checked !== undefined
  }

  /**
   * Sends a commit, with up to one more condition or write, before it returns.
   *
   * @param writtenKeys undefined if the commit is to stay as it is.
   */
  commit(
    spec: TransactionSpec,
    writtenKeys: Iterable<string> | undefined,
    send: (spec: TransactionSpec) => Promise<CommitResult>,
  ): Promise<CommitResult> {
    const held = this.#joined?.isHeldBy(this.#waiting) ? this.#joined : undefined
    const lines = held ? [] : Array.from(writtenKeys ?? [], (key) => this.#getAccess(key))
    this.#checked = lines.find((access) => access.mustLook())
    const access = held ?? this.#checked ?? lines[0]
    if (access === undefined || writtenKeys === undefined) return send(spec)
    return access.commit(this.#waiting, { looks: this.hasMadeWay }, ({ conditions, writes }) =>
      send({
        conditions: [...spec.conditions, ...conditions],
        writes: [...spec.writes, ...writes],
        reads: spec.reads,
      }),
    )
  }

  /**
   * Waits for a turn after a failed commit, unless an immediate retry is likely to succeed. Returns
   * whether the transaction has just got one.
   *
   * @param changed a key that another client has changed.
   * @param attemptMs how long the attempt took.
   */
  async wait(changed: string | undefined, isRepeated: boolean, attemptMs: number) {
    const access = changed === undefined ? this.#checked : this.#getAccess(changed)
    this.#checked = undefined
    if (access === undefined) return false
    if (changed !== undefined && !isRepeated && !access.hasJustWaited) return false
    if (access !== this.#joined) this.end()
    this.#joined = access
    const holdMs = Math.min(HOLD_MS_MAX, 2 * attemptMs)
    return (await access.take(this.#waiting, { holdMs, keepMsMax: KEEP_MS_MAX })) !== undefined
  }

  /** Leaves the line. */
  end(): void {
    this.#joined?.end(this.#waiting)
  }

  #getAccess(key: string): FairAccess {
    return FairAccess.of(this.#waiting.client, this.#root, key, toSegment)
  }
}
