/** A latch that opens once a given number of callers have counted down. */

import {
  ConclaveError,
  compare,
  type Keyspace,
  op,
  type RequestOptions,
} from '../../client/index.js'
import {
  checkInteger,
  checkOptions,
  invalidArgument,
  type OptionTable,
} from '../../client/internal.js'
import { checkName, checkSegment } from '../core/checks/names.js'
import { checkClient } from '../core/checks/values.js'
import { commit } from '../core/commits/commit.js'
import { isOutcomeUnknown, isTransient } from '../core/errors.js'
import { readAndWatch } from '../core/retry/read-and-watch.js'
import { Scope } from '../core/scope/scope.js'
import { trackMethods } from '../core/scope/track-methods.js'
import {
  type Limits,
  limitCall,
  limitWait,
  type WaitLimitOptions,
  type WaitOptions,
} from '../core/waiting/limits.js'
import { runWait, type WaitContext } from '../core/waiting/wait-context.js'

/** Options for a {@link Latch}. */
export interface LatchOptions {
  /**
   * Id of this caller, which is counted only once, even if its process restarts. Must not be empty
   * or contain `/`. Without it, each `countDown` needs an `id`.
   */
  readonly id?: string | undefined
}

const OPTIONS: OptionTable<LatchOptions> = { id: checkSegment }

/** Options for {@link Latch.countDown}. */
export interface CountDownOptions extends WaitOptions {
  /** Id of the caller to count, which stays the same after a restart. Required, unless the latch has one. */
  readonly id?: string | undefined
}

const COUNT_DOWN_OPTIONS: OptionTable<CountDownOptions> = {
  id: true,
  signal: true,
  timeoutMs: true,
}

const COUNT_MAX = 1_000_000

/**
 * A distributed latch. It opens once a given number of callers have called {@link countDown}.
 *
 * The key `<name>/latch` contains the number of callers needed; its create revision identifies the
 * generation, which lasts until {@link reset}. Each caller that has counted down has a key
 * `<name>/down/<id>`. The keys have no lease, so a caller that crashes stays counted.
 *
 * If an operator deletes the key of a caller, that caller must count down again.
 *
 * @example
 * const latch = new Latch(client, 'imports/monday', 3, { id: 'part-1' })
 * await latch.countDown()
 * await latch.wait({ waitMs: 60_000 })
 */
export class Latch {
  readonly name: string
  /** Number of callers that must count down before the latch opens. */
  readonly total: number
  /** Id of this caller, if it was passed. */
  readonly id: string | undefined
  readonly #client: Keyspace
  readonly #latchKey: string
  readonly #callerRange: { readonly prefix: string }
  /** Last known create revision of the latch key. */
  #generation: number | undefined
  readonly #scope: Scope

  static {
    trackMethods(Latch.prototype, (one) => one.#scope.work, ['countDown', 'count', 'reset'])
  }

  /**
   * Creates the latch without sending anything.
   *
   * @param name must not be empty or end in `/`. All keys under `<name>/` belong to the latch.
   * @param count number of callers that must count down before the latch opens, from 1 to
   *   1,000,000. All clients must use the same number.
   * @throws {ConclaveError} `invalid-argument`.
   */
  constructor(client: Keyspace, name: string, count: number, options: LatchOptions = {}) {
    checkClient(client)
    checkName(name)
    checkInteger(count, 'count', 1, COUNT_MAX)
    checkOptions(options, OPTIONS)
    const { id } = options
    this.#client = client
    this.name = name
    this.total = count
    this.id = id
    this.#latchKey = `${name}/latch`
    this.#callerRange = { prefix: `${name}/down/` }
    this.#scope = new Scope(client, name)
  }

  /**
   * Counts down for one caller. Each id is counted only once, so the call can be retried after a
   * failure.
   *
   * @returns how many callers are still missing.
   * @throws {ConclaveError} `invalid-argument`: there is no id; `cancelled`, `deadline-exceeded`;
   *   `failed-precondition`: other clients use a different count, or the latch was reset before the
   *   outcome was known.
   */
  async countDown(options: CountDownOptions = {}): Promise<number> {
    checkOptions(options, COUNT_DOWN_OPTIONS)
    const { id = this.id, ...wait } = options
    if (id === undefined)
      throw invalidArgument(
        `${this.#label} counts each id once, but countDown() got none. Pass one that stays the same after a restart, as in countDown({ id: 'customers' }).`,
      )
    checkSegment(id, 'id')
    return this.#run(limitCall(this.#client, wait), (waiting) =>
      this.#countDown(`${this.#callerRange.prefix}${id}`, waiting),
    )
  }

  /** Returns how many callers are still missing. */
  async count(options: RequestOptions = {}): Promise<number> {
    return this.#countMissing((await this.#readCount(options)).callerCount)
  }

  /**
   * Waits until enough callers have counted down. Also succeeds if the latch was open at any point
   * during the wait, even if it has been reset since.
   *
   * It misses an opening during an outage if it had not yet read the count, or if the store has
   * compacted that history.
   *
   * @throws {ConclaveError} `cancelled`, `deadline-exceeded`, `failed-precondition`, ….
   */
  async wait(options: WaitLimitOptions = {}): Promise<void> {
    return this.#run(limitWait(options), async (waiting) => {
      const pass = () => this.#followCount(waiting)
      for await (const count of readAndWatch(this.#client, waiting.signal, pass, isTransient)) {
        if (count >= this.total) return
        waiting.setObstacle(`${this.#countMissing(count)} of ${this.total} callers are missing`)
      }
    })
  }

  /**
   * Resets the count to zero, which starts a new generation. Every caller can then count down
   * again. Clients that are already waiting go on to wait for the new generation.
   *
   * @throws {ConclaveError} `cancelled`, `deadline-exceeded`, ….
   */
  async reset(options: WaitOptions = {}): Promise<void> {
    return this.#run(limitCall(this.#client, options), async (waiting) => {
      const { signal } = waiting
      const latch = await commit(waiting, () => this.#client.kv.get(this.#latchKey, { signal }))
      if (latch === null) return
      await commit(waiting, () =>
        this.#client
          .txn()
          .if(compare(this.#latchKey).createRevision('=', latch.createRevision))
          .then(op.delete({ prefix: `${this.name}/` }))
          .commit({ signal }),
      )
      this.#generation = undefined
    })
  }

  #countMissing(callerCount: number): number {
    return Math.max(0, this.total - callerCount)
  }

  /**
   * Creates the caller's key if it does not exist yet and the generation is unchanged. A delayed
   * request is therefore never counted in a later generation.
   */
  async #countDown(key: string, waiting: WaitContext): Promise<number> {
    const send = (generation: number) =>
      this.#client
        .txn()
        .if(compare(this.#latchKey).createRevision('=', generation), compare(key).missing())
        .then(op.put(key, ''), op.get(this.#callerRange, { countOnly: true }))
        .else(op.get(this.#latchKey), op.get(this.#callerRange, { countOnly: true }))
        .commit({ signal: waiting.signal })
    for (let mayBeCounted = false; ;) {
      const generation = this.#generation ?? (await this.#ensureGeneration(waiting))
      const result = await commit(waiting, () =>
        send(generation).catch((error) => {
          mayBeCounted ||= isOutcomeUnknown(error)
          throw error
        }),
      )
      if (result.succeeded || result.responses[0].kvs[0]?.createRevision === generation)
        return this.#countMissing(result.responses[1].count)
      this.#generation = undefined
      if (mayBeCounted)
        throw new ConclaveError(
          'failed-precondition',
          `${this.#label} was reset before the outcome was known. Count down again if needed.`,
        )
    }
  }

  /** Creates the latch key if it does not exist, and returns the generation. */
  async #ensureGeneration(waiting: WaitContext): Promise<number> {
    const { signal } = waiting
    const result = await commit(waiting, () =>
      this.#client
        .txn()
        .if(compare(this.#latchKey).missing())
        .then(op.put(this.#latchKey, String(this.total)))
        .else(op.get(this.#latchKey))
        .commit({ signal }),
    )
    const kv = result.succeeded ? undefined : result.responses[0].kvs[0]
    if (kv !== undefined) this.#checkCount(kv.text())
    this.#generation = kv?.createRevision ?? result.revision
    return this.#generation
  }

  async #readCount(options: RequestOptions): Promise<{ callerCount: number; revision: number }> {
    const { responses, revision } = await this.#client
      .txn()
      .then(op.get(this.#latchKey), op.get(this.#callerRange, { countOnly: true }))
      .commit(options)
    const [latch, callerCount] = responses
    const kv = latch?.kvs[0]
    if (kv !== undefined) this.#checkCount(kv.text())
    return { callerCount: callerCount?.count ?? 0, revision }
  }

  /** Yields the number of callers that have counted down, and again after each change. */
  async *#followCount(waiting: WaitContext): AsyncGenerator<number> {
    const { signal } = waiting
    const read = () => this.#readCount({ signal })
    let { callerCount, revision } = await commit(waiting, read)
    yield callerCount
    const watcher = this.#client.watch(this.#callerRange, { startRevision: revision + 1, signal })
    for await (const { type, kv } of watcher)
      if (type === 'delete') yield --callerCount
      else if (kv.createRevision === kv.modRevision) yield ++callerCount
  }

  #checkCount(text: string): void {
    if (text === String(this.total)) return
    const message = `${this.#label} needs ${text} callers, not ${this.total}. Use the same count in all clients.`
    throw new ConclaveError('failed-precondition', message)
  }

  get #label(): string {
    return `The latch '${this.name}'`
  }

  #run<T>(limits: Limits, run: (waiting: WaitContext) => Promise<T>): Promise<T> {
    return runWait(this.#client, { label: this.#label }, limits, run)
  }
}
