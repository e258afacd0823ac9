/**
 * `npm run demo`: a cluster that survives the loss of its leader.
 *
 * Starts three members and two workers as processes. The workers register themselves, share a
 * lock, and elect a leader. During writes, the demo kills the leader of the cluster, then the
 * leading worker. It restarts the killed member and checks that no acknowledged write is lost. This
 * takes less than a minute.
 */

import { connect } from 'conclave'
import { waitFor } from '../../test/support/processes/process-cluster.js'
import { DemoProcesses } from './processes.js'
import { bold, fault, heading, info, since, success } from './screen.js'
import { watchServices } from './services.js'
import { WorkerReports } from './worker-reports.js'
import { Writes } from './writes.js'

/** TTL of the workers' leases. A killed worker disappears from the service list after this time. */
const TTL_SECONDS = 3

const processes = await DemoProcesses.start()
const { cluster } = processes
const client = connect({ endpoints: cluster.endpoints, timeoutMs: 2000 })
try {
  await runDemo()
} catch (error) {
  fault(error instanceof Error ? error.message : String(error))
  process.exitCode = 1
} finally {
  client.close()
  await processes.stop()
}

async function runDemo(): Promise<void> {
  heading('A cluster of three members')
  const first = await cluster.leader()
  for (const { name, endpoint, pid } of cluster.members)
    info(`${bold(name)} serves ${endpoint}, process ${pid}`)
  success(`${bold(first.name)} is the leader`)

  heading('Two workers share a lock and elect a leader')
  const services = await watchServices(client)
  const workers = new WorkerReports()
  for (const name of ['red', 'blue'])
    processes.startWorker(name, TTL_SECONDS, (report) => workers.add(name, report))
  await waitFor('two registered workers', () => services.up.size === 2)
  success(`${[...services.up].join(' and ')} are registered with leases of ${TTL_SECONDS} s`)
  await waitFor('a leading worker', () => workers.leader !== undefined)
  const firstWorker = workers.leader!
  success(`${bold(firstWorker)} won the election`)
  await waitFor('lock holders', () => workers.locks.length >= 6)
  success(`lock holders with fencing tokens: ${workers.describeLocks()}`)

  heading('The leader is killed')
  const writes = new Writes(client)
  await waitFor('writes', () => writes.acknowledged.size >= 50)
  const writesBefore = writes.acknowledged.size
  const locksBefore = workers.locks.length
  await first.end('SIGKILL')
  const killedAtMs = performance.now()
  fault(`SIGKILL to ${bold(first.name)} after ${writesBefore} acknowledged writes`)
  const second = await cluster.leader()
  success(`${bold(second.name)} is the leader after ${since(killedAtMs)}`)
  await waitFor('writes', () => writes.acknowledged.size >= writesBefore + 20)
  success(`writes continue after ${since(killedAtMs)}`)
  await waitFor('lock holders', () => workers.locks.length >= locksBefore + 2)
  if (workers.lost.size > 0) throw new Error(`${[...workers.lost].join(', ')} lost its session`)
  success(`no worker lost its session, ${bold(firstWorker)} is still the leading worker`)

  heading('The leading worker is killed')
  processes.killWorker(firstWorker)
  const workerKilledAtMs = performance.now()
  fault(`SIGKILL to ${bold(firstWorker)}`)
  await waitFor('another leading worker', () => workers.leader !== firstWorker)
  success(`${bold(workers.leader!)} leads after ${since(workerKilledAtMs)}, when the lease expired`)
  await waitFor('the service to disappear', () => services.up.size === 1)
  success(`registered workers: ${[...services.up].join(', ')}`)

  heading('The killed member restarts')
  first.start()
  await waitFor('three members', async () => (await first.status()) !== undefined)
  const leader = await cluster.leader()
  success(`${bold(first.name)} has its data and follows ${bold(leader.name)}`)
  await writes.stop()
  const { lost, unknown } = await writes.check()
  if (lost.length > 0)
    throw new Error(`${lost.length} acknowledged writes are lost: ${lost.slice(0, 5).join(', ')}`)
  success(
    `${bold(writes.acknowledged.size)} acknowledged writes, ${bold(0)} lost` +
      (unknown > 0 ? `; ${unknown} reported as outcome unknown` : ''),
  )
  if (!workers.areTokensIncreasing()) throw new Error('A fencing token did not increase')
  success(`${workers.locks.length} lock holders, each with a higher fencing token than the last`)
  process.stdout.write('\nRun `npx conclave up` to start a cluster for development.\n')
}
