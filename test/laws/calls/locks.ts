/** Mutexes, multi-locks, read-write locks and semaphores, and their handles. */

import { lock, MultiLock, Mutex, RWLock, Semaphore, type Session } from '../../../recipes/index.js'
import { nothing, rows } from '../row.js'
import type { Scene, Side } from '../scene.js'
import { inherit } from './session.js'

interface Handle {
  guard(): unknown
  release(): Promise<void>
}

interface Lockable {
  acquire(options?: object): Promise<Handle>
  tryAcquire(options?: object): Promise<Handle | undefined>
  using(work: () => unknown, options?: object): Promise<unknown>
}

type Open<T> = (s: Side, name: string) => T

/** Releases a handle in the background, so that the next call gets its turn. */
export async function passOn<T extends Handle>(acquired: Promise<T>): Promise<T> {
  const handle = await acquired
  handle.release().catch(nothing)
  return handle
}

/** Returns the rows of what `acquire` returns. */
export const createHandleRows = (
  owner: string,
  limit: string,
  acquire: (s: Scene, id: string) => Promise<Handle>,
) => {
  const hold = (s: Scene) => s.each((id) => acquire(s, id))
  return [
    ...rows(owner, 'local', hold, { guard: (held, c) => held[c.i]!.guard() }),
    ...rows(owner, `writes ${limit}`.trim(), hold, { release: (held, c) => held[c.i]!.release() }),
  ]
}

const createLockRows = (owner: string, handle: string, open: Open<Lockable>) => [
  ...rows(owner, 'writes waitMs', (s) => open(s, s.name), {
    acquire: (one, c) => passOn(one.acquire(c.options)),
  }),
  ...rows(owner, 'writes timeoutMs', nothing, {
    tryAcquire: (_, c) => open(c, c.id).tryAcquire(c.options),
  }),
  ...rows(owner, 'writes waitMs work', (s) => open(s, s.name), {
    using: (one, c) => one.using(c.callback, c.options),
  }),
  ...createHandleRows(handle, '3s', (s, id) => open(s, id).acquire()),
]

const createResumeRows = (
  owner: string,
  open: (session: Session, id: string) => Lockable & { resume(options: object): unknown },
) =>
  rows(
    owner,
    'writes timeoutMs',
    inherit(open, (one) => one.acquire()),
    {
      resume: (inherited, c) => inherited[c.i]!.resume(c.options),
    },
  )

/** Lets the other process hold the lock, and returns the object of the process under test. */
const heldByOther =
  <T>(open: Open<T>, take: (one: T) => unknown) =>
  async (s: Scene) => {
    await take(open(s.other, s.name))
    return open(s, s.name)
  }
const acquire = (one: Lockable) => one.acquire()

const mutex: Open<Mutex> = (s, name) => new Mutex(s.keyspace, name)
const multiLock: Open<MultiLock> = (s, name) => new MultiLock(s.keyspace, [`${name}a`, `${name}b`])
const rwLock: Open<RWLock> = (s, name) =>
  s.isStandalone ? new RWLock(s.keyspace, name) : s.app.rwLock(name)
const semaphore: Open<Semaphore> = (s, name) => {
  const options = { limit: s.choose().pick([1, 3, 100]) }
  return s.isStandalone ? new Semaphore(s.keyspace, name, options) : s.app.semaphore(name, options)
}

export const LOCK_ROWS = [
  ...rows('', 'writes waitMs', nothing, {
    lock: (_, c) => passOn(lock(c.keyspace, c.name, c.options)),
  }),
  ...createLockRows('Mutex', 'Lock', mutex),
  ...createResumeRows('Mutex', (session, id) => new Mutex(session, id)),
  ...rows('Mutex', 'reads timeoutMs', heldByOther(mutex, acquire), {
    participants: (one, c) => one.participants(c.options),
  }),

  ...createLockRows('MultiLock', 'MultiLockHeld', multiLock),
  ...rows('MultiLock', 'reads timeoutMs', heldByOther(multiLock, acquire), {
    participants: (one, c) => one.participants(c.options),
  }),

  ...createLockRows('ReadSide', 'ReadLock', (s, name) => rwLock(s, name).read),
  ...createResumeRows('ReadSide', (session, id) => new RWLock(session, id).read),
  ...createLockRows('WriteSide', 'WriteLock', (s, name) => rwLock(s, name).write),
  ...createResumeRows('WriteSide', (session, id) => new RWLock(session, id).write),
  ...rows('WriteLock', 'writes', (s) => s.each((id) => rwLock(s, id).write.acquire()), {
    downgrade: (held, c) => held[c.i]!.downgrade(),
  }),
  ...rows(
    'RWLock',
    'reads timeoutMs',
    heldByOther(rwLock, ({ read }) => read.acquire()),
    {
      participants: (one, c) => one.participants(c.options),
    },
  ),

  ...createLockRows('Semaphore', 'Permit', semaphore),
  ...createResumeRows('Semaphore', (session, id) => new Semaphore(session, id, { limit: 2 })),
  ...rows('Semaphore', 'reads timeoutMs', heldByOther(semaphore, acquire), {
    participants: (one, c) => one.participants(c.options),
    limit: (one, c) => one.limit(c.options),
  }),
  ...rows('Semaphore', 'writes timeoutMs', heldByOther(semaphore, acquire), {
    setLimit: (one, c) => one.setLimit(200 + c.i, c.options),
  }),
]
