/**
 * A cron node in its own process. Its handlers report their runs to the parent.
 *
 * The parent can change the worker's wall clock. Reported times come from the monotonic clock,
 * which all processes on the machine share.
 */

import { setTimeout as sleep } from 'node:timers/promises'
import type { Clock } from '../../../client/host/clock.js'
import { nodeClock } from '../../../client/host/clock-node.js'
import { connect } from '../../../client/index.js'
import { Cron, type RunContext } from '../../../recipes/index.js'
import { FLEET_JOBS, type FromWorker, type ToWorker } from './messages.js'

const CHECK_INTERVAL_MS = 50
const NANOS_IN_MS = 1_000_000n

const [node = '', endpoints = '', ttl = ''] = process.argv.slice(2)
let wallAheadMs = 0
const clock: Clock = {
  now: () => nodeClock.now(),
  wall: () => nodeClock.wall() + wallAheadMs,
  after: (ms, run) => nodeClock.after(ms, run),
  soon: (run) => nodeClock.soon(run),
}
const client = connect({ endpoints: endpoints.split(','), clock, timeoutMs: 2_000 })
const cron = new Cron(client, 'fleet', { node, ttlSeconds: Number(ttl) })
for (const [job, ms] of Object.entries(FLEET_JOBS)) cron.handle(job, (run) => work(run, ms))
process.on('message', (message: ToWorker) => {
  if (message.kind === 'step') wallAheadMs = message.aheadMs
  else void cron.close().finally(() => process.exit(0))
})
process.on('disconnect', () => process.exit(0))
await cron.start()
for (const job of Object.keys(FLEET_JOBS)) await cron.put({ name: job, schedule: '* * * * * *' })
sendToParent({ kind: 'ready' })

/** Runs for `ms`, and reports regularly that the run has not been lost. */
async function work(run: RunContext, ms: number): Promise<void> {
  const { job, scheduledMs, attempt, fencingToken } = run
  const startMs = nowMs()
  sendToParent({ kind: 'start', call: { job, node, scheduledMs, attempt, fencingToken, startMs } })
  do {
    const atMs = nowMs()
    // The time was read before this check, so the run was certainly still held at that time.
    if (!run.held) return
    sendToParent({ kind: 'held', job, fencingToken, atMs })
    if (ms > 0)
      await sleep(Math.min(ms, CHECK_INTERVAL_MS), undefined, { signal: run.signal }).catch(
        () => {},
      )
  } while (nowMs() - startMs < ms)
}

function nowMs(): number {
  return Number(process.hrtime.bigint() / NANOS_IN_MS)
}

function sendToParent(message: FromWorker): void {
  process.send?.(message)
}
