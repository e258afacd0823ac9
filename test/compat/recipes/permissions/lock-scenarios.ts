/** Uses of sessions, locks, elections and barriers. Each lock is contended, so the user waits. */

import { expect } from '@jest/globals'
import {
  Barrier,
  DoubleBarrier,
  Election,
  ElectionObserver,
  Latch,
  LeaderSelector,
  MultiLock,
  Mutex,
  RWLock,
  Semaphore,
  Session,
  WorkerIds,
} from '../../../../recipes/index.js'
import { type Scenarios, waitThenUnblock } from './scenario.js'

/** See {@link Scenarios}. */
export const LOCK_SCENARIOS: Scenarios = {
  async 'session: create, resume and close a session'({ user }) {
    const first = await Session.create(user)
    first.orphan()
    await using resumed = await Session.resume(user, first.id)
    expect(resumed.alive).toBe(true)
  },
  async 'session: attach a key'({ user, root, name }) {
    const session = await Session.create(user)
    await user.kv.put(name, '', { lease: session.id })
    await user.lease.keepAliveOnce(session.id)
    await session.close()
    expect(await root.kv.get(name)).toBeNull()
  },
  async 'mutex: acquire and release'({ user, root, name }) {
    const other = await new Mutex(root, name).acquire()
    const session = await Session.create(user)
    const mutex = new Mutex(session, name)
    const lock = await waitThenUnblock(
      user,
      () => mutex.acquire(),
      () => other.release(),
    )
    expect(
      (
        await user
          .txn()
          .if(...lock.guard())
          .commit()
      ).succeeded,
    ).toBe(true)
    session.orphan()
    const restarted = new Mutex(await Session.resume(user, session.id), name)
    await (await restarted.resume())!.release()
    await (await restarted.tryAcquire())!.release()
  },
  async 'mutex: list the participants'({ user, root, name }) {
    await new Mutex(root, name).acquire()
    expect(await new Mutex(user, name).participants()).toHaveLength(1)
  },
  async 'multilock: acquire and release'({ user, root, name, secondName }) {
    const other = await new Mutex(root, secondName).acquire()
    const both = new MultiLock(user, [name, secondName])
    const locks = await waitThenUnblock(
      user,
      () => both.acquire(),
      () => other.release(),
    )
    expect(locks.fencingTokens.size).toBe(2)
    await locks.release()
  },
  async 'rwlock: acquire the write lock'({ user, root, name }) {
    const other = await new RWLock(root, name).read.acquire()
    const { write } = new RWLock(user, name)
    const writer = await waitThenUnblock(
      user,
      () => write.acquire(),
      () => other.release(),
    )
    await (await writer.downgrade()).release()
    expect(await write.tryAcquire()).toBeDefined()
  },
  async 'rwlock: acquire the read lock'({ user, root, name }) {
    const other = await new RWLock(root, name).write.acquire()
    const { read } = new RWLock(user, name)
    const reader = await waitThenUnblock(
      user,
      () => read.acquire(),
      () => other.release(),
    )
    await reader.release()
    expect(await read.tryAcquire()).toBeDefined()
  },
  async 'semaphore: acquire permits and set the limit'({ user, name }) {
    const semaphore = new Semaphore(user, name, { limit: 1 })
    await (await semaphore.acquire()).release()
    await semaphore.setLimit(2)
    expect(await semaphore.limit()).toBe(2)
  },
  async 'semaphore: acquire permits within the stored limit'({ user, root, name }) {
    const other = await new Semaphore(root, name, { limit: 1 }).acquire()
    const semaphore = new Semaphore(user, name, { limit: 1 })
    const permit = await waitThenUnblock(
      user,
      () => semaphore.acquire(),
      () => other.release(),
    )
    await permit.release()
    expect(await new Semaphore(user, name).tryAcquire()).toBeDefined()
  },
  async 'worker-id: acquire and release'({ user, root, name }) {
    const taken = new WorkerIds(root, name, { bits: 1 })
    await taken.acquire()
    const other = await taken.acquire()
    const ids = new WorkerIds(user, name, { bits: 1, quarantineMs: 1_000 })
    const worker = await waitThenUnblock(
      user,
      () => ids.acquire(),
      () => other.release(),
    )
    expect(worker.id).toBe(1)
    await worker.release()
  },
  async 'worker-id: list the holders'({ user, root, name }) {
    await new WorkerIds(root, name).acquire()
    expect(await new WorkerIds(user, name).participants()).toHaveLength(1)
  },
  async 'election: campaign'({ user, root, name }) {
    const other = await new Election(root, name).campaign('a')
    const election = new Election(user, name)
    const won = await waitThenUnblock(
      user,
      () => election.campaign('b'),
      () => other.release(),
    )
    await won.proclaim('c')
    expect((await election.leader())?.text()).toBe('c')
    await won.release()
  },
  async 'election: observe'({ user, root, name }) {
    const other = await new Election(root, name).campaign('a')
    for await (const leader of new ElectionObserver(user, name).observe()) {
      if (leader === null) break
      expect(leader.text()).toBe('a')
      await other.release()
    }
  },
  async 'leader-selector: campaign'({ user, name, fail }) {
    const selector = new LeaderSelector(user, name, { autoRequeue: false })
    selector.on('error', fail)
    await selector.run(async (term) => {
      await term.proclaim('a')
      expect((await selector.leader())?.text()).toBe('a')
    })
  },
  async 'leader-selector: look up the leader'({ user, root, name }) {
    await new Election(root, name).campaign('a')
    expect((await new LeaderSelector(user, name).leader())?.text()).toBe('a')
  },
  async 'barrier: hold and release'({ user, name }) {
    const barrier = new Barrier(user, name)
    expect([await barrier.hold(), await barrier.hold()]).toEqual([true, false])
    expect(await barrier.release()).toBe(true)
  },
  async 'barrier: wait'({ user, root, name }) {
    const [barrier, other] = [new Barrier(user, name), new Barrier(root, name)]
    await other.hold()
    await waitThenUnblock(
      user,
      () => barrier.wait(),
      () => other.release(),
    )
    expect(await barrier.isHeld()).toBe(false)
  },
  async 'double-barrier: enter and leave'({ user, root, name }) {
    const [barrier, other] = [new DoubleBarrier(user, name, 2), new DoubleBarrier(root, name, 2)]
    for (const _round of [1, 2]) {
      await waitThenUnblock(
        user,
        () => barrier.enter(),
        () => other.enter(),
      )
      await Promise.all([barrier.leave(), other.leave()])
    }
    expect(await barrier.participants()).toEqual([])
  },
  async 'double-barrier: list the participants'({ user, root, name }) {
    await new DoubleBarrier(root, name, 1).enter()
    expect(await new DoubleBarrier(user, name, 1).participants()).toHaveLength(1)
  },
  async 'latch: count down and reset'({ user, name }) {
    const latch = new Latch(user, name, 2)
    expect(await latch.countDown({ id: 'a' })).toBe(1)
    await latch.reset()
    expect(await latch.count()).toBe(2)
  },
  async 'latch: wait'({ user, root, name }) {
    const latch = new Latch(user, name, 1)
    await waitThenUnblock(
      user,
      () => latch.wait(),
      () => new Latch(root, name, 1).countDown({ id: 'a' }),
    )
    expect(await latch.count()).toBe(0)
  },
}
