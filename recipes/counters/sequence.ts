/** A distributed sequence of unique numbers. */

import { ConclaveError, type Keyspace } from '../../client/index.js'
import {
  checkInteger,
  checkOptions,
  describeValue,
  integerFrom,
  invalidArgument,
  type OptionTable,
} from '../../client/internal.js'
import { checkName } from '../core/checks/names.js'
import { checkClient } from '../core/checks/values.js'
import { commitUntil } from '../core/commits/commit.js'
import { CallMerger } from '../core/merging/call-merger.js'
import { Scope } from '../core/scope/scope.js'
import { limitCall, type WaitOptions, withClientTimeout } from '../core/waiting/limits.js'
import { RequestQueue } from '../core/waiting/request-queue.js'
import { AtomicValue, type AtomicValueState, parseStoredNumber } from './atomic-value.js'

/** Options for a {@link Sequence}. */
export interface SequenceOptions {
  /** How many numbers to reserve at once, from 1 to 1,000,000,000. Default: 1. */
  readonly blockSize?: number | undefined
  /** First number of a new sequence. Default: 1. */
  readonly first?: number | undefined
}

/** Upper bound on how many numbers one call can request. */
const COUNT_MAX = 1e9

const OPTIONS: OptionTable<SequenceOptions> = { blockSize: integerFrom(1, COUNT_MAX), first: true }

/** An object's request for a block of numbers. */
interface Claim {
  readonly sequence: Sequence
  readonly count: number
  /** Position of the block among the numbers that its batch reserves. */
  offset: number
}

/**
 * Hands out unique integers. The integers from one `Sequence` object are in ascending order.
 *
 * The key `<name>/next` contains the next free number. An object reserves a block of numbers by
 * increasing that number, and then hands them out from memory. With the default `blockSize` of 1,
 * the numbers are in chronological order across all processes.
 *
 * Numbers can be skipped: when a response is lost, when a process exits before it has used its
 * block, or when `next(count)` needs more numbers than the block has left.
 *
 * A number that was reserved for a call that timed out or was aborted goes to the object's next
 * call, and so can be out of order.
 *
 * If the key is deleted or restored from a backup, an object fails with `failed-precondition` when
 * it would repeat its own numbers. It cannot notice that it repeats those of other objects.
 *
 * @example
 * const orders = new Sequence(client, 'orders', { blockSize: 100 })
 * console.log(await orders.next())
 */
export class Sequence {
  /** Combines the claims of all objects with one name. The result is the first reserved number. */
  static readonly #claims = new CallMerger<Claim, number>((claims) =>
    claims[0]!.sequence.#reserve(claims),
  )
  readonly client: Keyspace
  readonly name: string
  readonly #atomicValue: AtomicValue
  readonly #label: string
  readonly #blockSize: number
  readonly #first: number
  /** Waiting calls, and how many numbers each one needs. */
  readonly #requests: RequestQueue<number, number>
  /** First unused number of the reserved block, which ends before `#blockEnd`. */
  #blockStart = Number.MIN_SAFE_INTEGER
  #blockEnd = Number.MIN_SAFE_INTEGER
  #isServing = false
  readonly #scope: Scope

  /**
   * Creates the sequence without sending anything.
   *
   * @param name must not be empty or end in `/`. All keys under `<name>/` belong to the sequence.
   * @throws {ConclaveError} `invalid-argument`.
   */
  constructor(client: Keyspace, name: string, options: SequenceOptions = {}) {
    checkClient(client)
    checkOptions(options, OPTIONS)
    const { blockSize = 1, first = 1 } = options
    checkName(name)
    if (!Number.isSafeInteger(first))
      throw invalidArgument(`first must be a safe integer, not ${describeValue(first)}.`)
    this.client = client
    this.name = name
    this.#label = `The sequence '${name}'`
    this.#atomicValue = new AtomicValue(client, `${name}/next`, this.#label)
    this.#blockSize = blockSize
    this.#first = first
    this.#requests = new RequestQueue(client, this.#label)
    this.#scope = new Scope(client, name)
  }

  /**
   * Returns the next number, or the first of `count` consecutive ones. Retries after transient
   * errors until the call times out, by default after the client's `timeoutMs`, or is aborted.
   *
   * If the stored value is not an integer, the call fails with `invalid-value`.
   *
   * @throws {ConclaveError} `failed-precondition`: there are no safe integers left, or the stored
   *   number has decreased; `invalid-argument`, `cancelled`, `deadline-exceeded`, ….
   */
  async next(count = 1, options: WaitOptions = {}): Promise<number> {
    checkInteger(count, 'count', 1, COUNT_MAX)
    const result = this.#requests.enqueue(
      count,
      limitCall(this.client, withClientTimeout(this.client, options)),
    )
    if (!this.#isServing) void this.#processRequests()
    return this.#scope.work.track(result)
  }

  async #processRequests(): Promise<void> {
    this.#isServing = true
    try {
      for (;;) {
        const pending = this.#requests.first
        if (pending === undefined) break
        if (this.#blockEnd - this.#blockStart < pending.request) await this.#claimBlock()
        else {
          this.#blockStart += pending.request
          pending.grant(this.#blockStart - pending.request)
        }
      }
    } catch (error) {
      this.#requests.rejectAll(error)
    } finally {
      this.#isServing = false
    }
  }

  /** Reserves enough numbers for all waiting callers. */
  async #claimBlock(): Promise<void> {
    const shouldStop = () => this.#requests.size === 0
    await commitUntil(this.client, shouldStop, async () => {
      const requested = this.#requests.list().reduce((sum, { request }) => sum + request, 0)
      const size = Math.max(this.#blockSize, requested - (this.#blockEnd - this.#blockStart))
      const count = Math.max(size, this.#requests.first?.request ?? 0)
      const claim: Claim = { sequence: this, count, offset: 0 }
      const start = (await Sequence.#claims.add(this.client, this.name, claim)) + claim.offset
      if (start - claim.offset < this.#blockEnd) throw createRollbackError(this.#label)
      // An adjacent block extends the current one.
      if (start !== this.#blockEnd || this.#blockStart === this.#blockEnd) this.#blockStart = start
      this.#blockEnd = start + count
    })
  }

  /** Reserves consecutive blocks in one write. Returns the first number. */
  async #reserve(claims: readonly Claim[]): Promise<number> {
    let count = 0
    for (const claim of claims) {
      claim.offset = count
      count += claim.count
    }
    const next = (state: AtomicValueState) => ({
      text: this.#valueAfterClaim(state, count),
      relative: { add: count },
    })
    return this.#parseStart((await this.#atomicValue.update(next)).before)
  }

  #valueAfterClaim(state: AtomicValueState, count: number): string {
    const end = this.#parseStart(state) + count
    if (Number.isSafeInteger(end)) return String(end)
    throw new ConclaveError(
      'failed-precondition',
      `${this.#label} has no safe integers left. Use a sequence with another name.`,
    )
  }

  #parseStart({ text }: AtomicValueState): number {
    return text === undefined ? this.#first : parseStoredNumber(text, this.#label)
  }
}

/** Creates the error for a stored number that is lower than one that was already handed out. */
function createRollbackError(label: string): ConclaveError {
  return new ConclaveError(
    'failed-precondition',
    `${label} would repeat numbers, because its key was deleted or restored from a backup. Set the key to a number above all that were handed out.`,
  )
}
