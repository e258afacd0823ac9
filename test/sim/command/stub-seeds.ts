/** Seeds that fail in the stub worker. */

/** The seeds that fail, by the way in which they fail. All other seeds pass. */
export const STUB_SEEDS = {
  /** Exits the process. */
  dies: 13,
  /** Loops endlessly. */
  hangs: 14,
  /** Runs out of memory. */
  eats: 15,
  /** Throws an error. */
  throws: 16,
  /** Violates the rule `stale-read`. */
  breaks: 17,
  /** Has a different log in each run. A multiple of ten, so that it runs twice. */
  differs: 20,
  /** Waits for a promise that never settles. */
  deadlocks: 1_000_001,
  /** Passes, after exceeding the limit for one step both in real time and in total CPU time. */
  isSlow: 1_000_002,
} as const

/**
 * Environment variable with another seed that violates `stale-read` in the stub worker, as if a
 * canary had been inserted.
 */
export const STUB_BUG_SEED = 'STUB_BUG_SEED'

/** Environment variable that keeps the stub worker from starting: `hangs` or `deadlocks`. */
export const STUB_START = 'STUB_START'
