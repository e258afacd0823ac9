/** A process resumes the session of one that died while it waited, released or closed. */

import { afterEach, beforeEach, describe, expect, test } from '@jest/globals'
import {
  type SessionHolder,
  SessionSimulation,
} from '../../test/support/simulated-cluster/session-simulation.js'
import { Election, MultiLock, Mutex, RWLock, Semaphore, Session } from '../index.js'

interface Handle {
  readonly fencingToken: number
  readonly signal: AbortSignal
  release(): Promise<void>
}
type Open = (session: Session) => {
  acquire(): Promise<Handle>
  resume(): Promise<Handle | undefined>
}

const mutex: Open = (session) => new Mutex(session, 'x')
const semaphore: Open = (session) => new Semaphore(session, 'x', { limit: 1 })
const reader = (session: Session) => new RWLock(session, 'x').read
const writer = (session: Session) => new RWLock(session, 'x').write
const election: Open = (session) => {
  const one = new Election(session, 'x')
  return { acquire: () => one.campaign('value'), resume: () => one.resume() }
}

let sim: SessionSimulation
let first: SessionHolder
let other: Session

beforeEach(async () => {
  sim = await SessionSimulation.start()
  first = await sim.createHolder('first')
  other = (await sim.createHolder('other')).session
})
afterEach(() => sim.stop())

/** Makes a call whose next request stays in the network. Returns a function that delivers it. */
async function delay({ worker }: SessionHolder, call: () => Promise<unknown>, method = 'Txn') {
  const sent = worker.injectFault(method, 'held')
  call().catch(() => {})
  const deliver = await sim.settle(sent)
  return () => sim.settle(deliver())
}

describe.each<[string, Open, Open]>([
  ['a mutex', mutex, mutex],
  ['an election', election, election],
  ['a semaphore', semaphore, semaphore],
  ['a read lock', reader, writer],
  ['a write lock', writer, reader],
])('%s', (_, open, openRival) => {
  test.each(['before', 'after'])('drops a waiter whose key arrives %s resume()', async (when) => {
    const held = await sim.settle(openRival(other).acquire())
    const deliver = await delay(first, () => open(first.session).acquire())
    if (when === 'before') await deliver()
    const { session } = await sim.resumeHolder(first)
    expect(await sim.settle(open(session).resume())).toBeUndefined()
    if (when === 'after') await deliver()
    await sim.settle(held.release())
    expect(await sim.isPending(openRival(other).acquire())).toBe(false)
  })

  test.each([1, 2])('stays held after the late releases of %i processes', async (count) => {
    let holder = first
    let held = await sim.settle(open(first.session).acquire())
    const { fencingToken } = held
    const late = []
    for (let i = 0; i < count; i++) {
      late.push(await delay(holder, () => held.release()))
      holder = await sim.resumeHolder(holder)
      held = (await sim.settle(open(holder.session).resume()))!
    }
    const rival = openRival(other).acquire()
    for (const deliver of late) await deliver()
    expect(await sim.isPending(rival, 2_000)).toBe(true)
    expect([held.fencingToken, held.signal.aborted]).toEqual([fencingToken, false])
    await sim.settle(held.release())
    expect(await sim.isPending(rival)).toBe(false)
  })
})

test('a session whose revocation is on its way cannot be resumed', async () => {
  await sim.settle(mutex(first.session).acquire())
  const deliver = await delay(first, () => first.session.close(), 'LeaseRevoke')
  const resuming = Session.resume(other.client, first.session.id)
  expect(await sim.failure(resuming)).toMatchObject({ code: 'lost', reason: 'closed' })
  await deliver()
  await sim.settle(first.session.close())
  expect(await sim.settle(other.client.lease.list())).toEqual([other.id])
})

test('a part of a multi-lock is resumed as a mutex, and survives a late release', async () => {
  const locks = await sim.settle(new MultiLock(first.session, ['x']).acquire())
  const deliver = await delay(first, () => locks.release())
  await sim.settle(mutex((await sim.resumeHolder(first)).session).resume())
  await deliver()
  expect(await sim.settle(new Mutex(other, 'x').tryAcquire())).toBeUndefined()
})

test('one call to resume() drops the waiters of both sides of a read-write lock', async () => {
  await sim.settle(reader(first.session).acquire())
  await sim.isPending(writer(first.session).acquire())
  await sim.settle(reader((await sim.resumeHolder(first)).session).resume())
  expect(await sim.settle(reader(other).tryAcquire())).toBeDefined()
})

describe('a resumed write lock', () => {
  test('ignores a late downgrade, is listed once, and can be downgraded', async () => {
    const before = await sim.settle(writer(first.session).acquire())
    const deliver = await delay(first, () => before.downgrade())
    const held = await sim.settle(writer((await sim.resumeHolder(first)).session).resume())
    await deliver()
    expect(await sim.settle(new RWLock(other, 'x').participants())).toHaveLength(1)
    const reading = reader(other).acquire()
    expect(await sim.isPending(reading)).toBe(true)
    await sim.settle(held!.downgrade())
    expect(await sim.isPending(reading)).toBe(false)
  })

  test.each(['runs', 'restarts'])(
    'is freed if its key is deleted while the holder %s',
    async (state) => {
      const { key } = await sim.settle(writer(first.session).acquire())
      const second = await sim.resumeHolder(first)
      await sim.settle(writer(second.session).resume())
      const third = state === 'restarts' ? await sim.resumeHolder(second) : undefined
      await sim.settle(other.client.kv.delete(key))
      if (third) expect(await sim.settle(writer(third.session).resume())).toBeUndefined()
      // Like any holder, it watches its key after a second.
      await sim.run(1_500)
      expect(await sim.keys()).toEqual([])
    },
  )
})
