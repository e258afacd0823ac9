/**
 * Slow files that only compute, on virtual time or on none, run in the background: in workers of
 * their own, with a low priority. They use the processor while the other tests wait for real time.
 */

import { existsSync, readdirSync, readFileSync } from 'node:fs'
import { getPriority, setPriority } from 'node:os'

const SIMULATION = /support\/(simulated-cluster|simulator)\//
/** Files that compute without importing a simulation from `test/support`. */
const COMPUTING_PATHS = [
  /\/recipes\/cron\/schedule\//,
  /\/server\/(mvcc|state|storage)\//,
  /\/test\/(raft|state|sim\/seeds|support\/(checkers|simulator))\//,
  /\/(api-reference|run-plan|reset-run)\.slow\./,
]
const REAL_TIME =
  /start(Test|Server|Cluster)|\/(processes|tools)\/|support\/(client|cost)|on-servers|node:(net|http|timers)|(performance|Date)\.now/

/** A thread with this niceness gets a tenth of a core that another thread wants. */
const NICENESS = 10
const TIMEOUT_MS = 1_200_000

/** Whether a test file gives the same result however slowly it runs, and is worth a worker. */
export function isBackgroundFile(path) {
  if (!path.endsWith('.slow.test.ts')) return false
  const source = readFileSync(path, 'utf8')
  if (REAL_TIME.test(source)) return false
  return SIMULATION.test(source) || COMPUTING_PATHS.some((pattern) => pattern.test(path))
}

/** Lowers the priority of this worker for good, and gives the tests of an environment more time. */
export function moveToBackground(environment) {
  // On Linux, each thread has its own priority.
  const threads = existsSync('/proc/self/task') ? readdirSync('/proc/self/task') : [0]
  if (getPriority() < NICENESS) for (const id of threads) setPriority(Number(id), NICENESS)
  environment.handleTestEvent = ({ name, hook, test }) => {
    if (name !== 'hook_start' && name !== 'test_start') return
    const step = hook ?? test
    step.timeout = Math.max(step.timeout ?? 0, TIMEOUT_MS)
  }
}
