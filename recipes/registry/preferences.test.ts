/** `prefer`, against a model of its rule. */

import { expect, test } from '@jest/globals'
import { VirtualClock } from '../../test/support/clock/virtual-clock.js'
import fc from '../../test/support/fast-check.js'
import { SeededRandom } from '../../test/support/random.js'
import { Balancer, type BalancerOptions } from './balancer.js'
import { createInstance, type Instance, type NewInstance } from './instance.js'
import type { Preferences } from './preferences.js'

const create = (more: Partial<NewInstance>) =>
  createInstance({ name: 's', address: 'a', port: 1, ...more }, () => 'x')

const createBalancer = (options: BalancerOptions) =>
  new Balancer({ clock: new VirtualClock(), random: new SeededRandom(1) }, 's', options)

const id = fc.constantFrom(...'abcdef')
const version = fc.constantFrom('1', '2')
const metadata = fc.dictionary(fc.constantFrom('zone', 'rack'), fc.constantFrom('x', 'y'))
const status = fc.constantFrom('up', 'up', 'up', 'draining', 'down')
const weight = fc.constantFrom(0, 1, 1, 2)
const prefer = fc.array(fc.record({ version, metadata }, { requiredKeys: [] }), { maxLength: 3 })
const step = fc.oneof(
  {
    arbitrary: fc.record({ put: fc.record({ id, version, metadata, status, weight }) }),
    weight: 4,
  },
  fc.record({ remove: id }),
  fc.record({ fail: id }),
)

/** Returns the ids of the instances that a call may go to. */
function applyRule(all: Instance[], ejected: string[], tried: string[], entries: Preferences) {
  const left = all.filter((one) => one.status === 'up' && !tried.includes(one.id))
  const usable = left.filter((one) => !ejected.includes(one.id))
  const regular = usable.some((one) => one.weight > 0)
    ? usable.filter((one) => one.weight > 0)
    : usable
  const matching = entries.map(({ version, metadata }) =>
    regular.filter(
      (one) =>
        (version ?? one.version) === one.version &&
        ['zone', 'rack'].every(
          (key) => (metadata?.[key] ?? one.metadata[key]) === one.metadata[key],
        ),
    ),
  )
  const chosen = [...matching, regular].find((some) => some.length > 0) ?? left
  return new Set(chosen.map((one) => one.id))
}

test.each(['round-robin', 'weighted-round-robin', 'random', 'consistent-hash'] as const)(
  'with %s, calls go to exactly the instances that the rule names',
  async (policy) => {
    const rounds = fc.array(fc.tuple(step, fc.uniqueArray(id, { maxLength: 2 })), { minLength: 12 })
    await fc.assert(
      fc.property(rounds, prefer, (steps, entries) => {
        const balancer = createBalancer({ policy, ejection: { failures: 1, shareMax: 1 } })
        const all = new Map<string, Instance>()
        for (const [change, exclude] of steps) {
          if ('put' in change) {
            all.set(change.put.id, create(change.put))
            balancer.put(create(change.put))
          } else if ('remove' in change) {
            all.delete(change.remove)
            balancer.remove(change.remove)
          } else if (all.get(change.fail)?.status === 'up') {
            const others = [...all.keys()].filter((one) => one !== change.fail)
            balancer.pick({ key: '', exclude: others }).done(new Error('failed'))
          }
          const expected = applyRule([...all.values()], balancer.ejected, exclude, entries)
          const reached = new Set<string>()
          for (let i = 0; i < (expected.size > 1 ? 150 : expected.size); i++) {
            using picked = balancer.pick({ key: `${i}`, exclude }, entries)
            reached.add(picked.instance.id)
          }
          expect(reached).toEqual(expected)
        }
      }),
      { numRuns: 40 },
    )
  },
)

test.each(['round-robin', 'weighted-round-robin'] as const)(
  'with %s, calls with other preferences do not disturb the turns',
  (policy) => {
    const balancer = createBalancer({ policy })
    for (const id of 'abcd') balancer.put(create({ id, version: id < 'c' ? '1' : '2' }))
    const ids = Array.from({ length: 40 }, (_, i) => {
      return balancer.pick({}, [{ version: `${1 + (i % 2)}` }]).instance.id
    })
    expect(ids.sort().join('')).toBe([...'abcd'].map((id) => id.repeat(10)).join(''))
  },
)
