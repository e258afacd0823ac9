/** What `npm run sim -- --workload shards` does not check: limits, time limits, failures and cost. */

import { afterEach, beforeEach, describe, expect, jest, test } from '@jest/globals'
import { CoordinatorSimulation } from '../../test/support/simulated-cluster/coordinator-simulation.js'
import { waitForAbort } from '../core/retry/abort.js'
import type { ShardTerm, ShardWork } from '../index.js'

const PATH = 'conclave/shards/orders/set'
let sim: CoordinatorSimulation

beforeEach(async () => {
  sim = await CoordinatorSimulation.start(1)
})
afterEach(() => sim.stop())

const toNames = (length: number, prefix = 't') => Array.from({ length }, (_, i) => prefix + i)
const hang = ({ signal }: ShardTerm) => waitForAbort(signal).then(() => new Promise(() => {}))

function start(name: string, work?: ShardWork) {
  const instance = sim.createInstance(name)
  const shards = instance.app.shards('set')
  const terms: ShardTerm[] = []
  if (work) shards.run((term) => terms.push(term) && work(term))
  return { ...instance, shards, terms }
}

async function startWith(names: string[], work: ShardWork = () => {}) {
  const first = start('a', work)
  await sim.settle(first.shards.add(names))
  await sim.until('all shards', () => first.terms.length >= names.length)
  return first
}

describe('the set', () => {
  test('concurrent calls never exceed the limit, and a refused one adds nothing', async () => {
    const { shards } = start('admin')
    await sim.settle(shards.add(toNames(9_800)))
    const error = await sim.failure(shards.add([...toNames(201, 'new'), ...toNames(500)]))
    expect(error).toMatchObject({ code: 'invalid-argument', outcomeUnknown: false })
    const adding = ['a', 'b', 'c'].map((name) => start(name).shards.add(toNames(100, name)))
    const results = await sim.settle(Promise.allSettled(adding))
    expect(results.map(({ status }) => status).sort()).toEqual([
      'fulfilled',
      'fulfilled',
      'rejected',
    ])
    expect(await sim.settle(shards.list())).toHaveLength(10_000)
  })

  test('the calls of one process take effect in their order', async () => {
    const { shards } = start('admin')
    const calls = [shards.add(toNames(300)), shards.remove(toNames(299)), shards.add(['t0', 't0'])]
    await sim.settle(Promise.all(calls))
    expect((await sim.settle(shards.list())).map(({ shard }) => shard)).toEqual(['t0', 't299'])
  })

  test.each([['acme'], [['a', 7]], [['']], [['x'.repeat(513)]], [new Set(['a'])]])(
    'add refuses %p',
    async (names) => {
      const { shards } = start('admin')
      expect((await sim.failure(shards.add(names as never))).code).toBe('invalid-argument')
      expect(await sim.settle(shards.list())).toEqual([])
    },
  )

  test('names come back as they were added', async () => {
    const names = ['a/b', 'a,b', 'a%2Cb', '@x', '%', '\ud800', 'é', '__proto__', 'a', ',']
    const { shards, terms } = await startWith(names)
    expect(terms.map(({ shard }) => shard).sort()).toEqual(names.toSorted())
    expect((await sim.settle(shards.list())).map(({ shard }) => shard).sort()).toEqual(
      names.toSorted(),
    )
  })

  test('an idle set sends no request for its shards', async () => {
    const { worker } = await startWith(toNames(300))
    await sim.run(5_000)
    const spies = [jest.spyOn(worker.client, 'txn'), jest.spyOn(worker.client, 'watch')]
    const revision = async () =>
      (await sim.settle(worker.client.kv.getAll({ prefix: 'x' }))).revision
    const before = await revision()
    await sim.run(120_000)
    expect(spies.map(({ mock }) => mock.calls.length)).toEqual([0, 0])
    expect(await revision()).toBe(before)
  })
})

describe('a callback that does not stop', () => {
  test('keeps a moving shard without a time limit, and is logged', async () => {
    await startWith(['t0', 't1'], hang)
    const second = start('b', () => {})
    await sim.run(300_000)
    expect(second.terms).toEqual([])
    expect(sim.logged.join()).toMatch(/The shard 't\d' .*still running 25000 ms after/)
  })

  test('loses its shard at the end of closing, while the others move at once', async () => {
    const first = await startWith(['t0', 't1'], (term) => term.shard === 't0' && hang(term))
    const closing = first.app.close()
    const second = start('b', () => {})
    await sim.run(20_000)
    expect(second.terms.map(({ shard }) => shard)).toEqual(['t1'])
    await sim.settle(closing)
    await sim.until('the second shard', () => second.terms.length === 2)
    expect(sim.logged.join()).toContain("the shard 't0' is still running")
  })

  test('has its time to stop after a loss, also if it was moving', async () => {
    const { worker, shards, terms } = await startWith(['t0'], hang)
    await sim.settle(shards.remove(['t0']))
    await sim.run(60_000)
    await sim.settle(shards.add(['t0']))
    await sim.settle(worker.client.kv.delete(`${PATH}/owners/t0`))
    await sim.run(24_000)
    expect(terms).toHaveLength(1)
    await sim.until('the next term', () => terms.length === 2, 2_000)
  })
})

test('a callback that throws starts again with a growing delay, and leaves the others alone', async () => {
  const startsMs: number[] = []
  const { shards, terms } = await startWith(['bad', 'good'], ({ shard }) => {
    if (shard === 'bad' && startsMs.push(sim.now)) throw new Error('No database')
  })
  await sim.run(60_000)
  expect(startsMs.length).toBeGreaterThan(8)
  expect(startsMs.length).toBeLessThan(20)
  expect(terms.filter(({ signal }) => !signal.aborted)).toEqual([shards.owned('good')])
  expect(shards.owned('bad')).toBeUndefined()
  expect(sim.logged[0]).toMatch(/The shard 'bad' .*No database/)
})

test('a closing instance stops its server only after its shards', async () => {
  const events: string[] = []
  const idle = () => events.push('server stops')
  const first = await startWith(['t0'], async ({ signal }) => {
    await waitForAbort(signal)
    await first.sleep(7_000)
    events.push('callback ends')
  })
  await sim.settle(first.app.register({ address: '10.0.0.1', port: 80, idle }))
  await sim.settle(first.app.close())
  expect(events).toEqual(['callback ends', 'server stops'])
})

test.each([400, 25_000])(
  'closing within %d ms stops all shards in its first tenth',
  async (timeoutMs) => {
    const { app, terms } = await startWith(toNames(2_000))
    const closing = app.close({ timeoutMs })
    await sim.run(timeoutMs / 10)
    expect(new Set(terms.map(({ signal }) => signal.reason?.code))).toEqual(new Set(['cancelled']))
    await sim.settle(closing)
  },
)

test('an instance whose event loop is blocked keeps its shards, and delays no others', async () => {
  const first = await startWith(toNames(3))
  const second = start('b', () => {})
  await sim.until('its share', () => second.terms.length === 1)
  const blocked = sim.block(first.worker, 40_000)
  const owners = second.sleep(10_000).then(async () => {
    await second.shards.add(toNames(4, 'new'))
    await second.sleep(1_000)
    return (await second.shards.list()).map(({ owner }) => owner).sort()
  })
  await blocked
  expect((await owners).join('')).toBe('aabbbbb')
  await sim.until('even shares', () => first.terms.length === 4)
})

test.each(['owners/t0', 'members/', ''])(
  'the set recovers from the deletion of %p',
  async (key) => {
    const { worker, shards, terms } = await startWith(['t0'])
    await sim.settle(worker.client.kv.delete({ prefix: `${PATH}/${key}` }))
    await sim.settle(shards.add(['t0', 't1']))
    await sim.run(1_000)
    expect(terms[0]!.signal.reason?.reason).toBe(key === 'members/' ? undefined : 'deleted')
    expect(['t0', 't1'].map((name) => shards.owned(name)?.shard)).toEqual(['t0', 't1'])
  },
)

test('a closed set leaves no owner or member, and run() is taken once', async () => {
  const { app, shards } = await startWith(['t0'])
  expect(() => app.shards('set').run(() => {})).toThrow('already runs')
  await sim.settle(app.close())
  expect(shards.owned('t0')).toBeUndefined()
  expect(await sim.keys()).toEqual([`${PATH}/added`, `${PATH}/left`, `${PATH}/shards/t0`])
})
