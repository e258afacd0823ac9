/** A counter: every call adds a number and returns the new value. */

import type { SequentialSpec } from './spec.js'

/** A call to a counter. */
export interface CounterInput {
  /** The number to add; 0 for a read. */
  readonly add: number
}

/** The output of a call. */
export interface CounterOutput {
  /** Value after the call. */
  readonly value: number
}

/** The sequential behavior of a counter. */
export const counterSpec: SequentialSpec<number, CounterInput, CounterOutput> = {
  init: () => 0,
  step(state, { add }, output) {
    const value = state + add
    return output === undefined || output.value === value ? [value] : []
  },
  equals: (a, b) => a === b,
  hash: (state) => state,
}
