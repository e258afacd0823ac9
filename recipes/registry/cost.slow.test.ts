/** How the cost of a registry grows with instances and names, and what remains of them. */

import { afterEach, beforeEach, expect, test } from '@jest/globals'
import { type Client, connect, op } from '../../client/index.js'
import { type Cluster, startCluster } from '../../server/index.js'
import { VirtualClock } from '../../test/support/clock/virtual-clock.js'
import { collectGarbage, measureCpuMs, measureHeapGrowth } from '../../test/support/cost.js'
import { IS_FULL } from '../../test/support/depth.js'
import { SeededRandom } from '../../test/support/random.js'
import { checkAll, type PickPolicy, Registry } from '../index.js'
import { Balancer } from './balancer.js'
import { createInstance } from './instance.js'

let cluster: Cluster
let client: Client

beforeEach(async () => {
  cluster = await startCluster({ size: 1, storage: 'memory', sockets: false })
  client = connect({ endpoints: cluster.endpoints, transport: cluster.transport! })
})
afterEach(async () => {
  client.close()
  await cluster.stop()
})

/** Ten times the work may cost this many times as much. Quadratic growth gives 100. */
const RATIO_MAX = 25

/** Replaces every instance of a service, while a view picks after each change. */
async function deploy(count: number): Promise<void> {
  const registry = new Registry(client, `r${count}`)
  const key = (i: number) => `${registry.prefix}/s/${(i * 7_919) % 100_003}`
  const put = (i: number) => op.put(key(i), `{"Addr":"h:${i + 1}"}`)
  // Probes would look up the made-up host.
  const service = registry.service('s', { protectThreshold: false })
  await service.ready()
  checkAll(service, () => true, { everyMs: 1e9 })
  let changes = 0
  const seen = new Promise<void>((resolve) => {
    const onChange = ({ id }: { id: string }) => {
      if (++changes > 1) service.pick({ exclude: [id] }).done()
      if (changes === 3 * count) resolve()
    }
    service.on('up', onChange).on('down', onChange)
  })
  for (let from = 0; from < 2 * count; from += 50) {
    const ids = Array.from({ length: 50 }, (_, i) => from + i)
    const ops = ids.flatMap((i) => (i < count ? [put(i)] : [put(i), op.delete(key(i - count))]))
    await client
      .txn()
      .then(...ops)
      .commit()
  }
  await seen
  expect(service.instances()).toHaveLength(count)
  await registry.close()
}

if (IS_FULL)
  test('a rolling deploy of 10,000 instances costs a view ten times as much as one of 1,000', async () => {
    await deploy(500)
    const [small, large] = [
      await measureCpuMs(() => deploy(1_000)),
      await measureCpuMs(() => deploy(10_000)),
    ]
    expect(large / small).toBeLessThan(RATIO_MAX)
  })

function createBalancer(policy: PickPolicy) {
  const deps = { clock: new VirtualClock(), random: new SeededRandom(1) }
  return new Balancer(deps, 's', { policy, ejection: { failures: 1 } })
}

/** Lets instances come and go, `count` at a time, while half of the requests fail. */
function churn(balancer: Balancer, count: number, changes: number, firstId = 0): void {
  for (let i = firstId; i < firstId + changes; i++) {
    const given = {
      name: 's',
      id: `${i}`,
      address: 'h',
      port: 1,
      weight: 1 + Math.floor(i / count),
    }
    balancer.put(createInstance(given, () => ''))
    balancer.remove(`${i - count}`)
    balancer.pick().done(i % 2 === 0 ? 'failed' : undefined)
  }
}

if (IS_FULL)
  test.each<PickPolicy>(['weighted-round-robin', 'round-robin', 'random', 'least-pending'])(
    'with %s, a change and a pick cost about the same among 1,000 and 10,000 instances',
    async (policy) => {
      const cost = (count: number) =>
        measureCpuMs(() => churn(createBalancer(policy), count, 30_000))
      const [small, large] = [await cost(1_000), await cost(10_000)]
      expect(large / small).toBeLessThan(4)
    },
  )

if (IS_FULL)
  test('a balancer keeps nothing of 100,000 instances that came and went', async () => {
    const balancer = createBalancer('weighted-round-robin')
    const growth = await measureHeapGrowth(async () => {
      // The empty table of a WeakMap keeps the size that it reached between two collections.
      for (let firstId = 0; firstId < 100_000; firstId += 10_000) {
        churn(balancer, 10, 10_000, firstId)
        await collectGarbage()
      }
    })
    expect(growth).toBeLessThan(1_000_000)
    expect(balancer.size).toBe(10)
  })

test('views that the program has dropped close, unless they have listeners', async () => {
  const registry = new Registry(client, 'services')
  const appeared = new Promise((resolve) => {
    registry.service('orders').on('up', resolve)
  })
  for (let i = 0; i < 200; i++)
    await registry
      .service(`typo-${i}`)
      .using(() => {})
      .catch(() => {})
  await collectGarbage()
  for (let i = 0; i < 200; i++) await client.kv.put(`services/typo-${i}/a`, '{"Addr":"h:1"}')
  await registry.register({ name: 'orders', id: 'a', address: 'h', port: 1 })
  expect(await appeared).toMatchObject({ id: 'a' })
  // The registry hears each address once. An open view would hear its key again.
  expect(client.metrics().watch.events).toBeLessThan(200 + 5)
  await registry.close()
})
