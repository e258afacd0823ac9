/**
 * After everything is finished and closed, no key and no memory remain of a name. The server has a
 * process of its own, so the heap is that of the client. `NAMES=100000` runs more names.
 */

import { afterAll, beforeAll, expect, test } from '@jest/globals'
import { type Client, connect } from '../client/index.js'
import { measureHeapGrowth } from '../test/support/cost.js'
import { ProcessCluster } from '../test/support/processes/process-cluster.js'
import {
  Barrier,
  Config,
  ConfigTree,
  Counter,
  checkAll,
  DoubleBarrier,
  Election,
  GroupMembership,
  Latch,
  LeaderSelector,
  Partitioner,
  PersistentNode,
  Registry,
  Sequence,
  SessionSource,
  stm,
  Topic,
  WorkerIds,
} from './index.js'

const NAMES = Number(process.env['NAMES'] ?? 300)
/** Total length of the names. A few long ones show a leak as clearly as many short ones. */
const NAME_BYTES = 6_000_000
/** Growth that compiled code may cause, in bytes. */
const HEAP_BYTES_MAX = 2_500_000

let cluster: ProcessCluster
let client: Client
let sessions: SessionSource
let registry: Registry

beforeAll(async () => {
  cluster = await ProcessCluster.start(1, { flags: ['--storage=memory'] })
  client = connect({ endpoints: cluster.endpoints, timeoutMs: 30_000 })
  // Until the pipeline is open, commits write marker keys, which expire only after a minute.
  await client.kv.delete('connected')
  sessions = new SessionSource(client)
  registry = new Registry(client, 'services')
})
afterAll(async () => {
  client?.close()
  await cluster?.stop()
})

/** Uses a name and finishes with it. Keys that are a recipe's value are deleted by name. */
const USES: Readonly<Record<string, (name: string) => Promise<unknown>>> = {
  Barrier: async (name) => {
    const barrier = new Barrier(client, name)
    await barrier.hold()
    await Promise.all([barrier.wait(), barrier.release()])
  },
  'Config and ConfigTree': async (name) => {
    const [config, tree] = [new Config(client, name, { default: 0 }), new ConfigTree(client, name)]
    await Promise.all([config.ready(), tree.ready()])
    await config.update((n) => n + 1)
    config.close()
    tree.close()
    await client.kv.delete(name)
  },
  'Counter and Sequence': async (name) => {
    await Promise.all([new Counter(client, name).add(), new Sequence(client, name).next()])
    await Promise.all([client.kv.delete(`${name}/value`), client.kv.delete(`${name}/next`)])
  },
  DoubleBarrier: async (name) => {
    const barrier = new DoubleBarrier(client, name, 1)
    await barrier.enter()
    await barrier.leave()
    await new DoubleBarrier(client, name, 2).enter({ timeoutMs: 1 }).catch(() => {})
  },
  Election: async (name) => {
    const election = new Election(client, name)
    const leadership = await election.campaign('x')
    for await (const _ of election.observe()) break
    await leadership.release()
  },
  'GroupMembership and Partitioner': async (name) => {
    const group = new GroupMembership(client, name, { memberId: 'x', sessions })
    await Promise.all([group.join(1), new Partitioner(group).ready()])
    await group.close()
  },
  Latch: async (name) => {
    const latch = new Latch(client, name, 1)
    await Promise.all([latch.wait(), latch.countDown()])
    await latch.reset()
  },
  LeaderSelector: (name) => new LeaderSelector(client, name, { autoRequeue: false }).run(() => {}),
  PersistentNode: async (name) => {
    const node = new PersistentNode(client, name, 1)
    await node.start()
    await node.close()
  },
  Registry: async (name) => {
    const registration = await registry.register({ name, address: 'h', port: 1 })
    const service = registry.service(name)
    checkAll(service, () => true)
    await service.using(() => {})
    await registration.close()
    service.close()
  },
  stm: async (name) => {
    await stm(client, async (tx) => tx.put(name, (await tx.get(name)) ?? 1))
    await stm(client, (tx) => tx.delete(name))
  },
  Topic: async (name) => {
    const topic = new Topic(client, name)
    for await (const message of topic.subscribe({ from: await topic.publish(1) })) {
      await client.kv.delete(message.key)
      break
    }
  },
  WorkerIds: async (name) => (await new WorkerIds(client, name).tryAcquire())!.release(),
}

let nameCount = 0

async function useNames(use: (name: string) => Promise<unknown>, count: number): Promise<void> {
  const end = nameCount + count
  const work = async () => {
    while (nameCount < end)
      await use(Buffer.alloc(NAME_BYTES / NAMES, `${nameCount++}-`).toString())
  }
  await Promise.all(Array.from({ length: 50 }, work))
}

test.each(Object.entries(USES))(
  '%s',
  async (_, use) => {
    await useNames(use, 50)
    const bytes = await measureHeapGrowth(() => useNames(use, NAMES))
    const { kvs } = await client.kv.getAll({ all: true }, { keysOnly: true, limit: 5 })
    expect(kvs.map(({ keyString }) => keyString.slice(-30))).toEqual([])
    expect(bytes).toBeLessThan(HEAP_BYTES_MAX)
  },
  60_000 + 10 * NAMES,
)
