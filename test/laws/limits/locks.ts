/** The limits of sessions, coordinators, locks, permits, `once`, leaders, ids and barriers. */

import { waitForAbort } from '../../../recipes/core/retry/abort.js'
import {
  DoubleBarrier,
  GroupMembership,
  Latch,
  LeaderSelector,
  Mutex,
  RunCoordinator,
  Semaphore,
  Sequence,
  Session,
  WorkerIds,
} from '../../../recipes/index.js'
import type { Worker } from '../../support/simulated-cluster/recipe-simulation.js'
import type { Scene } from '../scene.js'
import {
  count,
  countSuccesses,
  DEMAND,
  hang,
  holds,
  lasts,
  listPauses,
  ms,
  type Probes,
  runsFor,
  seconds,
  startApp,
  startWorker,
} from './probe.js'

const hasKeys = (s: Scene) => async () =>
  (await s.other.client.kv.getAll({ all: true })).kvs.some(({ keyString }) =>
    keyString.includes(s.name),
  )

/** Returns for how long the keys of a process outlast a fault. */
async function outlasts(s: Scene, fault: () => unknown): Promise<number> {
  await s.until(hasKeys(s))
  fault()
  return holds(s, hasKeys(s))
}

async function lockInSession(s: Scene, options: object): Promise<[Worker, Session]> {
  const worker = startWorker(s)
  const session = await Session.create(worker.client, options)
  await new Mutex(session, s.name).acquire()
  return [worker, session]
}

/** Returns the permits that a semaphore grants, after `earlier` of them. */
async function countPermits(open: (limit: number) => Semaphore, limit: number, earlier: number) {
  const before = await countSuccesses(() => open(earlier).tryAcquire(), Math.min(earlier, DEMAND))
  return before + (await countSuccesses(() => open(limit).tryAcquire()))
}

const listLeaderPauses = (s: Scene, options: object, length: number) =>
  listPauses(s, length, (fail) => void s.app.lead(s.name, fail, options))

export const LOCK_PROBES: Probes = {
  'SessionOptions.ttlSeconds': seconds(async (s, ttlSeconds) => {
    const [worker] = await lockInSession(s, { ttlSeconds })
    return outlasts(s, () => s.bed.sim.kill(worker))
  }),
  'SessionOptions.blockedMsMax': ms(async (s, blockedMsMax) => {
    const [worker] = await lockInSession(s, { blockedMsMax })
    return outlasts(s, () => worker.clock.block())
  }),
  'SessionOptions.marginMs': ms(
    async (s, marginMs) => {
      const [worker, session] = await lockInSession(s, { marginMs, ttlSeconds: 20 })
      s.bed.sim.cut(worker)
      await waitForAbort(session.signal)
      return holds(s, hasKeys(s))
    },
    { max: 10_000 },
  ),
  'ReleaseOptions.releaseDelayMs': ms(
    async (s, releaseDelayMs) => {
      const [worker] = await lockInSession(s, {
        releaseOn: 'disconnect',
        releaseDelayMs,
        ttlSeconds: 100,
      })
      await s.bed.sleep(1_000)
      return outlasts(s, () => s.bed.sim.kill(worker))
    },
    { max: 60_000 },
  ),
  'SessionSourceOptions.ttlSeconds': seconds(async (s, ttlSeconds) => {
    const worker = startWorker(s)
    await new GroupMembership(worker.client, s.name, {
      ttlSeconds,
      releaseOn: 'expiry',
      memberId: 'a',
    }).join('a')
    return outlasts(s, () => s.bed.sim.kill(worker))
  }),
  'CoordinatorOptions.ttlSeconds': seconds(async (s, ttlSeconds) => {
    const { app, worker } = startApp(s, { ttlSeconds })
    await app.lock(s.name)
    return outlasts(s, () => s.bed.sim.kill(worker))
  }),
  'CoordinatorOptions.blockedMsMax': ms(async (s, blockedMsMax) => {
    const { app, worker } = startApp(s, { blockedMsMax })
    await app.lock(s.name)
    return outlasts(s, () => worker.clock.block())
  }),
  'CoordinatorOptions.outageMsMax': ms(
    async (s, outageMsMax) => {
      const { app, worker } = startApp(s, { outageMsMax })
      return runsFor(
        s,
        (run) => app.once(s.name, ({ signal }) => run(signal)),
        () => s.bed.sim.cut(worker),
      )
    },
    { max: 3_600_000 },
  ),
  'CoordinatorOptions.outageMsMax (publish)': ms(
    async (s, outageMsMax) => {
      const { app, worker } = startApp(s, { outageMsMax })
      s.bed.sim.cut(worker)
      return lasts(s, app.topic(s.name).publish(1))
    },
    { max: 3_600_000 },
  ),
  // Closing keeps up to half of its time for its last steps.
  'CoordinatorOptions.closeTimeoutMs': ms(
    async (s, closeTimeoutMs) => {
      const { app } = startApp(s, { closeTimeoutMs })
      return runsFor(
        s,
        (run) => app.lock(s.name, ({ signal }) => run(signal)),
        () => app.close(),
      )
    },
    { share: 0.5 },
  ),
  'Coordinator.close.timeoutMs': ms(
    (s, timeoutMs) =>
      runsFor(
        s,
        (run) => s.app.lock(s.name, ({ signal }) => run(signal)),
        () => s.app.close({ timeoutMs }),
      ),
    { share: 0.5 },
  ),
  'LockOptions.waitMs': ms(async (s, waitMs) => {
    await s.app.lock(s.name)
    return lasts(s, s.app.lock(s.name, { waitMs }))
  }),
  'HoldOptions.ttlSeconds': seconds(async (s, ttlSeconds) => {
    const { id } = await s.app.hold(s.name, { ttlSeconds })
    return holds(s, async () => (await s.other.app.findHold(s.name, id)) !== undefined)
  }),
  'WaitLimitOptions.waitMs': ms(async (s, waitMs) => {
    const open = ({ keyspace }: Pick<Scene, 'keyspace'>) => new Mutex(keyspace, s.name)
    await open(s).acquire()
    return lasts(s, open(s).acquire({ waitMs }))
  }),
  'HandlerTimeoutOptions.handlerTimeoutMs': ms((s, handlerTimeoutMs) =>
    runsFor(s, (run) => s.app.lock(s.name, ({ signal }) => run(signal), { handlerTimeoutMs })),
  ),
  'OnceOptions.waitMs': ms(async (s, waitMs) => {
    await new Promise((started) => s.app.once(s.name, () => new Promise(started)).catch(started))
    return lasts(s, s.app.once(s.name, hang, { waitMs }))
  }),
  'OnceOptions.keepMs': ms(async (s, keepMs) => {
    await s.app.once(s.name, () => true, { keepMs })
    return holds(s, () => s.app.once(s.name, () => false, { keepMs }))
  }),
  'SemaphoreOptions.limit': count(
    (s, limit, earlier) =>
      countPermits((one) => s.app.semaphore(s.name, { limit: one }), limit, earlier),
    { max: 10_000 },
  ),
  'Semaphore.setLimit(limit)': count(
    async (s, limit, earlier) => {
      const semaphore = new Semaphore(s.keyspace, s.name, { limit: earlier })
      const before = await countSuccesses(() => semaphore.tryAcquire())
      await semaphore.setLimit(limit)
      return before + (await countSuccesses(() => semaphore.tryAcquire()))
    },
    { max: 10_000 },
  ),
  'PermitOptions.permits': count(
    async (s, permits) => {
      const semaphore = new Semaphore(s.keyspace, s.name, { limit: 10_000 })
      await semaphore.acquire({ permits })
      return (await semaphore.participants())[0]!.permits
    },
    { max: 10_000, demand: 10_000 },
  ),
  'LeaderSelectorOptions.stopTimeoutMs': ms(async (s, stopTimeoutMs) => {
    const selector = new LeaderSelector(s.keyspace, s.name, { stopTimeoutMs })
    await new Promise((lead) => selector.start(({ signal }) => new Promise(() => lead(signal))))
    return outlasts(s, () => selector.close().catch(() => {}))
  }),
  'LeaderSelectorOptions.backoffMinMs': ms(
    async (s, backoffMinMs) => (await listLeaderPauses(s, { backoffMinMs }, 1))[0]!,
    { share: 0.5 },
  ),
  'LeaderSelectorOptions.backoffMaxMs': ms(
    async (s, backoffMaxMs) => Math.max(...(await listLeaderPauses(s, { backoffMaxMs }, 12))),
    { share: 0.5 },
  ),
  'WorkerIdOptions.max': count(
    async (s, max) => (await countSuccesses(() => claimId(s, { max }), DEMAND + 1)) - 1,
  ),
  'WorkerIdOptions.bits': count(
    async (s, bits) => Math.log2(await countSuccesses(() => claimId(s, { bits }), 32)),
    { max: 20, demand: 5 },
  ),
  'WorkerIdOptions.quarantineMs': ms(async (s, quarantineMs) => {
    await (await claimId(s, { max: 0, quarantineMs })).release()
    return holds(s, () =>
      claimId(s, { max: 0, quarantineMs }).then(
        () => false,
        () => true,
      ),
    )
  }),
  'SequenceOptions.blockSize': count(
    async (s, blockSize) => {
      const next = () => new Sequence(s.keyspace, s.name, { blockSize }).next()
      return -(await next()) + (await next())
    },
    { max: 1e9, demand: 1e9 },
  ),
  'Sequence.next(count)': count(
    async (s, length) => {
      const sequence = new Sequence(s.keyspace, s.name)
      return -(await sequence.next(length)) + (await sequence.next())
    },
    { max: 1e9, demand: 1e9 },
  ),
  'Latch(count)': count(async (s, length) => {
    const latch = new Latch(s.keyspace, s.name, length)
    return 1 + (await countSuccesses(async (i) => (await latch.countDown({ id: `${i}` })) > 0))
  }),
  'DoubleBarrier(count)': count(async (s, length) => {
    let isOpen = false
    const enter = () =>
      new DoubleBarrier(s.keyspace, s.name, length).enter().then(
        () => (isOpen = true),
        () => {},
      )
    return (
      1 +
      (await countSuccesses(() => Promise.race([enter(), s.bed.sleep(100)]).then(() => !isOpen)))
    )
  }),
  'RunCoordinatorOptions.timeoutMs': ms((s, timeoutMs) => {
    s.bed.sim.cut(s.worker)
    return lasts(
      s,
      Promise.resolve(new RunCoordinator(s.keyspace, { timeoutMs }).shouldRun(s.name, 1_000)),
    )
  }),
  'RunCoordinator.shouldRun(ttlMs)': ms(
    async (s, ttlMs) => {
      const shouldRun = () => new RunCoordinator(s.keyspace).shouldRun(s.name, ttlMs)
      await shouldRun()
      return holds(s, async () => !(await shouldRun()))
    },
    { max: 30 * 86_400_000 },
  ),
}

function claimId(s: Scene, options: object) {
  return new WorkerIds(s.keyspace, s.name, options).acquire({ waitMs: 0 })
}
