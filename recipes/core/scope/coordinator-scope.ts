/** What a coordinator shares with the scopes of its recipes, and how far its closing has come. */

import { ConclaveError, type Keyspace } from '../../../client/index.js'
import { hasCode } from '../errors.js'
import type { OutageBuffer } from '../outage/outage-buffer.js'
import type { Work } from '../session/retained-keys.js'
import type { SessionSource } from '../session/source.js'
import { isCalledBack } from './callers.js'
import { Problems } from './problems.js'
import { type Entry, RunningWork, type Task, type TaskOf } from './running-work.js'

/** What closing refuses, in the order in which it begins to. Running work may still need the later ones. */
const REFUSALS = {
  nothing: 0,
  /** New registrations, leaders, jobs and consumers. */
  background: 1,
  /** `receive` and `claim`. */
  items: 2,
  /** Locks, permits and `once`. */
  locks: 3,
  /** `fetch` and `resolve`. */
  requests: 4,
  everything: 5,
}

/** See {@link REFUSALS}. */
export type Refusal = keyof typeof REFUSALS

/** The steps of closing, in order; see coordinator/closing.ts. */
export type Step = 'handOver' | 'leave' | 'drain' | 'resign' | 'settle' | 'release' | 'end'

/** An open recipe. It has an action for each step that concerns it, which gets the step's time in milliseconds. */
export interface Part extends Partial<Record<Step, (timeoutMs: number) => unknown>> {
  /** Set if later calls with this path return the same object, until that is closed. */
  readonly named?: {
    readonly path: string
    readonly recipe: object
    readonly options?: object
    isClosed?(): boolean
  }
  /** Says why its background work cannot go on. */
  listProblems?(): (string | undefined)[]
  /** Resolves when `Coordinator.ready` no longer has to wait for it. */
  waitUntilReady?(signal: AbortSignal): Promise<unknown>
}

/** A coordinator, seen from its recipes. They reach it through their `Scope`. */
export class CoordinatorScope {
  readonly problems: Problems
  /** The last of the {@link REFUSALS} that closing has reached. */
  refusal: Refusal = 'nothing'
  /** Whether closing has aborted all signals. */
  hasAborted = false
  /** The program may then still be starting, and cannot know that it should not. */
  isClosingOnSignal = false
  /** Called when the coordinator schedules, leads, runs shards or consumes. */
  onWork: (recipe: 'cron' | 'leaders' | 'shards' | 'queues') => void = () => {}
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
    const named = this.#named.get(path)?.named
    return named?.isClosed?.() ? undefined : named
  }

  /** Returns the tasks of these types that its recipes have. */
  list<Type extends Task['type']>(...types: Type[]): Entry<TaskOf<Type>>[] {
    return RunningWork.listBusy(this.client).flatMap((work) =>
      work.parent === this ? work.list(...types) : [],
    )
  }

  refuses(what: Refusal): boolean {
    return REFUSALS[this.refusal] >= REFUSALS[what]
  }

  /** @throws {ConclaveError} `closed` if closing refuses this. */
  checkAccepts(what: Refusal): void {
    if (this.refuses(what)) throw this.createClosedError()
  }

  /** Whether background work may start. @throws {ConclaveError} `closed`, unless a signal closes. */
  mayStart(): boolean {
    if (!this.isClosingOnSignal) this.checkAccepts('background')
    return !this.isClosingOnSignal
  }

  /**
   * Rejects with the error of a call. If a signal's closing has caused it, it does so only after
   * closing: an uncaught error would end the process, and cut the work that still runs. The requests
   * have ended by then, and callbacks and listeners get their errors at once.
   */
  readonly rethrow = async (error: unknown): Promise<never> => {
    const isClosedError = hasCode(error, 'closed') && this.refuses('background')
    if (isClosedError ? this.refuses('items') : this.hasAborted) await this.outlastSignal()
    throw isClosedError ? this.createClosedError() : error
  }

  /** While a signal closes, holds back any caller but a callback or listener until the end. */
  outlastSignal(): Promise<unknown> | undefined {
    if (!this.isClosingOnSignal || this.refuses('everything') || isCalledBack(this))
      return undefined
    return new Promise((end) => this.add({ end }))
  }

  /** @param outcomeUnknown whether closing has interrupted a write. */
  createClosedError(outcomeUnknown = false): ConclaveError {
    const message = `The coordinator of '${this.service}' is closed. Create a new one.`
    return new ConclaveError('closed', message, { outcomeUnknown })
  }
}
