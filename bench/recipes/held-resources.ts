/** Ten callers acquire and release locks, semaphores and worker ids without contention. */

import { MultiLock, RWLock, Semaphore, Session, WorkerIds } from '../../recipes/index.js'
import { runClosedLoop, type Scenario, type ScenarioContext } from './scenario.js'

const CALLERS = 10
const TTL_SECONDS = 60

interface Releasable {
  release(): Promise<void>
}

/**
 * Creates a scenario in which ten callers repeatedly acquire a resource and release it at once.
 *
 * @param make creates a caller's resource, and returns the function that acquires it.
 */
const createAcquireScenario =
  (
    make: (session: Session, context: ScenarioContext, caller: number) => () => Promise<Releasable>,
  ): Scenario =>
  async (context) => {
    const session = await Session.create(context.client(), { ttlSeconds: TTL_SECONDS })
    const callers = Array.from({ length: CALLERS }, (_, caller) => make(session, context, caller))
    const result = await runClosedLoop(context, CALLERS, async (caller) => {
      const resource = await callers[caller]!()
      await resource.release()
    })
    await session.close()
    return result
  }

/** All callers read under one lock. */
export const readers = createAcquireScenario((session, { scope }) => {
  const lock = new RWLock(session, `${scope}lock`)
  return () => lock.read.acquire()
})

/** Each caller writes under its own lock. */
export const writers = createAcquireScenario((session, { scope }, caller) => {
  const lock = new RWLock(session, `${scope}lock/${caller}`)
  return () => lock.write.acquire()
})

/** All callers take one permit of a semaphore with enough permits. */
export const permits = createAcquireScenario((session, { scope }) => {
  const semaphore = new Semaphore(session, `${scope}semaphore`, { limit: 2 * CALLERS })
  return () => semaphore.acquire()
})

/** Each caller acquires three locks at once. */
export const threeLocks = createAcquireScenario((session, { scope }, caller) => {
  const names = ['a', 'b', 'c'].map((name) => `${scope}${caller}/${name}`)
  const locks = new MultiLock(session, names)
  return () => locks.acquire()
})

/** All callers take ids from one range. */
export const workerIds = createAcquireScenario((session, { scope }) => {
  const ids = new WorkerIds(session, `${scope}ids`)
  return () => ids.acquire()
})
