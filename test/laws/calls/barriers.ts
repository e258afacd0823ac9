/** Barriers, double barriers and latches. */

import { Barrier, DoubleBarrier, Latch } from '../../../recipes/index.js'
import { nothing, rows } from '../row.js'
import type { Scene, Side } from '../scene.js'

const barrier = (s: Side) => new Barrier(s.keyspace, s.name)
const pair = (s: Side, id: string) => new DoubleBarrier(s.keyspace, id, 2)
const latch = (s: Side, count = 1_000) => new Latch(s.keyspace, s.name, count)

/** For each call, lets the other process wait at a double barrier, and leave it when it opens. */
const awaitPartner = (s: Scene) =>
  s.each(async (id) => {
    const partner = pair(s.other, id)
    partner
      .enter()
      .then(() => partner.leave())
      .catch(nothing)
    await s.until(async () => (await partner.participants()).length > 0)
    return pair(s, id)
  })

async function enterPairs(s: Scene) {
  const pairs = await awaitPartner(s)
  await Promise.all(pairs.map((one) => one.enter()))
  return pairs
}

async function holdElsewhere(s: Scene) {
  await barrier(s.other).hold()
  return barrier(s)
}

const countOne = (count?: number) => (s: Scene) =>
  latch(s.other, count)
    .countDown({ id: 'other' })
    .then(() => latch(s, count))

export const BARRIER_ROWS = [
  ...rows('Barrier', 'writes timeoutMs', barrier, {
    hold: (one, c) => one.hold(c.options),
    'hold (with a lease)': (_, c) =>
      new Barrier(c.keyspace, c.id, { releaseOn: 'expiry' }).hold(c.options),
  }),
  ...rows('Barrier', 'reads waitMs', barrier, { wait: (one, c) => one.wait(c.options) }),
  ...rows('Barrier', 'reads timeoutMs', barrier, { isHeld: (one, c) => one.isHeld(c.options) }),
  ...rows('Barrier', 'writes timeoutMs', holdElsewhere, {
    release: (one, c) => one.release(c.options),
  }),

  ...rows('DoubleBarrier', 'writes waitMs', awaitPartner, {
    enter: (pairs, c) => pairs[c.i]!.enter(c.options),
  }),
  ...rows('DoubleBarrier', 'writes waitMs', enterPairs, {
    leave: (pairs, c) => pairs[c.i]!.leave(c.options),
  }),
  ...rows('DoubleBarrier', 'reads timeoutMs', awaitPartner, {
    participants: (pairs, c) => pairs[c.i]!.participants(c.options),
  }),

  ...rows('Latch', 'writes timeoutMs', countOne(), {
    countDown: (one, c) => one.countDown({ id: c.id, ...c.options }),
    reset: (one, c) => one.reset(c.options),
  }),
  ...rows('Latch', 'reads timeoutMs', countOne(), { count: (one, c) => one.count(c.options) }),
  ...rows('Latch', 'reads waitMs', countOne(1), { wait: (one, c) => one.wait(c.options) }),
]
