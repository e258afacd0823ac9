/**
 * Creates jobs that run once and are then removed in three ways, and prints by how many bytes the
 * heap has grown per job. Needs `--expose-gc`. Compiled code is on the heap too, so it also needs
 * `--max-opt=0` and `--no-flush-bytecode`.
 */

import { connect } from '../../../client/index.js'
import { Cron } from '../../../recipes/index.js'
import { waitFor } from '../../support/processes/process-cluster.js'

const CALLERS = 50

const client = connect({ endpoints: process.argv.slice(2), timeoutMs: 30_000 })
const [cron, admin] = [new Cron(client, 'reminders'), new Cron(client, 'reminders')]
const waiting = new Map<string, () => void>()
cron.handle('send', () => {}).on('finished', ({ job }) => waiting.get(job)!())
await cron.start()
let serial = 0

async function runJob(i: number): Promise<void> {
  const name = `reminder-${i}`
  const finished = new Promise<void>((resolve) => waiting.set(name, resolve))
  const job = { name, handler: 'send', after: { job: `before-${i}` } }
  if (i % 3 === 0) await cron.put({ ...job, runInMs: 0, removeWhenDone: true })
  else {
    await cron.put({ ...job, schedule: `@every ${1_000 + i}h` })
    await cron.pause({ job: name })
    await cron.trigger(name)
  }
  await finished
  waiting.delete(name)
  if (i % 3 !== 0) await (i % 3 === 1 ? cron : admin).remove(name)
}

/** @returns the size of the heap afterwards. */
async function runJobs(count: number): Promise<number> {
  const end = serial + count
  const runCaller = async () => {
    while (serial < end) await runJob(serial++)
  }
  await Promise.all(Array.from({ length: CALLERS }, runCaller))
  await waitFor('the removals', async () => (await client.kv.count('cron/')) === 1)
  // The node has seen the removals once it has run a later job.
  await runJob(3 * serial + 1_000_001)
  gc!()
  return process.memoryUsage().heapUsed
}

const before = await runJobs(1_000)
console.log(((await runJobs(2_000)) - before) / 2_000)
await cron.close()
client.close()
