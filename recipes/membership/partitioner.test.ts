/** Partitioners: all processes agree on the owners, and few keys move. */

import { afterEach, beforeEach, describe, expect, jest, test } from '@jest/globals'
import { RecipeSimulation } from '../../test/support/simulated-cluster/recipe-simulation.js'
import { GroupMembership, Partitioner, rendezvous } from '../index.js'

let sim: RecipeSimulation

beforeEach(async () => {
  sim = await RecipeSimulation.start()
})
afterEach(() => sim.stop())

type Payload = { readonly weight: number }
const KEYS = Array.from({ length: 60 }, (_, i) => `shard-${i}`)

/** Starts a group member with a partitioner. */
async function member(id: string, weight = 1) {
  const worker = sim.worker(id)
  const group = new GroupMembership<Payload>(worker.client, 'g', { memberId: id, ttlSeconds: 5 })
  const weightOf = ({ payload }: { readonly payload: Payload }) => payload.weight
  const partitioner = new Partitioner(group, { weightOf })
  await sim.settle(group.join({ weight }))
  await sim.settle(partitioner.ready())
  return { worker, group, partitioner }
}

describe('partitioners', () => {
  test('agree on the owners, and match the documented algorithm', async () => {
    const all = [await member('a'), await member('b', 2), await member('c')]
    await sim.run(1_000)
    const weighted = ['a', { id: 'b', weight: 2 }, 'c']
    for (const key of KEYS) {
      const expected = rendezvous(weighted, key, 3)
      for (const { partitioner } of all) expect(partitioner.ownersOf(key, 3)).toEqual(expected)
      expect(all.filter(({ partitioner }) => partitioner.mine(key))).toHaveLength(1)
    }
  })

  test('report the keys that move when a member joins or dies', async () => {
    const a = await member('a')
    await member('b')
    await sim.run(1_000)
    const moves: string[] = []
    a.partitioner.on('moved', (move) => {
      for (const key of KEYS) {
        const { from, to } = move.of(key)
        if (from !== to) moves.push(`${from}->${to}`)
      }
    })
    const c = await member('c')
    await sim.run(1_000)
    expect(new Set(moves)).toEqual(new Set(['a->c', 'b->c']))
    const movedToC = moves.length
    expect(movedToC).toBeLessThan(KEYS.length / 2)
    sim.kill(c.worker)
    await sim.until('another member owns the keys', () => moves.length > movedToC, 20_000)
    expect(new Set(moves.slice(movedToC))).toEqual(new Set(['c->a', 'c->b']))
    expect(moves).toHaveLength(2 * movedToC)
  })

  test('a member that loses its lease stops owning keys before the other members take them over', async () => {
    const a = await member('a')
    const b = await member('b')
    await sim.run(1_000)
    const key = KEYS.find((one) => a.partitioner.mine(one))!
    sim.cut(a.worker)
    await sim.until('a owns no keys', () => !a.partitioner.mine(key), 10_000)
    expect(b.partitioner.mine(key)).toBe(false)
    await sim.until('b owns the key', () => b.partitioner.mine(key), 10_000)
  })

  test('a weight of 0 takes all keys from a member; an update with the same weight moves none', async () => {
    const a = await member('a')
    const b = await member('b')
    await sim.run(1_000)
    let moved = 0
    a.partitioner.on('moved', () => moved++)
    await sim.settle(b.group.update({ weight: 1 }))
    await sim.run(1_000)
    expect(moved).toBe(0)
    await sim.settle(b.group.update({ weight: 0 }))
    await sim.run(1_000)
    expect(moved).toBe(1)
    for (const key of KEYS) expect(a.partitioner.ownerOf(key)).toBe('a')
    expect(b.partitioner.mine(KEYS[0]!)).toBe(false)
  })

  test('a weight that cannot be computed is reported as an error, and counts as 0', async () => {
    const a = await member('a')
    const errors: string[] = []
    a.partitioner.on('error', ({ message }) => errors.push(message))
    await sim.settle(a.worker.client.kv.put('g/bad', 'no json'))
    await sim.settle(a.worker.client.kv.put('g/minus', '{"weight":-1}'))
    await sim.run(1_000)
    expect(errors.join()).toMatch(/g\/bad.*minus/s)
    for (const key of KEYS) expect(a.partitioner.ownerOf(key)).toBe('a')
  })

  test('compute about one score per key for a change among 100 members', async () => {
    const { worker, partitioner } = await member('a')
    const { kv } = worker.client
    const ids = Array.from({ length: 99 }, (_, i) => `m${i}`)
    await sim.settle(Promise.all(ids.map((id) => kv.put(`g/${id}`, '{"weight":1}'))))
    await sim.run(100)
    const owners = [KEYS.map((key) => partitioner.ownerOf(key))]
    partitioner.on('moved', (move) => owners.push(KEYS.map((key) => move.of(key).to)))
    // Each score takes one logarithm.
    const log = jest.spyOn(Math, 'log')
    await sim.settle(kv.put('g/new', '{"weight":2}'))
    await sim.settle(kv.delete('g/new'))
    await sim.run(100)
    const scores = log.mock.calls.length
    log.mockRestore()
    expect(scores).toBeLessThan(10 * KEYS.length)
    const joined = KEYS.map((key) => rendezvous(['a', ...ids, { id: 'new', weight: 2 }], key)[0])
    expect(owners).toEqual([owners[0], joined, owners[0]])
  })

  test('report nothing after close()', async () => {
    const a = await member('a')
    const moves: unknown[] = []
    a.partitioner.on('moved', (move) => moves.push(move))
    a.partitioner.close()
    await member('b')
    await sim.run(1_000)
    expect(moves).toEqual([])
    expect(a.group.joined).toBe(true)
  })

  test('must be ready before use, and return no owner for an empty group', async () => {
    const group = new GroupMembership(sim.worker('w').client, 'empty')
    const partitioner = new Partitioner(group)
    expect(() => partitioner.ownerOf('key')).toThrow('ready()')
    await sim.settle(partitioner.ready())
    expect(partitioner.ownerOf('key')).toBeUndefined()
    expect(partitioner.mine('key')).toBe(false)
  })
})
