/** The cost of a queue grows no faster than its work, and nothing remains of finished queues. */

import { getHeapCodeStatistics, setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'
import { afterAll, beforeAll, expect, test } from '@jest/globals'
import { silentLog } from '../../client/host/log.js'
import { type Client, connect } from '../../client/index.js'
import { runInBatches } from '../../test/support/batches.js'
import { IS_FULL } from '../../test/support/depth.js'
import { ProcessCluster } from '../../test/support/processes/process-cluster.js'
import { SortedList } from '../core/sorted-list.js'
import { type ItemHandler, Queue, UnrecoverableError } from '../index.js'

let cluster: ProcessCluster
let client: Client

beforeAll(async () => {
  cluster = await ProcessCluster.start(1, { flags: ['--storage=memory'] })
  client = connect({ endpoints: cluster.endpoints, log: silentLog, timeoutMs: 30_000 })
})
afterAll(async () => {
  client?.close()
  await cluster?.stop()
})

const range = (count: number) => Array.from({ length: count }, (_, value) => ({ value }))

async function measure(run: () => unknown) {
  const countRequests = () =>
    Object.values(client.metrics().calls).reduce((sum, { succeeded }) => sum + succeeded, 0)
  const [cpu, requests] = [process.cpuUsage(), countRequests()]
  await run()
  const { user, system } = process.cpuUsage(cpu)
  return { cpu: user + system, requests: countRequests() - requests }
}

/** Consumes items until `count` of them are acknowledged or dead. */
function consume(queue: Queue<number>, count: number, handler: ItemHandler<number> = () => {}) {
  return new Promise<void>((resolve) => {
    let left = count
    const onEnd = () => --left === 0 && resolve(consumer.close())
    const consumer = queue
      .consume(handler, { concurrency: 100 })
      .on('acked', onEnd)
      .on('dead', onEnd)
  })
}

if (IS_FULL)
  test.each<[string, (queue: Queue<number>, count: number) => Promise<unknown>]>([
    [
      'callers',
      async (queue, count) => {
        await Promise.all(range(count).map(({ value }) => queue.enqueue(value)))
        await Promise.all(range(count).map(async () => (await queue.receive()).ack()))
      },
    ],
    [
      'delayed items',
      async (queue, count) => {
        await queue.enqueueMany(range(count).map((item) => ({ ...item, delayMs: 100 })))
        await queue.inspect()
        await consume(queue, count)
      },
    ],
    [
      'dead letters',
      async (queue, count) => {
        await queue.enqueueMany(range(count))
        await consume(queue, count, () => Promise.reject(new UnrecoverableError()))
        expect([await queue.dead.requeueAll(), await queue.purge()]).toEqual([count, count])
      },
    ],
  ])('ten times the %s cost about ten times as much', async (name, run) => {
    const costs = []
    for (const count of [300, 3_000]) {
      await using queue = new Queue<number>(client, `${name} ${count}`, { lengthMax: count })
      costs.push(await measure(() => run(queue, count)))
    }
    expect(costs[1]!.requests / costs[0]!.requests).toBeLessThan(12)
    expect(costs[1]!.cpu / costs[0]!.cpu).toBeLessThan(20)
  })

test('taking the first item costs the same in a backlog of 200,000', async () => {
  const takeAll = (count: number) => {
    const list = new SortedList<{ value: number }>((a, b) => a.value - b.value)
    for (const item of range(count)) list.add(item)
    while (list.first !== undefined) list.delete(list.first)
  }
  const short = await measure(() => range(100).map(() => takeAll(2_000)))
  expect((await measure(() => takeAll(200_000))).cpu / short.cpu).toBeLessThan(5)
})

if (IS_FULL)
  test('queues that come and go leave no heap, and only keys that expire', async () => {
    setFlagsFromString('--expose-gc')
    const collect = runInNewContext('gc') as () => void
    const useQueues = async (prefix: string, count: number) => {
      await runInBatches(count, async (i) => {
        await using queue = new Queue<number>(client, `names/${prefix}${i}`, { lengthMax: 5 })
        await queue.enqueue(i)
        await consume(queue, 1)
      })
      collect()
      // Optimized code adds about 1.5 MB meanwhile, and V8 drops unused bytecode at any time.
      const code = getHeapCodeStatistics()
      const codeBytes = code.code_and_metadata_size + code.bytecode_and_metadata_size
      return process.memoryUsage().heapUsed - codeBytes
    }
    const before = await useQueues('warm', 500)
    expect((await useQueues('more', 2_000)) - before).toBeLessThan(2_000 * 1_000)
    const leases = new Set((await client.kv.getAll('names/')).kvs.map(({ lease }) => lease))
    expect(leases.has(0n)).toBe(false)
    expect(leases.size).toBeLessThan(5)
  })
