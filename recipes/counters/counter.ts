/** A distributed counter. */

import { ConclaveError, type Keyspace, type RequestOptions } from '../../client/index.js'
import {
  ADDITION_MAX,
  describeValue,
  invalidArgument,
  recognizeCopies,
} from '../../client/internal.js'
import { checkName } from '../core/checks/names.js'
import { checkClient } from '../core/checks/values.js'
import { commitUntil, mayResend } from '../core/commits/commit.js'
import { CallMerger } from '../core/merging/call-merger.js'
import { Scope } from '../core/scope/scope.js'
import {
  hasLongerTimeout,
  limitCall,
  type WaitOptions,
  withClientTimeout,
} from '../core/waiting/limits.js'
import { type PendingRequest, RequestQueue } from '../core/waiting/request-queue.js'
import { AtomicValue, type AtomicValueState, parseStoredNumber } from './atomic-value.js'

/**
 * An operation would take a counter outside the range of safe integers, whose absolute value is
 * less than 2^53. The counter is unchanged.
 */
export class CounterOverflowError extends RangeError implements ConclaveError {
  override readonly name = 'CounterOverflowError'
  readonly code = 'overflow'
  readonly etcd = undefined
  readonly outcomeUnknown = false
  readonly compactRevision = 0
  declare readonly transient: boolean
  declare readonly toJSON: () => Record<string, unknown>

  // A class can extend only one class, so the members of ConclaveError are copied.
  static {
    const { constructor: _, ...members } = Object.getOwnPropertyDescriptors(ConclaveError.prototype)
    Object.defineProperties(CounterOverflowError.prototype, members)
  }

  constructor(label: string, value: number, amount: number) {
    super(`${label} is ${value}. Adding ${amount} would exceed the range of safe integers.`)
  }
}
recognizeCopies({ CounterOverflowError })

interface Change {
  /** Returns the new value, or undefined to leave the value as it is. */
  next(current: number): number | undefined
  /** Undefined if the change is not an addition. */
  readonly amount?: number
}

interface ChangeRequest extends Change {
  readonly hasLongerTimeout: boolean
}

/** A call that waits for its change, and is granted the value before it. */
type PendingChange = PendingRequest<ChangeRequest, number>

/**
 * A distributed counter.
 *
 * The number is the value of the key `<name>/value`, in decimal digits. Concurrent changes of one
 * counter through one client are combined into one write. Every call counts once, even if its
 * response is lost.
 *
 * @example
 * const visits = new Counter(client, 'visits')
 * console.log(await visits.add(1))
 */
export class Counter {
  static readonly #batches = new CallMerger<Counter, void>((counters) =>
    counters[0]!.#applyChanges(new Set(counters)),
  )
  readonly client: Keyspace
  readonly name: string
  readonly #label: string
  readonly #atomicValue: AtomicValue
  readonly #pendingChanges: RequestQueue<ChangeRequest, number>
  readonly #scope: Scope

  /**
   * Creates the counter without sending anything.
   *
   * @param name must not be empty or end in `/`. All keys under `<name>/` belong to the counter.
   * @throws {ConclaveError} `invalid-argument`.
   */
  constructor(client: Keyspace, name: string) {
    checkClient(client)
    checkName(name)
    this.client = client
    this.name = name
    this.#label = `The counter '${name}'`
    this.#atomicValue = new AtomicValue(client, `${name}/value`, this.#label, `${name}/marks`)
    this.#pendingChanges = new RequestQueue(client, this.#label)
    this.#scope = new Scope(client, name)
  }

  /**
   * Adds an integer, which may be negative.
   *
   * The amount is not counted if the call is aborted or times out before its request is sent, or
   * after a hundred conflicts in a row (`ConflictError`). An overflow does not affect concurrent
   * calls. If another program has written a value that is not an integer, the call fails with
   * `invalid-value`.
   *
   * @returns the new value.
   * @throws {CounterOverflowError} if the counter would leave the range of safe integers.
   * @throws {ConclaveError} `outcome-unknown`: the amount was added once or not at all; `conflict`,
   *   `invalid-argument`, `cancelled`, `deadline-exceeded`, ….
   */
  async add(amount = 1, options: WaitOptions = {}): Promise<number> {
    checkSafeInteger(amount, 'amount')
    const next = (current: number) => {
      if (Number.isSafeInteger(current + amount)) return current + amount
      throw new CounterOverflowError(this.#label, current, amount)
    }
    return (await this.#change({ next, amount }, options)) + amount
  }

  /** Returns the value; 0 if the counter has never been used. */
  async get(options: RequestOptions = {}): Promise<number> {
    return this.#parseNumber(await this.#scope.work.track(this.#atomicValue.read(options)))
  }

  /**
   * Sets the value.
   *
   * @returns the previous value.
   * @throws {ConclaveError} same as {@link add}.
   */
  async set(value: number, options: WaitOptions = {}): Promise<number> {
    checkSafeInteger(value, 'value')
    return this.#change({ next: () => value }, options)
  }

  /**
   * Sets the value if the current one is `expected`.
   *
   * @returns whether the value was set.
   * @throws {ConclaveError} same as {@link add}.
   */
  async compareAndSet(
    expected: number,
    value: number,
    options: WaitOptions = {},
  ): Promise<boolean> {
    checkSafeInteger(expected, 'expected')
    checkSafeInteger(value, 'value')
    const next = (current: number) => (current === expected ? value : undefined)
    return (await this.#change({ next }, options)) === expected
  }

  /** Returns the value before the change. */
  #change(change: Change, options: WaitOptions): Promise<number> {
    const wait = withClientTimeout(this.client, options)
    const request = { hasLongerTimeout: hasLongerTimeout(this.client, wait), ...change }
    const before = this.#pendingChanges.enqueue(request, limitCall(this.client, wait))
    void Counter.#batches.add(this.client, this.name, this)
    return this.#scope.work.track(before)
  }

  /** Applies the waiting changes of these objects in one write. Never rejects. */
  async #applyChanges(counters: ReadonlySet<Counter>): Promise<void> {
    const requested = [...counters].flatMap((counter) => counter.#pendingChanges.list())
    if (requested.length === 0) return
    const listWaiting = () => requested.filter((pending) => !pending.isSettled)
    const shouldStop = (failure?: unknown) => {
      for (const pending of failure === undefined ? [] : listWaiting())
        if (pending.request.hasLongerTimeout && mayResend(failure)) pending.markUnapplied()
        else pending.reject(failure)
      return listWaiting().length === 0
    }
    await commitUntil(this.client, shouldStop, () => this.#write(listWaiting))
  }

  /** Writes the changes, and settles their calls unless the write fails. */
  async #write(listWaiting: () => PendingChange[]): Promise<void> {
    let batch: PendingChange[] | undefined
    let results: (number | Error)[] = []
    let start = 0
    const next = (state: AtomicValueState) => {
      start = this.#parseNumber(state)
      let value = start
      let isChanged = false
      // Callers that gave up during the first read are certain that their change was not sent.
      batch ??= listWaiting()
      results = batch.map((pending) => {
        const before = value
        pending.markSent()
        try {
          const after = pending.request.next(before)
          isChanged ||= after !== undefined
          value = after ?? before
          return before
        } catch (error) {
          return error as Error
        }
      })
      const reach = batch.reduce(
        (sum, { request }) => sum + Math.abs(request.amount ?? ADDITION_MAX),
        Math.abs(start),
      )
      const relative = reach < ADDITION_MAX ? { add: value - start } : undefined
      return isChanged ? { text: String(value), relative } : undefined
    }
    const shift = this.#parseNumber((await this.#atomicValue.update(next)).before) - start
    for (const [i, result] of results.entries())
      if (typeof result === 'number') batch![i]!.grant(result + shift)
      else batch![i]!.reject(result)
  }

  #parseNumber({ text = '0' }: AtomicValueState): number {
    return parseStoredNumber(text, this.#label)
  }
}

function checkSafeInteger(value: number, label: string): void {
  if (!Number.isSafeInteger(value))
    throw invalidArgument(`${label} must be a safe integer, not ${describeValue(value)}.`)
}
