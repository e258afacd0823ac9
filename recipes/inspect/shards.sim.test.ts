/** The inspector shows sets of shards, and `doctor` reports each problem of a set once. */

import { afterEach, beforeEach, describe, expect, jest, test } from '@jest/globals'
import { type Client, ConclaveError } from '../../client/index.js'
import { CoordinatorSimulation } from '../../test/support/simulated-cluster/coordinator-simulation.js'
import { readFindings } from '../../test/support/simulated-cluster/findings.js'
import { Inspector, type ShardSummary, type Shards } from '../index.js'

let sim: CoordinatorSimulation
let operator: Client
let inspector: Inspector
let tenants: Shards

beforeEach(async () => {
  sim = await CoordinatorSimulation.start()
  operator = sim.worker('operator').client
  inspector = new Inspector(operator)
  tenants = sim.createInstance('script').app.shards('tenants')
})
afterEach(() => sim.stop())

const toNames = (count: number) => Array.from({ length: count }, (_, i) => `t/${i}`)

/** A service whose last instance has died has a finding of its own. */
async function doctor(): Promise<string[]> {
  return (await sim.settle(readFindings(operator)))
    .filter(({ problem }) => problem !== 'no instances')
    .map(({ subject, problem, detail }) => `${subject}: ${problem}. ${detail}`)
}

function start(instance: string, work: Parameters<Shards['run']>[0] = () => {}) {
  const started = sim.createInstance(instance)
  started.app.shards('tenants').run(work)
  return started
}

test('the pages of a set have the owners and tokens of list(), and no other view has its keys', async () => {
  await sim.settle(tenants.add(toNames(121)))
  for (const instance of ['a', 'b', 'c']) start(instance)
  await sim.run(400_000)
  const shown: ShardSummary[] = []
  let after: string | undefined
  do {
    const page = await sim.settle(inspector.shards('tenants', { after }))
    shown.push(...page.items)
    after = page.next
  } while (after !== undefined)
  const stored = await sim.settle(tenants.list())
  expect(shown).toEqual(stored.map(({ shard, ...rest }) => ({ name: shard, ...rest })))
  const { items } = await sim.settle(inspector.shardSets())
  expect(items).toMatchObject([{ name: 'orders/tenants', size: 121, unowned: 0, problems: [] }])
  expect(items[0]!.shares.map(({ shards }) => shards).sort()).toEqual([40, 40, 41])
  expect(await doctor()).toEqual([])
  for (const one of [inspector, new Inspector(operator, { prefix: 'other' })])
    for (const list of ['locks', 'leaders', 'queues', 'jobs'] as const)
      expect((await sim.settle<{ items: readonly unknown[] }>(one[list]())).items).toEqual([])
})

test('a set whose shards are removed is no longer listed', async () => {
  await sim.settle(tenants.add(['acme']))
  await sim.settle(tenants.remove(['acme']))
  expect((await sim.settle(inspector.shardSets())).items).toEqual([])
})

describe.each([true, false])('with times of revisions: %s', (hasTimes) => {
  beforeEach(() => {
    const error = new ConclaveError('unimplemented', 'unknown method')
    if (!hasTimes) jest.spyOn(operator.maintenance, 'readHistoryAt').mockRejectedValue(error)
  })

  test('shards that no instance runs are one finding, a minute after each was added', async () => {
    await sim.settle(tenants.add(toNames(300)))
    await sim.run(50_000)
    expect(await doctor()).toEqual([])
    await sim.settle(tenants.add(['new']))
    await sim.run(15_000)
    expect(await doctor()).toEqual([expect.stringMatching(/^orders.tenants: 300 shards without/)])
    start('a')
    await sim.run(1_000)
    expect(await doctor()).toEqual([])
  })

  test.each(['closes', 'dies'])('the last instance %s, and its shards show later', async (end) => {
    await sim.settle(tenants.add(toNames(3)))
    const { app, worker } = start('a')
    await sim.run(100_000)
    if (end === 'dies') sim.kill(worker)
    else await sim.settle(app.close())
    await sim.run(50_000)
    // Only the history says when a lease has expired.
    if (hasTimes || end === 'closes') expect(await doctor()).toEqual([])
    await sim.run(30_000)
    expect(await doctor()).toEqual([expect.stringMatching(/^orders.tenants: 3 shards without/)])
  })

  test.each(['added', 'left by a crash', 'left by a closing'])(
    'a shard that is %s shows after a minute if the instance for it takes nothing',
    async (how) => {
      const other = how === 'added' ? undefined : start('other')
      if (other) await sim.settle(tenants.add(['acme']))
      await sim.run(1_000)
      const { client } = start('stuck').worker
      await sim.run(100_000)
      const stuck = jest.spyOn(client, 'txn').mockImplementation(() => {
        throw new ConclaveError('unavailable', 'no response')
      })
      if (other === undefined) await sim.settle(tenants.add(['acme']))
      else if (how === 'left by a crash') sim.kill(other.worker)
      else await sim.settle(other.app.close())
      await sim.run(55_000)
      expect(await doctor()).toEqual([])
      await sim.run(20_000)
      expect(await doctor()).toEqual([
        "orders/tenants: 1 shard without an owner. No instance has taken 'acme'.",
      ])
      stuck.mockRestore()
      await sim.run(20_000)
      expect(await doctor()).toEqual([])
      expect((await sim.settle(inspector.shards('tenants'))).set.problems).toEqual([])
    },
  )

  test('a shard that moves often is no finding, though it is free at each look', async () => {
    await sim.settle(tenants.add(['acme']))
    for (let i = 0; i < 8; i++) {
      const { app } = start(`i${i}`)
      await sim.run(1_000)
      await sim.settle(app.close())
      await sim.run(19_000)
      expect(await doctor()).toEqual([])
    }
  })
})

test('many failing callbacks are one finding with a stack, until they work', async () => {
  let isBroken = true
  await sim.settle(tenants.add(toNames(100)))
  start('a', function poll() {
    if (isBroken) throw new TypeError('The outbox has no column sent_at')
  })
  await sim.run(20_000)
  expect(await doctor()).toEqual([expect.stringMatching(/^orders.tenants: failing. 't\/.*sent_at/)])
  const [problem] = (await sim.settle(inspector.shards('tenants'))).set.problems
  expect(problem!.failure.stack).toContain('poll')
  isBroken = false
  await sim.run(90_000)
  expect(await doctor()).toEqual([])
})

test('one failure of each shard is no finding', async () => {
  const failed = new Set<string>()
  await sim.settle(tenants.add(toNames(10)))
  start('a', ({ shard }) => {
    if (failed.size < failed.add(shard).size) throw new Error('once')
  })
  await sim.run(5_000)
  expect([failed.size, await doctor()]).toEqual([10, []])
})

test('a move that hangs shows, also among many failing shards', async () => {
  await sim.settle(tenants.add(['stuck', ...toNames(60)]))
  start('a', ({ shard }) =>
    shard === 'stuck' ? new Promise<never>(() => {}) : Promise.reject(new Error('broken')),
  )
  await sim.run(5_000)
  await sim.settle(tenants.remove(['stuck']))
  await sim.run(60_000)
  expect((await doctor()).sort()).toEqual([
    expect.stringMatching(/^orders.tenants: does not stop. 'stuck'/),
    expect.stringMatching(/^orders.tenants: failing/),
  ])
})
