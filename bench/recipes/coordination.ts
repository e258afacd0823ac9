/** Scenarios for barriers, groups, persistent nodes, leader selectors and cron jobs. */

import {
  Barrier,
  Cron,
  DoubleBarrier,
  GroupMembership,
  Latch,
  LeaderSelector,
  PersistentNode,
  Session,
} from '../../recipes/index.js'
import { Tally } from '../closed-loop.js'
import { createScenarioResult, runClosedLoop, type Scenario } from './scenario.js'

const PARTIES = 10
const TTL_SECONDS = 60
/** Number of jobs that are due each second. */
const JOBS = 20

/** Ten participants enter and leave a double barrier. Each round is an operation. */
export const rounds: Scenario = async (context) => {
  const sessions = await Promise.all(
    Array.from({ length: PARTIES }, () =>
      Session.create(context.client(), { ttlSeconds: TTL_SECONDS }),
    ),
  )
  const parties = sessions.map(
    (session) => new DoubleBarrier(session, `${context.scope}barrier`, PARTIES),
  )
  const result = await runClosedLoop(context, 1, async () => {
    await Promise.all(parties.map((party) => party.enter()))
    await Promise.all(parties.map((party) => party.leave()))
  })
  await Promise.all(sessions.map((session) => session.close()))
  return result
}

/** Ten clients wait at a barrier until it opens. Each opening is an operation. */
export const barrier: Scenario = async (context) => {
  const holder = new Barrier(context.client(), `${context.scope}barrier`)
  const waiters = Array.from(
    { length: PARTIES },
    () => new Barrier(context.client(), `${context.scope}barrier`),
  )
  return runClosedLoop(context, 1, async () => {
    await holder.hold()
    const waiting = waiters.map((waiter) => waiter.wait())
    await holder.release()
    await Promise.all(waiting)
  })
}

/** Ten clients count down a latch that another client waits for. Each countdown is an operation. */
export const latch: Scenario = async (context) => {
  const shared = new Latch(context.client(), `${context.scope}latch`, PARTIES)
  return runClosedLoop(context, 1, async () => {
    const waiting = shared.wait()
    await Promise.all(
      Array.from({ length: PARTIES }, (_, i) => shared.countDown({ id: `party-${i}` })),
    )
    await waiting
    await shared.reset()
  })
}

/** A member joins a group; measures the time until another client is notified. */
export const groupJoins: Scenario = async (context) => {
  const member = new GroupMembership<string>(context.client(), `${context.scope}group`, {
    memberId: 'one',
  })
  const onlooker = new GroupMembership<string>(context.client(), `${context.scope}group`)
  await onlooker.ready()
  const result = await runClosedLoop(context, 1, async () => {
    const received = new Promise<void>((resolve) => {
      const onJoin = () => {
        onlooker.off('join', onJoin)
        resolve()
      }
      onlooker.on('join', onJoin)
    })
    await member.join('here')
    await received
    await member.leave()
  })
  await member.close()
  await onlooker.close()
  return result
}

/** The key of a persistent node is deleted; measures the time until the node re-creates it. */
export const restoredKeys: Scenario = async (context) => {
  const client = context.client()
  const key = `${context.scope}node`
  const node = new PersistentNode(context.client(), key, 'here')
  await node.start()
  const result = await runClosedLoop(context, 1, async () => {
    const watcher = client.watch(key, { filters: ['no-delete'] })
    await watcher.created
    await client.kv.delete(key)
    for await (const _put of watcher) break
  })
  await node.close()
  return result
}

/** Three candidates take turns as the leader. Each term is an operation. */
export const terms: Scenario = async (context) => {
  const tally = new Tally()
  const startedMs = performance.now()
  let sinceMs = startedMs
  const work = async () => {
    tally.record(performance.now() - sinceMs)
    sinceMs = performance.now()
  }
  const selectors = Array.from(
    { length: 3 },
    () => new LeaderSelector(context.client(), `${context.scope}job`, { autoRequeue: true }),
  )
  for (const selector of selectors) selector.start(work)
  await new Promise((resolve) => setTimeout(resolve, context.seconds * 1000))
  tally.seconds = (performance.now() - startedMs) / 1000
  await Promise.all(selectors.map((selector) => selector.close()))
  return createScenarioResult(tally)
}

/** Two nodes run twenty jobs per second; measures how late the runs start. */
export const jobs: Scenario = async (context) => {
  const tally = new Tally()
  const nodes = ['a', 'b'].map((node) => new Cron(context.client(), 'bench', { node }))
  for (const node of nodes)
    for (let i = 0; i < JOBS; i++)
      node.handle(`job-${i}`, ({ scheduledMs }) => tally.record(Date.now() - scheduledMs))
  await Promise.all(
    Array.from({ length: JOBS }, (_, i) =>
      nodes[0]!.put({ name: `job-${i}`, schedule: '* * * * * *' }),
    ),
  )
  const startedMs = performance.now()
  await Promise.all(nodes.map((node) => node.start()))
  await new Promise((resolve) => setTimeout(resolve, context.seconds * 1000))
  tally.seconds = (performance.now() - startedMs) / 1000
  await Promise.all(nodes.map((node) => node.close()))
  return createScenarioResult(tally)
}
