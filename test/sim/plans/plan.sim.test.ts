/** Tests that plans are deterministic and valid, and that they vary widely. */

import { describe, expect, test } from '@jest/globals'
import { resolveConfig } from '../../../server/config/config.js'
import { DEFAULT_TUNING } from '../../../server/config/tuning.js'
import { drawPlan } from './draw-plan.js'
import { FAULT_KINDS } from './fault-kinds.js'
import type { Plan } from './plan.js'

const plans = Array.from({ length: 400 }, (_, seed) => drawPlan(seed + 1))

function share(holds: (plan: Plan) => boolean): number {
  return plans.filter(holds).length / plans.length
}

test('a plan is plain JSON, and always the same for a seed', () => {
  for (const plan of plans.slice(0, 50)) {
    expect(drawPlan(plan.seed)).toEqual(plan)
    expect(JSON.parse(JSON.stringify(plan))).toEqual(plan)
  }
})

test('members accept the options of every plan', () => {
  for (const { member, members } of plans) {
    expect(() => resolveConfig(member)).not.toThrow()
    expect(members).toBeGreaterThanOrEqual(1)
    expect(members).toBeLessThanOrEqual(7)
  }
})

describe('drawn plans', () => {
  test('each kind of fault is disabled in most runs and enabled in some', () => {
    for (const kind of FAULT_KINDS) {
      const on = share(({ faults }) => faults[kind] !== null)
      expect([kind, on > 0.02, on < 0.5]).toEqual([kind, true, true])
    }
  })

  test('the frequency of a fault varies by more than an order of magnitude', () => {
    const waits = plans.flatMap(({ faults }) => faults.kill?.everyMs ?? [])
    expect(Math.max(...waits) / Math.min(...waits)).toBeGreaterThan(10)
  })

  test('some runs have no faults, and others have more than a dozen kinds', () => {
    const kinds = ({ faults }: Plan) => FAULT_KINDS.filter((kind) => faults[kind] !== null).length
    expect(share((plan) => kinds(plan) === 0)).toBeGreaterThan(0.01)
    expect(share((plan) => kinds(plan) > 12)).toBeGreaterThan(0.03)
  })

  test('half of the runs use default limits', () => {
    const flipsOrTiny = share(({ tuning }) => Object.keys(tuning).length > 0)
    // Plans that flip bits always have short log segments.
    const tiny = share(({ tuning, faults }) => {
      return Object.keys(tuning).length > (faults.flip === null ? 0 : 1)
    })
    expect(flipsOrTiny).toBeGreaterThan(tiny)
    expect(tiny).toBeGreaterThan(0.4)
    expect(tiny).toBeLessThan(0.6)
    const fields = new Set(plans.flatMap(({ tuning }) => Object.keys(tuning)))
    expect(fields.size).toBe(Object.keys(DEFAULT_TUNING).length)
  })

  test('many clusters have three members, and few runs have faults beyond the guarantees', () => {
    expect(share(({ members }) => members === 3)).toBeGreaterThan(0.4)
    for (const size of [1, 2, 4, 5, 6, 7])
      expect(share(({ members }) => members === size)).toBeGreaterThan(0)
    const beyond = share(({ beyondPromise }) => beyondPromise !== null)
    expect(beyond).toBeGreaterThan(0.005)
    expect(beyond).toBeLessThan(0.08)
  })
})

test('plans with promotions add learners, and plans with damage replace machines', () => {
  for (const { faults } of plans) {
    expect(faults.promote === null).toBe(faults.addLearner === null)
    if (faults.rot !== null) expect(faults.replace).not.toBeNull()
  }
})

test('the limit on uncommitted bytes leaves room for several values, so that small writes get through', () => {
  for (const { tuning, work } of plans) {
    const { uncommittedBytesMax } = { ...DEFAULT_TUNING, ...tuning }
    expect(uncommittedBytesMax).toBeGreaterThan(3 * work.valueBytes)
  }
})

describe('plans that replace the store', () => {
  const resets = Array.from({ length: 3_000 }, (_, seed) => drawPlan(seed + 1)).filter(
    (plan) => plan.resets !== undefined,
  )

  test('have the default quota, because their clients never free space', () => {
    expect([...new Set(resets.map(({ member }) => member.quotaBackendBytes))]).toEqual([0])
  })

  test('leave room for several uncommitted cron transactions of 1 kB', () => {
    const limits = resets.flatMap(({ tuning }) => tuning.uncommittedBytesMax ?? [])
    expect(Math.min(...limits)).toBeGreaterThan(3 * 1_024)
    expect(Math.min(...limits)).toBeLessThan(DEFAULT_TUNING.uncommittedBytesMax)
  })
})
