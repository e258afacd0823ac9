/**
 * Searches for an order of overlapping calls that explains all outputs.
 *
 * Algorithm: J. Wing and C. Gong, "Testing and Verifying Concurrent Objects" (1993), with the cache
 * from G. Lowe, "Testing for linearizability" (2017). The search walks a list of the starts and
 * ends of all calls, ordered by time:
 *
 * 1. At a start, the call is tried as the next one in the order: if the object can return the
 *    call's output in the current state, the call is removed from the list, and the walk restarts
 *    from the front.
 * 2. Reaching an end means that its call could not be placed in time. Calls without an output,
 *    which never end and are in a separate list, may help: each one that began before that end and
 *    changes the state is tried.
 * 3. If none of them helps, the last placed call is restored, and the walk continues after it.
 * 4. A cache prevents repeated attempts: the same set of placed calls with the same state is not
 *    tried twice, even if more calls without an output have been placed since.
 * 5. Two other kinds of useless attempts are skipped: a call without an output, if an earlier one
 *    with the same input is available; and any call, if the call placed before it has no output and
 *    makes no difference to the result.
 * 6. When no end is left, an order has been found; calls without an output that were not placed
 *    never took effect.
 *
 * If a call can have several results, the object has several possible states, and all of them are
 * tracked.
 */

import { type CallEvent, type CallLists, createCallLists, lift, unlift } from './call-list.js'
import { PlacedCalls, SeenCache } from './seen-cache.js'
import type { SequentialSpec, TimedCall } from './spec.js'

/** Result of a search. */
export interface SearchResult {
  /** False: there is no order. Undefined: the limit was reached. */
  readonly found: boolean | undefined
  /** Indexes of the calls in the order found, or in the partial order that got furthest. */
  readonly order: readonly number[]
  /** Index of the call that could not be placed in time, or undefined if an order was found. */
  readonly stuck: number | undefined
  /** Number of calls that were tried. */
  readonly steps: number
}

/** Searches for an order. @param calls sorted by start. */
export function search<State, Input, Output>(
  spec: SequentialSpec<State, Input, Output>,
  calls: readonly TimedCall<Input, Output>[],
  stepsMax: number,
): SearchResult {
  return new Searcher(spec, calls).run(stepsMax)
}

/** A placed call, and the possible states before it. */
interface Placed<State> {
  readonly entry: CallEvent
  readonly before: readonly State[]
}

class Searcher<State, Input, Output> {
  readonly #spec: SequentialSpec<State, Input, Output>
  readonly #calls: readonly TimedCall<Input, Output>[]
  readonly #lists: CallLists
  readonly #stack: Placed<State>[] = []
  /** For each call without an output, the previous one with the same input, if any. */
  readonly #twins: readonly (number | undefined)[]
  readonly #ending: PlacedCalls
  readonly #endless: PlacedCalls
  readonly #seen: SeenCache<State>
  /** Possible states after the calls on the stack. */
  #states: readonly State[]
  /** Number of calls with an output that are not placed. */
  #left: number
  #steps = 0
  #furthest = -1
  #order: readonly number[] = []
  #stuck: number | undefined

  constructor(
    spec: SequentialSpec<State, Input, Output>,
    calls: readonly TimedCall<Input, Output>[],
  ) {
    this.#spec = spec
    this.#calls = calls
    this.#lists = createCallLists(calls)
    this.#twins = findTwins(calls)
    this.#ending = new PlacedCalls(calls.length)
    this.#endless = new PlacedCalls(calls.length)
    this.#seen = new SeenCache((a, b) => this.#same(a, b))
    this.#states = [spec.init()]
    this.#left = calls.filter(({ output }) => output !== undefined).length
  }

  run(stepsMax: number): SearchResult {
    const { ending, endless } = this.#lists
    let entry = ending.next
    while (this.#left > 0) {
      if (this.#steps >= stepsMax) return this.#result(undefined)
      if (entry?.isEnd) {
        this.#recordFurthest(entry)
        entry = endless.next
      } else if (entry !== undefined && this.#isInTime(entry)) {
        entry = this.#try(entry) ? ending.next : entry.next
      } else {
        const last = this.#stack.pop()
        if (last === undefined) return this.#result(false)
        this.#undo(last)
        entry = last.entry.next
      }
    }
    this.#order = this.#stack.map(({ entry: { call } }) => call)
    this.#stuck = undefined
    return this.#result(true)
  }

  /** Whether no unplaced call ended before this one began. */
  #isInTime({ place, end }: CallEvent): boolean {
    if (end !== undefined) return true
    let first = this.#lists.ending.next
    while (first !== undefined && !first.isEnd) first = first.next
    return first === undefined || place < first.place
  }

  #result(found: boolean | undefined): SearchResult {
    return { found, order: this.#order, stuck: this.#stuck, steps: this.#steps }
  }

  /**
   * Places the call next in the order, unless the object cannot return the call's output or the
   * attempt would be useless. Returns whether the call was placed.
   */
  #try(entry: CallEvent): boolean {
    this.#steps++
    const { input, output } = this.#calls[entry.call]!
    const next = this.#step(this.#states, input, output)
    if (next.length === 0) return false
    if (output === undefined && this.#isIdle(entry, next)) return false
    if (this.#lastWasIdle(entry, next)) return false
    this.#setOf(entry).add(entry.call)
    if (!this.#isNew(next)) {
      this.#setOf(entry).delete(entry.call)
      return false
    }
    this.#stack.push({ entry, before: this.#states })
    this.#states = next
    if (output !== undefined) this.#left--
    lift(entry)
    return true
  }

  /**
   * Whether a call without an output need not be tried: it changes nothing, or an earlier one with
   * the same input is available.
   */
  #isIdle({ call }: CallEvent, next: readonly State[]): boolean {
    const twin = this.#twins[call]
    if (twin !== undefined && !this.#endless.has(twin)) return true
    return this.#same(next, this.#states)
  }

  /** Whether the last placed call has no output and the result is the same without it. */
  #lastWasIdle(entry: CallEvent, next: readonly State[]): boolean {
    const last = this.#stack.at(-1)
    if (last === undefined || last.entry.end !== undefined) return false
    const { input, output } = this.#calls[entry.call]!
    return this.#same(next, this.#step(last.before, input, output))
  }

  #setOf({ end }: CallEvent): PlacedCalls {
    return end === undefined ? this.#endless : this.#ending
  }

  #isNew(states: readonly State[]): boolean {
    const statesHash = this.#hash(states)
    return this.#seen.add({ ending: this.#ending, endless: this.#endless, states, statesHash })
  }

  #undo({ entry, before }: Placed<State>): void {
    this.#setOf(entry).delete(entry.call)
    this.#states = before
    if (entry.end !== undefined) this.#left++
    unlift(entry)
  }

  #step(states: readonly State[], input: Input, output: Output | undefined): readonly State[] {
    const [only] = states
    if (states.length === 1) return this.#spec.step(only!, input, output)
    const all: State[] = []
    for (const state of states)
      for (const next of this.#spec.step(state, input, output))
        if (!all.some((each) => this.#spec.equals(each, next))) all.push(next)
    return all
  }

  /** Whether both contain the same states. */
  #same(a: readonly State[], b: readonly State[]): boolean {
    if (a.length !== b.length) return false
    return a.every((state) => b.some((other) => state === other || this.#spec.equals(state, other)))
  }

  #hash(states: readonly State[]): number {
    let sum = 0
    for (const state of states) sum = (sum + this.#spec.hash(state)) | 0
    return sum
  }

  /**
   * Remembers the current order if it got further in time than any earlier one, or equally far with
   * fewer calls.
   */
  #recordFurthest({ place, call }: CallEvent): void {
    if (place < this.#furthest) return
    if (place === this.#furthest && this.#stack.length >= this.#order.length) return
    this.#furthest = place
    this.#stuck = call
    this.#order = this.#stack.map((placed) => placed.entry.call)
  }
}

function findTwins(calls: readonly TimedCall<unknown, unknown>[]): (number | undefined)[] {
  const last = new Map<string, number>()
  return calls.map(({ input, output }, call) => {
    if (output !== undefined) return undefined
    const text = JSON.stringify(input, (_, value) =>
      typeof value === 'bigint' ? { bigint: String(value) } : value,
    )
    const twin = last.get(text)
    last.set(text, call)
    return twin
  })
}
