/** The time limits of tests in a full run, which has larger sizes and a much busier machine. */

/** In a full run on two cores, a process gets about a sixth of a core. */
const FACTOR = process.env.TEST_DEPTH === 'full' ? 6 : 1

/** Multiplies the limits of all tests and hooks of a file, given Jest's state as the file starts to run. */
export function stretchTimeLimits(state) {
  state.testTimeout *= FACTOR
  stretchBlock(state.rootDescribeBlock)
}

function stretchBlock({ hooks, children }) {
  for (const one of [...hooks, ...children])
    if (one.type === 'describeBlock') stretchBlock(one)
    else one.timeout &&= one.timeout * FACTOR
}
