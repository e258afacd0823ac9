/** node-cron tasks that several clients schedule: each run is executed once. */

import { afterAll, afterEach, beforeAll, expect, test } from '@jest/globals'
import cron, { type ScheduledTask, type TaskContext } from 'node-cron'
import { type Client, connect } from '../../../client/index.js'
import { type Cluster, startCluster } from '../../../server/index.js'
import { distribute, scheduleOn } from './node-cron.js'

const EVERY_SECOND = '* * * * * *'

let cluster: Cluster
const clients: Client[] = []
const tasks: ScheduledTask[] = []

beforeAll(async () => {
  cluster = await startCluster({ size: 1, storage: 'memory', sockets: false })
})
afterEach(async () => {
  for (const task of tasks.splice(0)) await task.destroy()
  for (const client of clients.splice(0)) client.close()
  cron.setRunCoordinator(undefined)
})
afterAll(() => cluster?.stop())

function client(): Client {
  const made = connect({ endpoints: cluster.endpoints, transport: cluster.transport })
  clients.push(made)
  return made
}

/** Records which clients executed each run, and how many have decided whether to execute it. */
class RunRecorder {
  readonly ran = new Map<string, string[]>()
  readonly #decisions = new Map<string, number>()
  #onRecord = () => {}

  record(slot: Date, node?: string): void {
    const key = slot.toISOString()
    this.#decisions.set(key, (this.#decisions.get(key) ?? 0) + 1)
    this.ran.set(key, [...(this.ran.get(key) ?? []), ...(node === undefined ? [] : [node])])
    this.#onRecord()
  }

  watch(task: ScheduledTask): ScheduledTask {
    tasks.push(task)
    task.on('execution:skipped', ({ date }) => this.record(date))
    return task
  }

  /**
   * Waits until `nodes` clients have decided on each of `slots` runs. Returns which clients
   * executed each of them.
   */
  async waitForRuns(slots: number, nodes: number): Promise<string[][]> {
    for (;;) {
      const decided = [...this.#decisions]
        .filter(([, count]) => count >= nodes)
        .map(([slot]) => slot)
      if (decided.length >= slots) return decided.map((slot) => this.ran.get(slot)!)
      await new Promise<void>((resolve) => {
        this.#onRecord = resolve
      })
    }
  }
}

test('only one of three clients executes each run', async () => {
  const recorder = new RunRecorder()
  for (const node of ['a', 'b', 'c']) {
    const work = ({ date }: TaskContext) => recorder.record(date, node)
    recorder.watch(scheduleOn(client(), EVERY_SECOND, work, { name: 'three' }))
  }
  const ran = await recorder.waitForRuns(3, 3)
  expect(ran.map((nodes) => nodes.length)).toEqual(ran.map(() => 1))
})

test('distribute() applies to all tasks with `distributed: true`', async () => {
  const coordinator = distribute(client(), { prefix: 'jobs' })
  const recorder = new RunRecorder()
  for (const node of ['a', 'b']) {
    const work = ({ date }: TaskContext) => recorder.record(date, node)
    recorder.watch(cron.schedule(EVERY_SECOND, work, { name: 'line', distributed: true }))
  }
  const ran = await recorder.waitForRuns(2, 2)
  expect(ran.map((nodes) => nodes.length)).toEqual(ran.map(() => 1))
  expect(coordinator.prefix).toBe('jobs')
  const { kvs } = await clients[0]!.kv.getAll('jobs/')
  expect(kvs.length).toBeGreaterThanOrEqual(2)
  expect(kvs[0]!.keyString).toMatch(/^jobs\/line:\d{4}-\d\d-\d\dT[\d:.]+Z$/)
})

test('tasks with different names are independent', async () => {
  const recorder = new RunRecorder()
  const shared = client()
  for (const name of ['one', 'other'])
    recorder.watch(
      scheduleOn(shared, EVERY_SECOND, ({ date }) => recorder.record(date, name), { name }),
    )
  const [ran] = await recorder.waitForRuns(1, 2)
  expect(ran!.sort()).toEqual(['one', 'other'])
})

test('a task does not run without the cluster, and reports why', async () => {
  const gone = client()
  const errors: unknown[] = []
  const logger = {
    info() {},
    warn() {},
    debug() {},
    error: (message: unknown) => errors.push(message),
  }
  let ran = 0
  const task = scheduleOn(gone, EVERY_SECOND, () => ran++, { name: 'gone', logger })
  tasks.push(task)
  gone.close()
  const reason = await new Promise((resolve) =>
    task.once('execution:skipped', (context) => resolve(context.reason)),
  )
  expect(reason).toBe('coordinator-error')
  expect(ran).toBe(0)
  expect(errors.length).toBeGreaterThan(0)
})
