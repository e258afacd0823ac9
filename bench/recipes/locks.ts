/** Uncontended locks, a contended lock, and elections. */

import type { Client } from '../../client/index.js'
import { Election, type Leadership, Mutex, Session } from '../../recipes/index.js'
import { Tally } from '../closed-loop.js'
import {
  createScenarioResult,
  runClosedLoop,
  type Scenario,
  type ScenarioContext,
} from './scenario.js'

const TTL_SECONDS = 60
const CALLERS = 10
const ROUNDS_MAX = 200

/** Ten callers, each of which acquires and releases its own lock. */
export const uncontendedLock: Scenario = async (context) => {
  const session = await Session.create(context.client(), { ttlSeconds: TTL_SECONDS })
  const mutexes = Array.from(
    { length: CALLERS },
    (_, caller) => new Mutex(session, `${context.scope}lock/${caller}`),
  )
  const result = await runClosedLoop(context, CALLERS, async (caller) => {
    const lock = await mutexes[caller]!.acquire()
    await lock.release()
  })
  await session.close()
  return result
}

/**
 * Many sessions compete for one lock; measures the time from each release to the next acquisition.
 */
export const contendedLock =
  (contenders: number): Scenario =>
  async (context) => {
    const clients = Array.from({ length: contenders }, () => context.client())
    const sessions = await Promise.all(
      clients.map((client) => Session.create(client, { ttlSeconds: TTL_SECONDS })),
    )
    const tally = new Tally()
    let releasedAtMs: number | undefined
    let isOver = false
    const contend = async (session: Session) => {
      const mutex = new Mutex(session, `${context.scope}one`)
      while (!isOver) {
        const lock = await mutex.acquire()
        if (releasedAtMs !== undefined) tally.record(performance.now() - releasedAtMs)
        releasedAtMs = performance.now()
        await lock.release()
      }
    }
    const events = () => clients.reduce((sum, client) => sum + watchEvents(client), 0)
    const before = events()
    const startedMs = performance.now()
    const working = sessions.map(contend)
    await new Promise((resolve) => setTimeout(resolve, context.seconds * 1000))
    isOver = true
    await Promise.all(working)
    tally.seconds = (performance.now() - startedMs) / 1000
    const handOvers = tally.latenciesMs.length
    await Promise.all(sessions.map((session) => session.close()))
    return createScenarioResult(tally, { 'events per hand-over': (events() - before) / handOvers })
  }

/**
 * Closes the session of the leader; measures the time until the next of three candidates leads.
 */
export const failOver: Scenario = async (context) => {
  const tally = new Tally()
  const startedMs = performance.now()
  let [leader, ...waiting] = await Promise.all([0, 1, 2].map(() => startCandidate(context)))
  let led = await leader!.leads
  const isOn = () => performance.now() - startedMs < context.seconds * 1000
  for (let round = 0; round < ROUNDS_MAX && isOn(); round++) {
    const closedMs = performance.now()
    const closing = leader!.session.close()
    const next = await Promise.race(waiting.map(async (one) => ({ one, by: await one.leads })))
    tally.record(performance.now() - closedMs)
    await closing
    led = next.by
    leader = next.one
    waiting = [...waiting.filter((one) => one !== leader), await startCandidate(context)]
  }
  tally.seconds = (performance.now() - startedMs) / 1000
  await led.resign()
  return createScenarioResult(tally)
}

interface Candidate {
  readonly session: Session
  readonly leads: Promise<Leadership>
}

/** Starts a candidate and waits until its campaign is registered. */
async function startCandidate(context: ScenarioContext): Promise<Candidate> {
  const session = await Session.create(context.client(), { ttlSeconds: TTL_SECONDS })
  const election = new Election(session, `${context.scope}election`)
  const leads = election.campaign('me')
  leads.catch(() => {})
  while (!(await election.participants()).some(({ leaseId }) => leaseId === session.id));
  return { session, leads }
}

function watchEvents(client: Client): number {
  return client.metrics().watch.events
}
