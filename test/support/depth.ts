/** The sizes and seeds of a test run. docs/internals/test-suite.md describes the variables. */

const { TEST_DEPTH, TEST_SEED, TEST_SEEDS } = process.env

/** Whether tests run at their larger sizes and with all their seeds, as in `.ci/run full`. */
export const IS_FULL = TEST_DEPTH === 'full'

/** The first seed of each random test. `.ci/run` derives it from the commit. */
export const FIRST_SEED = Number(TEST_SEED ?? 1)

/** Returns the value for this run's depth. */
export function byDepth<T>(short: T, full: T): T {
  return IS_FULL ? full : short
}

/** Returns consecutive seeds, given their number at each depth. */
export function listSeeds(short: number, full: number): number[] {
  const length = Number(TEST_SEEDS ?? byDepth(short, full))
  return Array.from({ length }, (_, i) => FIRST_SEED + i)
}

/** Returns all cases in a full run. Otherwise, the seed picks `count` consecutive ones. */
export function sampleCases<T>(cases: readonly T[], count: number): readonly T[] {
  const start = FIRST_SEED % cases.length
  return byDepth([...cases.slice(start), ...cases.slice(0, start)].slice(0, count), cases)
}
