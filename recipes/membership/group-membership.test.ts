/** Group membership: joins, updates, leaves, and the list of members. */

import { afterEach, beforeEach, describe, expect, test } from '@jest/globals'
import type { ConclaveError } from '../../client/index.js'
import {
  RecipeSimulation,
  type Worker,
} from '../../test/support/simulated-cluster/recipe-simulation.js'
import { GroupMembership, type GroupOptions, SessionSource } from '../index.js'

let sim: RecipeSimulation

beforeEach(async () => {
  sim = await RecipeSimulation.start()
})
afterEach(() => sim.stop())

type Payload = { readonly at: number }

/** Creates the group `g` in one process, and records its events. */
function group(id: string | undefined, options: GroupOptions<Payload> = {}, runner?: Worker) {
  const worker = runner ?? sim.worker(id ?? 'observer')
  const named = id === undefined ? options : { memberId: id, ...options }
  const membership = new GroupMembership<Payload>(worker.client, 'g', named)
  const events: string[] = []
  const listen = () => {
    membership.on('join', ({ member }) => events.push(`+${member.id}`))
    membership.on('leave', ({ member }) => events.push(`-${member.id}`))
    membership.on('update', ({ member, previous }) => {
      events.push(`${member.id}:${previous.payload.at}->${member.payload.at}`)
    })
    return sim.settle(membership.ready())
  }
  const ids = () => membership.members().map((member) => member.id)
  return { group: membership, worker, events, listen, ids }
}

describe('a group', () => {
  test('reports every join, update and leave once, and lists its members', async () => {
    const observer = group(undefined)
    await observer.listen()
    const [a, b] = [group('a'), group('b')]
    await sim.settle(a.group.join({ at: 1 }))
    await sim.settle(b.group.join({ at: 2 }))
    await sim.settle(a.group.update({ at: 3 }))
    await sim.settle(b.group.leave())
    const now = await sim.settle(observer.group.members({ consistent: true }))
    expect(now.map(({ id, payload }) => [id, payload])).toEqual([['a', { at: 3 }]])
    expect(now[0]!.joinedAt).toBe(a.group.fencingToken)
    expect(observer.events).toEqual(['+a', '+b', 'a:1->3', '-b'])
    expect(b.group.joined).toBe(false)
  })

  test('takes one transaction each to join, update and leave, without listing the members', async () => {
    const a = group('a')
    await sim.settle(a.group.join({ at: 1 }))
    await sim.settle(a.group.update({ at: 2 }))
    await sim.settle(a.group.leave())
    expect(a.worker.calls.get('Txn')).toBe(3)
    expect(a.worker.calls.get('Range') ?? 0).toBe(0)
    expect(a.worker.calls.get('LeaseGrant')).toBe(1)
  })

  test('reports that a crashed member has left when its lease expires', async () => {
    const observer = group(undefined)
    await observer.listen()
    const a = group('a', { ttlSeconds: 5 })
    await sim.settle(a.group.join({ at: 1 }))
    sim.kill(a.worker)
    await sim.run(3_000)
    expect(observer.ids()).toEqual(['a'])
    await sim.until('the member has left', () => observer.events.includes('-a'), 10_000)
    expect(observer.ids()).toEqual([])
  })

  test('a disconnected member counts as absent in its own process first, and rejoins later', async () => {
    const observer = group(undefined)
    await observer.listen()
    const a = group('a', { ttlSeconds: 5 })
    await sim.settle(a.group.join({ at: 1 }))
    sim.cut(a.worker)
    await sim.until('the member notices', () => !a.group.joined, 10_000)
    expect(observer.events).toEqual(['+a'])
    await sim.until('the observer notices', () => observer.events.length === 2, 10_000)
    sim.heal()
    await sim.until('the member is back', () => a.group.joined, 20_000)
    expect(observer.events).toEqual(['+a', '-a', '+a'])
  })

  test('reports nothing if a member moves its key to a new lease in time', async () => {
    const observer = group(undefined)
    await observer.listen()
    const a = group('a', { ttlSeconds: 20 })
    await sim.settle(a.group.join({ at: 1 }))
    const [before] = observer.group.members()
    sim.cut(a.worker)
    await sim.until('the member notices', () => !a.group.joined, 20_000)
    sim.heal()
    await sim.until('the member is back', () => a.group.joined, 2_000)
    await sim.run(30_000)
    expect(observer.events).toEqual(['+a'])
    expect(observer.group.members()[0]!.leaseId).not.toBe(before!.leaseId)
  })

  test('an observer that was disconnected during a compaction gets synthetic changes', async () => {
    const observer = group(undefined)
    await observer.listen()
    const all = ['a', 'b', 'c'].map((id) => group(id))
    for (const { group: g } of all) await sim.settle(g.join({ at: 1 }))
    await sim.until('the members are reported', () => observer.events.length === 3)
    const synthetic: boolean[] = []
    for (const name of ['join', 'leave', 'update'] as const)
      observer.group.on(name, (change) => synthetic.push(change.synthetic))
    sim.cut(observer.worker)
    await sim.run(1_000)
    const [a, b, c] = all
    await sim.settle(a!.group.leave())
    await sim.settle(b!.group.leave())
    await sim.settle(b!.group.join({ at: 7 }))
    await sim.settle(c!.group.update({ at: 8 }))
    await sim.settle(c!.group.update({ at: 9 }))
    const { revision } = await sim.settle(a!.worker.client.kv.getAll('x'))
    await sim.settle(a!.worker.client.kv.compact(revision))
    expect(observer.ids()).toEqual(['a', 'b', 'c'])
    sim.heal()
    await sim.until('the differences are reported', () => observer.events.length === 7, 60_000)
    expect(observer.events.slice(3).sort()).toEqual(['+b', '-a', '-b', 'c:1->9'])
    expect(observer.events.indexOf('-b')).toBeLessThan(observer.events.lastIndexOf('+b'))
    expect(synthetic).toEqual([true, true, true, true])
    expect(observer.ids()).toEqual(['b', 'c'])
  })

  test('an observer keeps its old list until it can read a new one, then gets the differences', async () => {
    const observer = group(undefined)
    await observer.listen()
    const all = ['a', 'b', 'c', 'd'].map((id) => group(id))
    for (const { group: g } of all) await sim.settle(g.join({ at: 1 }))
    await sim.until('the members are reported', () => observer.events.length === 4)
    const errors: unknown[] = []
    observer.group.on('error', (error) => errors.push((error as ConclaveError).code))
    const synthetic: boolean[] = []
    for (const name of ['join', 'leave', 'update'] as const)
      observer.group.on(name, (change) => synthetic.push(change.synthetic))
    sim.cut(observer.worker)
    await sim.run(1_000)
    const [a, b, c] = all
    const before = observer.group.revision
    await sim.settle(a!.group.leave())
    await sim.settle(b!.group.leave())
    await sim.settle(b!.group.join({ at: 7 }))
    await sim.settle(c!.group.update({ at: 9 }))
    const { revision } = await sim.settle(a!.worker.client.kv.getAll('x'))
    await sim.settle(a!.worker.client.kv.compact(revision))
    for (let i = 0; i < 3; i++) void observer.worker.injectFault('Range', 'refused')
    sim.heal()
    await sim.until('an error is reported', () => errors.length === 1, 60_000)
    expect(observer.ids()).toEqual(['a', 'b', 'c', 'd'])
    expect(observer.group.revision).toBe(before)
    expect(await sim.settle(observer.group.ready())).toBe(before)
    const asked = observer.group.members({ consistent: true })
    expect((await sim.failure(asked)).code).toBe(errors[0])
    await sim.until('the differences are reported', () => observer.events.length === 8, 60_000)
    // After a lost connection, the client also sends a read of its own, which may have been
    // rejected instead.
    expect(errors.length).toBeGreaterThanOrEqual(2)
    expect(new Set(errors)).toEqual(new Set(['no-space']))
    expect(observer.events.slice(4).sort()).toEqual(['+b', '-a', '-b', 'c:1->9'])
    expect(observer.events.indexOf('-b')).toBeLessThan(observer.events.lastIndexOf('+b'))
    expect(synthetic).toEqual([true, true, true, true])
    expect(observer.ids()).toEqual(['b', 'c', 'd'])
    await sim.settle(a!.group.join({ at: 2 }))
    await sim.until('the next change is reported', () => observer.events.length === 9)
    expect(synthetic.at(-1)).toBe(false)
  })

  test('if the first list cannot be read, a later one is complete and causes no events', async () => {
    const observer = group(undefined)
    const a = group('a')
    await sim.settle(a.group.join({ at: 1 }))
    void observer.worker.injectFault('Range', 'refused')
    expect((await sim.failure(observer.listen())).code).toBe('no-space')
    await sim.until('the list is ready', () => observer.group.revision > 0, 10_000)
    expect(observer.ids()).toEqual(['a'])
    expect(observer.events).toEqual([])
  })

  test('close() ends the attempts to read the list', async () => {
    const observer = group(undefined)
    void observer.worker.injectFault('Range', 'refused')
    expect((await sim.failure(observer.listen())).code).toBe('no-space')
    await sim.settle(observer.group.close())
    await sim.run(30_000)
    expect(observer.worker.calls.get('Range')).toBe(1)
  })

  test('a second process with the same id waits until the id is free', async () => {
    const first = group('a', {}, sim.worker('one'))
    const second = group('a', {}, sim.worker('two'))
    await sim.settle(first.group.join({ at: 1 }))
    const late = await sim.failure(second.group.join({ at: 2 }, { timeoutMs: 1_000 }))
    expect(late).toMatchObject({ code: 'deadline-exceeded', cause: { code: 'taken' } })
    sim.kill(first.worker)
    await sim.until('the second process has joined', () => second.group.joined, 20_000)
    const now = await sim.settle(second.group.members({ consistent: true }))
    expect(now.map(({ payload }) => payload)).toEqual([{ at: 2 }])
  })

  test('with takeOver, the newer process gets the id, and the older one becomes absent', async () => {
    const observer = group(undefined)
    await observer.listen()
    const first = group('a', { takeOver: true }, sim.worker('one'))
    const second = group('a', { takeOver: true }, sim.worker('two'))
    const absences: string[] = []
    first.group.on('absent', ({ reason }) => absences.push(reason))
    await sim.settle(first.group.join({ at: 1 }))
    const token = first.group.fencingToken!
    await sim.settle(second.group.join({ at: 2 }))
    await sim.run(30_000)
    expect(absences).toEqual(['taken'])
    expect(first.group.joined).toBe(false)
    expect(second.group.fencingToken).toBeGreaterThan(token)
    expect(observer.events).toEqual(['+a', 'a:1->2'])
  })

  test('several groups in one process can share a lease, and stay independent', async () => {
    const { client, calls } = sim.worker('w')
    const sessions = new SessionSource(client)
    const make = (name: string) =>
      new GroupMembership<Payload>(client, name, { memberId: 'm', sessions })
    const [outer, inner, other] = [make('g'), make('g/sub'), make('gg')]
    await sim.settle(Promise.all([outer, inner, other].map((g) => g.join({ at: 1 }))))
    expect(calls.get('LeaseGrant')).toBe(1)
    for (const one of [outer, inner, other]) {
      const now = await sim.settle(one.members({ consistent: true }))
      expect(now.map(({ id }) => id)).toEqual(['m'])
    }
    await sim.settle(inner.close())
    expect(await sim.keys()).toEqual(['g/m', 'gg/m'])
    expect(outer.joined).toBe(true)
    await sim.settle(Promise.all([outer.close(), other.close(), sessions.close()]))
    expect(await sim.keys()).toEqual([])
  })

  test('the conditions from guard() hold while this process is a member', async () => {
    const a = group('a')
    expect(() => a.group.guard()).toThrow('not held')
    await sim.settle(a.group.join({ at: 1 }))
    const guard = a.group.guard()
    const commit = () =>
      sim.settle(
        a.worker.client
          .txn()
          .if(...guard)
          .commit(),
      )
    expect((await commit()).succeeded).toBe(true)
    await sim.settle(a.group.leave())
    expect((await commit()).succeeded).toBe(false)
  })
})

describe('misuse of a group', () => {
  test('is rejected before anything is sent', async () => {
    const { client, calls } = sim.worker('w')
    expect(() => new GroupMembership(client, '')).toThrow('must not be empty')
    expect(() => new GroupMembership(client, 'a/')).toThrow("must not end in '/'")
    expect(() => new GroupMembership(client, 'a', { memberId: 'b/c' })).toThrow("'/'")
    expect(() => new GroupMembership(client, 'a', { memberId: '' })).toThrow('must not be empty')
    const observer = group(undefined)
    expect((await sim.failure(observer.group.join({ at: 1 }))).code).toBe('failed-precondition')
    expect(calls.size).toBe(0)
  })

  test('joining twice, updating before joining, and using it after close() are errors', async () => {
    const a = group('a')
    expect((await sim.failure(a.group.update({ at: 1 }))).code).toBe('failed-precondition')
    await sim.settle(a.group.join({ at: 1 }))
    expect((await sim.failure(a.group.join({ at: 1 }))).code).toBe('failed-precondition')
    await sim.settle(a.group.leave())
    await sim.settle(a.group.leave())
    await sim.settle(a.group.join({ at: 2 }))
    await sim.settle(a.group.close())
    expect(await sim.keys()).toEqual([])
    expect((await sim.failure(a.group.join({ at: 1 }))).code).toBe('closed')
    expect(() => a.group.members()).toThrow('closed')
    await sim.settle(a.group.close())
  })

  test('concurrent calls to leave() and join() result in a member with the new payload', async () => {
    const a = group('a')
    await sim.settle(a.group.join({ at: 1 }))
    const leaving = a.group.leave()
    const joining = a.group.join({ at: 2 })
    await sim.settle(Promise.all([leaving, joining]))
    const now = await sim.settle(a.group.members({ consistent: true }))
    expect(now.map(({ payload }) => payload)).toEqual([{ at: 2 }])
  })

  test('a member is listed even if its payload cannot be decoded', async () => {
    const observer = group(undefined)
    await sim.settle(observer.worker.client.kv.put('g/bad', 'no json'))
    await sim.settle(observer.group.ready())
    expect(observer.ids()).toEqual(['bad'])
    expect(() => observer.group.members()[0]!.payload).toThrow('g/bad')
  })
})
