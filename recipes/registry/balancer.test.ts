/** Balancers: policies, ejection and health. */

import { beforeEach, describe, expect, test } from '@jest/globals'
import { VirtualClock } from '../../test/support/clock/virtual-clock.js'
import fc from '../../test/support/fast-check.js'
import { SeededRandom } from '../../test/support/random.js'
import { Balancer, type BalancerOptions, type PickOptions } from './balancer.js'
import { createInstance, type Instance, type NewInstance } from './instance.js'
import type { PickPolicy } from './policies.js'

let clock: VirtualClock

beforeEach(() => {
  clock = new VirtualClock()
})

const instance = (id: string, more: Partial<NewInstance> = {}): Instance =>
  createInstance({ name: 's', id, address: 'a', port: 1, ...more }, () => 'x')

function balancer(instances: Iterable<Instance>, options: BalancerOptions = {}, seed = 1) {
  const created = new Balancer(
    { clock, random: new SeededRandom(seed) },
    "the service 's'",
    options,
  )
  for (const one of instances) created.put(one)
  return created
}

/** Sends this many requests, and returns how often each instance was picked. */
function counts(from: Balancer, picks: number, options?: (i: number) => PickOptions) {
  const pickCounts: Record<string, number> = {}
  for (let i = 0; i < picks; i++) {
    const picked = from.pick(options?.(i))
    pickCounts[picked.instance.id] = (pickCounts[picked.instance.id] ?? 0) + 1
    picked.done()
  }
  return pickCounts
}

const sequence = (from: Balancer, picks: number) =>
  Array.from({ length: picks }, () => from.pick().instance.id).join('')

describe('policies', () => {
  const weights = fc.array(fc.integer({ min: 1, max: 9 }), { minLength: 1, maxLength: 6 })
  const ofWeights = (all: readonly number[]) =>
    all.map((weight, i) => instance(`i${i}`, { weight }))

  test('weighted-round-robin picks each instance as many times per cycle as its weight', async () => {
    await fc.assert(
      fc.property(weights, (all) => {
        const total = all.reduce((a, b) => a + b, 0)
        const from = balancer(ofWeights(all))
        for (let cycle = 0; cycle < 3; cycle++)
          expect(counts(from, total)).toEqual(
            Object.fromEntries(all.map((weight, i) => [`i${i}`, weight])),
          )
      }),
    )
  })

  test('weighted-round-robin avoids picking the same instance repeatedly', () => {
    const from = balancer([instance('a', { weight: 5 }), instance('b'), instance('c')])
    expect(sequence(from, 70)).not.toMatch(/aaaa|[bc]{2}/)
  })

  test('round-robin keeps its order when instances change', () => {
    const all = ['a', 'b', 'c', 'd'].map((id) => instance(id, { weight: 3 }))
    const from = balancer(all, { policy: 'round-robin' })
    while (sequence(from, 1) !== 'd');
    expect(sequence(from, 5)).toBe('abcda')
    from.remove('a')
    from.remove('b')
    expect(sequence(from, 3)).toBe('cdc')
  })

  test.each<PickPolicy>(['random', 'least-pending'])(
    '%s picks instances roughly in proportion to their weights',
    async (policy) => {
      await fc.assert(
        fc.property(weights, fc.nat(), (all, seed) => {
          if (policy === 'least-pending') all = all.map(() => 1)
          const pickCounts = counts(balancer(ofWeights(all), { policy }, seed), 2_000)
          const total = all.reduce((a, b) => a + b, 0)
          for (const [i, weight] of all.entries())
            expect(Math.abs((pickCounts[`i${i}`] ?? 0) / 2_000 - weight / total)).toBeLessThan(0.08)
        }),
        { numRuns: 20 },
      )
    },
  )

  test('least-pending avoids instances with many pending requests for their weight', () => {
    const all = [instance('a', { weight: 3 }), instance('b'), instance('c')]
    const from = balancer(all, { policy: 'least-pending' })
    const pending: Record<string, number> = {}
    for (let i = 0; i < 500; i++) {
      const { id } = from.pick().instance
      pending[id] = (pending[id] ?? 0) + 1
    }
    expect(pending['a']! / 500).toBeGreaterThan(0.5)
    expect(Math.abs(pending['b']! - pending['c']!)).toBeLessThan(25)
  })

  test('least-pending avoids slow and failing instances, and tries them again later', async () => {
    const from = balancer(
      ['a', 'b', 'c'].map((id) => instance(id)),
      {
        policy: 'least-pending',
        ejection: false,
      },
    )
    const pickCounts = { a: 0, b: 0, c: 0 }
    const round = async (picks: number) => {
      for (let i = 0; i < picks; i++) {
        const picked = from.pick()
        const id = picked.instance.id as keyof typeof pickCounts
        pickCounts[id]++
        await clock.advance(id === 'a' ? 100 : 5)
        picked.done(id === 'b' ? new Error('fails fast') : undefined)
      }
    }
    await round(300)
    // The policy compares two random instances. Of the three possible pairs, two include c.
    expect(pickCounts.c).toBeGreaterThan(180)
    const before = { ...pickCounts }
    await clock.advance(60_000)
    await round(20)
    expect(pickCounts.a + pickCounts.b).toBeGreaterThan(before.a + before.b)
  })

  test('consistent hashing moves only the keys of removed instances', () => {
    const all = ['a', 'b', 'c', 'd', 'e'].map((id) => instance(id))
    const from = balancer(all, { policy: 'consistent-hash' })
    const of = (i: number) => from.pick({ key: `k${i}` }).instance.id
    const before = Array.from({ length: 1_000 }, (_, i) => of(i))
    from.remove('a')
    for (const [i, id] of before.entries()) if (id !== 'a') expect(of(i)).toBe(id)
    for (const id of ['a', 'b', 'c', 'd', 'e'])
      expect(Math.abs(before.filter((one) => one === id).length - 200)).toBeLessThan(60)
    expect(() => from.pick()).toThrow(expect.objectContaining({ code: 'invalid-argument' }))
  })

  test.each<PickPolicy>([
    'weighted-round-robin',
    'round-robin',
    'random',
    'least-pending',
    'consistent-hash',
  ])('%s spreads the first picks of many clients', (policy) => {
    const firstPicks = Array.from({ length: 400 }, (_, seed) => {
      const from = balancer(ofWeights([1, 1, 1, 1]), { policy }, seed)
      return from.pick({ key: `client ${seed}` }).instance.id
    })
    for (const id of ['i0', 'i1', 'i2', 'i3'])
      expect(Math.abs(firstPicks.filter((one) => one === id).length - 100)).toBeLessThan(35)
  })

  test.each([1, 10, 70])('a canary gets its share from clients that pick %d times', (picks) => {
    const clients = Math.round(20_000 / picks)
    let canaryPicks = 0
    for (let seed = 0; seed < clients; seed++)
      canaryPicks += counts(balancer(ofWeights([99, 1]), {}, seed), picks)['i1'] ?? 0
    expect(Math.abs(canaryPicks - 200)).toBeLessThan(45)
  })

  test('a canary keeps its share while other instances come and go', () => {
    const from = balancer([instance('canary', { weight: 0.1 })])
    let canaryPicks = 0
    for (let i = 0; i < 10_000; i++) {
      from.put(instance(`i${i}`, { weight: 99.9 }))
      from.remove(`i${i - 1}`)
      canaryPicks += counts(from, 1)['canary'] ?? 0
    }
    expect(canaryPicks).toBe(10)
  })

  test('an unknown policy is rejected', () => {
    expect(() => balancer([], { policy: 'best' as never })).toThrow(
      /policy must be one of .* 'best'/,
    )
  })
})

describe('a pick', () => {
  test('prefers instances that accept requests', () => {
    const all = [
      instance('a', { status: 'draining' }),
      instance('b', { weight: 0 }),
      instance('c', { status: 'starting' }),
      instance('d', { status: 'down' }),
      instance('e'),
    ]
    expect(counts(balancer(all), 10, () => ({ exclude: ['e'] }))).toEqual({ b: 10 })
    const from = balancer(all, { pickDraining: true })
    expect(counts(from, 10)).toEqual({ e: 10 })
    const tried = { exclude: ['e'] }
    expect(counts(from, 10, () => tried)).toEqual({ a: 5, b: 5 })
    expect(() => from.pick({ exclude: ['e', 'a', 'b'] })).toThrow(
      expect.objectContaining({ code: 'unavailable' }),
    )
  })

  test('fails if there is no instance', () => {
    expect(() => balancer([]).pick()).toThrow(expect.objectContaining({ code: 'unavailable' }))
  })

  test('avoids unhealthy instances, unless all are unhealthy', () => {
    const from = balancer([instance('a'), instance('b')])
    from.report('a', false)
    expect(counts(from, 4)).toEqual({ b: 4 })
    expect(from.ejected).toEqual(['a'])
    from.report('b', false)
    expect(counts(from, 4)).toEqual({ a: 2, b: 2 })
    from.report('a', true)
    expect(counts(from, 4)).toEqual({ a: 4 })
  })
})

describe('ejection', () => {
  const rules = { failures: 3, backoffMinMs: 1_000, backoffMaxMs: 4_000, shareMax: 0.5 }
  const two = () => balancer([instance('a'), instance('b')], { ejection: rules })
  /** Sends this many failing requests to an instance. */
  const fail = (from: Balancer, id: string, times: number) => {
    const exclude = id === 'a' ? ['b'] : ['a']
    for (let i = 0; i < times; i++) from.pick({ exclude }).done(new Error('no'))
  }

  test('starts only after consecutive failures', () => {
    const from = two()
    fail(from, 'a', 2)
    from.pick({ exclude: ['b'] }).done()
    fail(from, 'a', 2)
    expect(from.ejected).toEqual([])
    fail(from, 'a', 1)
    expect(from.ejected).toEqual(['a'])
    expect(counts(from, 4)).toEqual({ b: 4 })
  })

  test('ends with a trial request, and lasts longer if that request fails', async () => {
    const from = two()
    fail(from, 'a', 3)
    await clock.advance(1_101)
    const picks = [from.pick(), from.pick(), from.pick(), from.pick()]
    const tries = picks.filter(({ instance }) => instance.id === 'a')
    expect(tries).toHaveLength(1)
    tries[0]!.done(new Error('still not'))
    await clock.advance(1_101)
    expect(counts(from, 4)).toEqual({ b: 4 })
    await clock.advance(1_101)
    expect(counts(from, 4)).toEqual({ a: 2, b: 2 })
    expect(from.ejected).toEqual([])
  })

  test('allows another trial request if the first one was aborted or never finished', async () => {
    const from = two()
    fail(from, 'a', 3)
    await clock.advance(1_101)
    from.pick({ exclude: ['b'] })[Symbol.dispose]()
    expect([...sequence(from, 4)].sort().join('')).toBe('abbb')
    await clock.advance(1_101)
    expect(counts(from, 2)['a']).toBeGreaterThan(0)
  })

  test('ignores the results of requests that started before it', async () => {
    const from = two()
    const late = () => from.pick({ exclude: ['b'] })
    const [good, bad] = [late(), late()]
    fail(from, 'a', 3)
    await clock.advance(1_101)
    good.done()
    expect(from.ejected).toEqual(['a'])
    const trial = late()
    bad.done(new Error('long ago'))
    trial.done()
    expect(from.ejected).toEqual([])
  })

  test('is limited to a share of the instances, and never affects the only one', () => {
    const from = two()
    fail(from, 'a', 3)
    fail(from, 'b', 10)
    expect(from.ejected).toEqual(['a'])
    const alone = balancer([instance('a')], { ejection: rules })
    for (let i = 0; i < 10; i++) alone.pick().done(new Error('no'))
    expect(alone.ejected).toEqual([])
  })

  test('ends when an instance moves to another address', () => {
    const from = two()
    fail(from, 'a', 3)
    from.put(instance('a', { weight: 2 }))
    expect(from.ejected).toEqual(['a'])
    from.put(instance('a', { port: 2 }))
    expect(from.ejected).toEqual([])
  })

  const named = (name: string, cause?: unknown) => Object.assign(new Error('', { cause }), { name })
  test.each([
    ['a timeout', named('TimeoutError'), ['a']],
    ["Node's abort error for a timeout", named('AbortError', named('TimeoutError')), ['a']],
    ['a gRPC deadline', { code: 4, details: 'Deadline exceeded' }, ['a']],
    ['an abort', named('AbortError'), []],
    ['a cancelled gRPC call', { code: 1, details: 'Cancelled on client' }, []],
  ])('after %s', (_, error, ejected) => {
    const from = two()
    for (let i = 0; i < 3; i++) from.pick({ exclude: ['b'] }).done(error)
    expect(from.ejected).toEqual(ejected)
  })

  describe('after requests that the caller cancels', () => {
    /** Sends a request to an instance, and ends it after `ms`. */
    async function send(from: Balancer, id: string, ms: number, error?: Error) {
      const exclude = [id === 'a' ? 'b' : 'a']
      const picked = from.pick({ exclude })
      await clock.advance(ms)
      picked.done(error)
    }
    const abort = named('AbortError')

    test.each([
      ['much later than the other instance responds', 150, 5, ['a']],
      ['at once', 20, 1, []],
      ['about when the other instance responds', 150, 100, []],
    ])('%s', async (_, abortMs, responseMs, ejected) => {
      const from = two()
      for (let i = 0; i < 3; i++) {
        await send(from, 'b', responseMs)
        await send(from, 'a', abortMs, abort)
      }
      expect(from.ejected).toEqual(ejected)
    })

    test('on all instances, as with long polling', async () => {
      const from = two()
      await send(from, 'b', 5)
      for (const id of 'abababababab') await send(from, id, 1_000, abort)
      expect(from.ejected).toEqual([])
    })

    test('all at once, while the instance responded to others', async () => {
      const from = two()
      const cancelling = Array.from({ length: 9 }, () => from.pick({ exclude: ['b'] }))
      for (const id of 'abbbbbb') await send(from, id, 5)
      await clock.advance(1_000)
      for (const picked of cancelling) picked.done(abort)
      expect(from.ejected).toEqual([])
    })
  })

  test('can be disabled', () => {
    const from = balancer([instance('a'), instance('b')], { ejection: false })
    fail(from, 'a', 50)
    expect(from.ejected).toEqual([])
  })

  test.each([
    { failures: 0 },
    { backoffMinMs: 0 },
    { backoffMinMs: 9, backoffMaxMs: 8 },
    { shareMax: 2 },
  ])('with %j is rejected', (ejection) => {
    expect(() => balancer([], { ejection })).toThrow(
      expect.objectContaining({ code: 'invalid-argument' }),
    )
  })

  test('always leaves an instance to pick', async () => {
    await fc.assert(
      fc.property(fc.array(fc.tuple(fc.nat(3), fc.boolean(), fc.nat(2_000))), (calls) => {
        const own = new VirtualClock()
        const from = new Balancer({ clock: own, random: new SeededRandom(1) }, 's', {
          ejection: rules,
        })
        for (const id of ['a', 'b', 'c', 'd']) from.put(instance(id))
        for (const [, fails, waitMs] of calls) {
          void own.advance(waitMs)
          from.pick().done(fails ? new Error('no') : undefined)
          expect(from.ejected.length).toBeLessThanOrEqual(2)
        }
      }),
    )
  })
})

test('picks come from the best group, whatever the order of changes', async () => {
  const id = fc.constantFrom('a', 'b', 'c', 'd')
  const step = fc.oneof(
    fc.record({ put: id, weight: fc.nat(2), status: fc.constantFrom('up', 'up', 'draining') }),
    fc.record({ remove: id }),
    fc.record({ report: id, healthy: fc.boolean() }),
  )
  await fc.assert(
    fc.property(
      fc.array(fc.tuple(step, fc.array(id, { maxLength: 2 })), { size: 'medium' }),
      (steps) => {
        const from = balancer([])
        const model = new Map<string, { weight: number; healthy: boolean }>()
        for (const [one, exclude] of steps) {
          if ('put' in one) {
            from.put(instance(one.put, { weight: one.weight, status: one.status }))
            model.set(one.put, { healthy: true, ...model.get(one.put), weight: one.weight })
            if (one.status !== 'up') model.delete(one.put)
          } else if ('remove' in one) expect(from.remove(one.remove)).toBe(model.delete(one.remove))
          else {
            from.report(one.report, one.healthy)
            Object.assign(model.get(one.report) ?? {}, { healthy: one.healthy })
          }
          const all = [...model].filter(([id]) => !exclude.includes(id as 'a'))
          const healthy = all.filter(([, { healthy }]) => healthy)
          const groups = [healthy.filter(([, { weight }]) => weight > 0), healthy, all]
          const best = groups.find((group) => group.length > 0)
          if (best === undefined) expect(() => from.pick({ exclude })).toThrow(/No instance/)
          else expect(best.map(([id]) => id)).toContain(from.pick({ exclude }).instance.id)
        }
      },
    ),
  )
})

test('the error for metadata names the value that is not a string', () => {
  expect(() => instance('a', { metadata: { zone: 'a', n: 1 as never } })).toThrow(
    "metadata['n'] must be a string, not 1.",
  )
})
