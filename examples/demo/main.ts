/**
 * `npm run demo`: a service that keeps working while processes are killed.
 *
 * Starts three members and three instances of a service as processes. It kills the instance that
 * leads and holds a lock, then the leader of the cluster, and shows what moved where and how fast.
 * This takes less than a minute. On a terminal, the cluster and its dashboard then wait for Enter.
 */

import { Coordinator, Registry } from 'conclave/recipes'
import { waitFor } from '../../test/support/processes/process-cluster.js'
import { serveDashboard, waitForVisitor } from './dashboard.js'
import { DemoProcesses } from './processes.js'
import { bold, fault, heading, info, since, success } from './screen.js'
import { WorkerReports } from './worker-reports.js'
import { Writes } from './writes.js'

const processes = await DemoProcesses.start()
const { cluster } = processes
const app = new Coordinator({ service: 'demo', endpoints: cluster.endpoints })
const registry = new Registry(app.client, `${app.prefix}/services`)
const orders = registry.service('orders')
const reports = new WorkerReports()
const dashboard = await serveDashboard(app.client)
try {
  await killInstance(await startInstances())
  await killLeader()
  printResult()
  await waitForVisitor(dashboard.url)
} catch (error) {
  fault(error instanceof Error ? error.message : String(error))
  process.exitCode = 1
} finally {
  dashboard.stop()
  await registry.close()
  await app.close()
  await processes.stop()
}

/** Returns the name of the instance that leads and holds the lock. */
async function startInstances(): Promise<string> {
  heading('A cluster of three members')
  for (const { name, endpoint, pid } of cluster.members)
    info(`${bold(name)} serves ${endpoint}, process ${pid}`)
  success(`${bold((await cluster.leader()).name)} is the leader`)
  info(`the dashboard is at ${bold(dashboard.url)}`)

  heading('Three instances of the service "orders"')
  const start = (name: string) => processes.startWorker(name, (one) => reports.add(name, one))
  start('red')
  await waitFor('a holder of the lock', () => reports.list('locked').length > 0)
  await waitFor('a leader', () => reports.list('leading').length > 0)
  for (const name of ['blue', 'green']) start(name)
  await waitFor('three instances', () => orders.instances().length === 3)
  success(`requests to http://orders are answered by ${await callOrders()}`)
  success(`${bold('red')} leads "reconciler" and holds the lock "ledger"`)
  await waitForTicks()
  return 'red'
}

async function killInstance(name: string): Promise<void> {
  heading('An instance is killed')
  let removedAtMs: number | undefined
  orders.on('down', () => {
    removedAtMs ??= performance.now()
  })
  const killedAtMs = performance.now()
  processes.killWorker(name)
  fault(`SIGKILL to ${bold(name)}`)
  for (const [kind, action] of [
    ['leading', 'leads "reconciler"'],
    ['locked', 'holds "ledger"'],
  ] as const) {
    await waitFor(`an instance that ${action}`, () => reports.list(kind).length > 1)
    const [before, next] = reports.list(kind)
    if (next!.value <= before!.value) throw new Error('A fencing token did not increase')
    const token = `fencing token ${next!.value} after ${before!.value}`
    success(`${bold(next!.name)} ${action} after ${since(killedAtMs, next!.atMs)}, ${token}`)
  }
  await waitFor('the registry', () => removedAtMs !== undefined)
  success(`${name} has left the registry after ${since(killedAtMs, removedAtMs)}`)
  success(`requests to http://orders are answered by ${await callOrders()}`)
  await waitForTicks()
}

async function killLeader(): Promise<void> {
  heading('The leader of the cluster is killed')
  const first = await cluster.leader()
  const writes = new Writes(app.client)
  await waitFor('writes', () => writes.acknowledged.size >= 50)
  const killedAtMs = performance.now()
  await first.end('SIGKILL')
  const writesBefore = writes.acknowledged.size
  fault(`SIGKILL to ${bold(first.name)} after ${writesBefore} acknowledged writes`)
  await waitFor('writes', () => writes.acknowledged.size > writesBefore + 1)
  const gap = since(killedAtMs)
  success(`${bold((await cluster.leader()).name)} is the leader, writes continue after ${gap}`)
  await waitForTicks()
  if (reports.list('lost').length > 0 || reports.list('leading').length > 2)
    throw new Error('An instance has lost its session')
  success('the lock and the leadership have not moved')

  first.start()
  await waitFor('three members', async () => (await first.status()) !== undefined)
  success(`${bold(first.name)} has restarted with its data`)
  await writes.stop()
  const { lost, unknown } = await writes.check()
  if (lost.length > 0)
    throw new Error(`${lost.length} acknowledged writes are lost: ${lost.slice(0, 5).join(', ')}`)
  success(
    `${bold(writes.acknowledged.size)} acknowledged writes, ${bold(0)} lost` +
      (unknown > 0 ? `; ${unknown} reported as outcome unknown` : ''),
  )
}

function printResult(): void {
  const { run, twice, missed } = reports.countTicks()
  if (twice > 0) throw new Error(`${twice} ticks of the job ran twice`)
  success(`${bold(run)} ticks of "invoices" ran, ${bold(0)} twice, ${bold(missed)} missed`)
  process.stdout.write('\nRun your own service with `npx --no conclave up -- node service.mjs`.\n')
}

async function waitForTicks(): Promise<void> {
  const before = reports.list('tick').length
  await waitFor('ticks of the job', () => reports.list('tick').length >= before + 2)
  success(`the job "invoices" runs every second on ${bold(reports.list('tick').at(-1)!.name)}`)
}

/** Sends six requests, and lists the instances that respond. */
async function callOrders(): Promise<string> {
  const names = new Set<string>()
  for (let i = 0; i < 6; i++) names.add(await (await app.fetch('http://orders/')).text())
  return [...names].sort().join(', ')
}
