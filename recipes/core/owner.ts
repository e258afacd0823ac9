/** What a coordinator gives its recipes: sessions, outage buffer, running work, deadline and phase. */

import { ConclaveError, type Keyspace } from '../../client/index.js'
import type { Callback, CallbackOwner } from './callbacks/callback.js'
import { isCalledBack } from './callbacks/context.js'
import { Holds } from './callbacks/holds.js'
import { RunningWork } from './callbacks/running-work.js'
import { hasCode } from './errors.js'
import type { OutageBuffer } from './outage/outage-buffer.js'
import { Problems } from './problems.js'
import type { Work } from './session/retained-keys.js'
import type { SessionSource } from './session/source.js'

/** The phases of a coordinator, in order. Each refuses what the earlier ones refuse. */
const PHASES = {
  open: 0,
  /** Refuses new registrations, leaders, jobs and consumers. */
  draining: 1,
  /** Refuses `receive` and `claim`. */
  settling: 2,
  /** Refuses locks, permits and `once`. */
  releasing: 3,
  /** Refuses `fetch`. */
  finishing: 4,
  /** Has aborted all signals. */
  aborting: 5,
  /** Refuses everything. */
  closed: 6,
}

/** See {@link PHASES}. */
export type Phase = keyof typeof PHASES

/** An open recipe, and what it does in the steps of closing; see coordinator/closing.ts. */
export interface Part {
  /** Set if later calls with this path return the same object, until it `isClosed`. */
  readonly named?: { readonly path: string; readonly recipe: object; readonly options?: object }
  isClosed?(): boolean
  /** Says why its background work cannot go on. */
  listProblems?(): (string | undefined)[]
  /** Resolves when `Coordinator.ready` no longer has to wait for it. */
  waitUntilReady?(signal: AbortSignal): Promise<unknown>
  leave?(): void
  drain?(drainMs: number): unknown
  resign?(): unknown
  /** Resolves when a leader that has outlasted {@link resign} has had the rest of its time. */
  waitUntilResigned?(): unknown
  /** Hands out no more items. */
  settle?(): void
  release?(): unknown
  end?(): void
}

/** A lock or a permit. Several locks that are taken together always have a callback. */
interface Handle extends AsyncDisposable {
  readonly ownership?: { addTo(holds: Holds): void }
}

const NOUNS = {
  lock: 'the lock',
  permit: 'the semaphore',
  once: 'the run of',
  leader: 'the leader',
  tick: 'the job',
  item: 'the queue',
  message: 'the topic',
}

/** Names a callback for the log. */
export function describeCallback({ kind, name, id }: Work): string {
  return `${NOUNS[kind]} '${kind === 'tick' ? id : name}'`
}

/** A coordinator, seen from its recipes. */
export class Owner implements CallbackOwner {
  readonly running = new RunningWork<Callback>()
  readonly holds = new Holds()
  readonly problems: Problems
  phase: Phase = 'open'
  /** When closing has to end, on the client's monotonic clock. */
  closesAtMs = Number.POSITIVE_INFINITY
  /** The program may then still be starting, and cannot know that it should not. */
  isClosingOnSignal = false
  /** Called when the coordinator schedules, leads or consumes. */
  onWork: (recipe: 'cron' | 'leaders' | 'queues') => void = () => {}
  readonly #parts = new Set<Part>()
  readonly #named = new Map<string, Part>()

  /** @param buffer undefined without `outageMsMax`. */
  constructor(
    readonly client: Keyspace,
    readonly service: string,
    readonly getSessions: (kind: Work['kind'], path: string) => SessionSource,
    readonly buffer: OutageBuffer | undefined,
    readonly closeTimeoutMs: number,
  ) {
    this.problems = new Problems(client.clock)
  }

  get parts(): Part[] {
    return [...this.#parts]
  }

  /** Adds a part, and returns a function that removes it. */
  add(part: Part): () => void {
    const path = part.named?.path ?? ''
    this.#parts.add(part)
    if (part.named) this.#named.set(path, part)
    return () => {
      this.#parts.delete(part)
      if (this.#named.get(path) === part) this.#named.delete(path)
    }
  }

  /** Returns the open recipe with this path, and its options. */
  find(path: string): Part['named'] {
    const part = this.#named.get(path)
    return part?.isClosed?.() ? undefined : part?.named
  }

  hasReached(phase: Phase): boolean {
    return PHASES[this.phase] >= PHASES[phase]
  }

  /** Throws from this phase on. @throws {ConclaveError} `closed`. */
  checkBefore(phase: Phase): void {
    if (this.hasReached(phase)) throw this.createClosedError()
  }

  /** Whether background work may start. @throws {ConclaveError} `closed`, unless a signal closes. */
  mayStart(): boolean {
    if (!this.isClosingOnSignal) this.checkBefore('draining')
    return !this.isClosingOnSignal
  }

  /**
   * Rejects with the error of a call. If a signal's closing has caused it, it does so only after
   * closing: an uncaught error would end the process, and cut the work that still runs. The requests
   * have ended by then, and callbacks and listeners get their errors at once.
   */
  readonly rethrow = async (error: unknown): Promise<never> => {
    const isClosedError = hasCode(error, 'closed') && this.hasReached('draining')
    const isFromClosing = this.hasReached(isClosedError ? 'settling' : 'aborting')
    if (isFromClosing) await this.outlastSignal()
    throw isClosedError ? this.createClosedError() : error
  }

  /** While a signal closes, holds back any caller but a callback or listener until the end. */
  outlastSignal(): Promise<void> | undefined {
    if (!this.isClosingOnSignal || this.phase === 'closed' || isCalledBack(this)) return undefined
    return new Promise((end) => this.add({ end }))
  }

  /** Acquires a lock or a permit, unless closing refuses it. */
  async acquire<T extends Handle | undefined>(acquire: () => Promise<T>): Promise<T> {
    try {
      this.checkBefore('releasing')
      return this.admit(await acquire())
    } catch (error) {
      return this.rethrow(error)
    }
  }

  /** Returns a new lock or permit, or releases it if it comes too late. @throws {ConclaveError} `closed`. */
  admit<T extends Handle | undefined>(held: T): T {
    held?.ownership?.addTo(this.holds)
    if (!this.hasReached('releasing')) return held
    held?.[Symbol.asyncDispose]().then(undefined, () => {})
    throw this.createClosedError()
  }

  /** @param outcomeUnknown whether closing has interrupted a write. */
  createClosedError(outcomeUnknown = false): ConclaveError {
    const message = `The coordinator of '${this.service}' is closed. Create a new one.`
    return new ConclaveError('closed', message, { outcomeUnknown })
  }
}
