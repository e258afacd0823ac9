/** Background work reports outages as events or, if nothing listens, in the client's log. */

import { afterEach, beforeEach, describe, expect, test } from '@jest/globals'
import { ConclaveError, type Log } from '../../client/index.js'
import { RpcError, Status } from '../../client/wire/status.js'
import type { Worker } from '../../test/support/simulated-cluster/recipe-simulation.js'
import { SessionSimulation } from '../../test/support/simulated-cluster/session-simulation.js'
import {
  Barrier,
  Config,
  GroupMembership,
  LeaderSelector,
  lock,
  PersistentNode,
  Queue,
  Registry,
  type Service,
  Topic,
} from '../index.js'
import { FailureReporter } from './failure-reporter.js'

let sim: SessionSimulation
/** A view without listeners would close when it is garbage collected. */
let view: Service | undefined

beforeEach(async () => {
  sim = await SessionSimulation.start()
})
afterEach(() => {
  view?.close()
  return sim.stop()
})

/** Background work that may emit events. */
type StartedWork = {
  on?(name: 'error' | 'reconnected', listener: (event: unknown) => void): unknown
}

const WORK: Readonly<Record<string, (worker: Worker) => StartedWork>> = {
  LeaderSelector: ({ client }) => {
    const selector = new LeaderSelector(client, 'a')
    selector.start(
      ({ signal }) => new Promise((resolve) => signal.addEventListener('abort', resolve)),
    )
    return selector
  },
  PersistentNode: ({ client }) => {
    const node = new PersistentNode(client, 'a', 1)
    node.start().catch(() => {})
    return node
  },
  'GroupMembership.join': ({ client }) => {
    const group = new GroupMembership(client, 'a', { memberId: 'x' })
    group.join(1).catch(() => {})
    return group
  },
  'GroupMembership.ready': ({ client }) => {
    const group = new GroupMembership(client, 'a')
    group.ready().catch(() => {})
    return group
  },
  'Queue.consume': ({ client }) => new Queue(client, 'a').consume(() => {}),
  'Registry.register': ({ client }) => {
    const registry = new Registry(client, 'a')
    registry.register({ name: 's', address: '127.0.0.1', port: 80 }).catch(() => {})
    return {}
  },
  'Registry.service': ({ client }) => {
    view = new Registry(client, 'a').service('s')
    return {}
  },
  Config: ({ client }) => {
    new Config(client, 'a', { default: 1 })
    return {}
  },
  'Topic.subscribe': ({ client }) => {
    const messages = new Topic(client, 'a').subscribe()
    messages.next().catch(() => {})
    return {}
  },
  'Barrier.wait': ({ client }) => {
    new Barrier(client, 'a').wait().catch(() => {})
    return {}
  },
  lock: ({ client }) => {
    lock(client, 'a').catch(() => {})
    return {}
  },
}

function createLog() {
  const lines: string[] = []
  const warn = (message: string) => void lines.push(message)
  const log: Log = { debug() {}, info() {}, warn, error: warn, child: () => log }
  return { log, lines }
}

const OUTAGE = [
  expect.stringMatching(/^The connection to the cluster failed: .+/),
  expect.stringMatching(/^The connection to the cluster recovered after \d+ s/),
]

describe('without a listener, an outage and its end are logged once each', () => {
  test.each(Object.entries(WORK))('%s, started during the outage', async (_name, start) => {
    const { log, lines } = createLog()
    const worker = sim.worker('a', log)
    sim.cut(worker)
    start(worker)
    await sim.run(30_000)
    expect(lines).toEqual([OUTAGE[0]])
    sim.heal()
    await sim.until('the recovery is logged', () => lines.length > 1)
    await sim.run(60_000)
    expect(lines).toEqual(OUTAGE)
  })

  test.each(Object.entries(WORK))('%s, started before the outage', async (name, start) => {
    const { log, lines } = createLog()
    const worker = sim.worker('a', log)
    start(worker)
    await sim.run(10_000)
    sim.cut(worker)
    await sim.run(45_000)
    sim.heal()
    await sim.run(60_000)
    if (name === 'lock' || name === 'LeaderSelector')
      expect(lines.shift()).toMatch(/^This process lost .*'a'. The cluster did not respond/)
    // These calls have finished before the outage.
    expect(lines).toEqual(name === 'lock' || name === 'Barrier.wait' ? [] : OUTAGE)
  })

  test('all recipes together, on one client', async () => {
    const { log, lines } = createLog()
    const worker = sim.worker('a', log)
    for (const start of Object.values(WORK)) start(worker)
    await sim.run(10_000)
    sim.cut(worker)
    await sim.run(45_000)
    sim.heal()
    await sim.run(60_000)
    expect(lines).toEqual(OUTAGE)
  })
})

describe('with a listener, an outage is emitted as an event and not logged', () => {
  const withEvents = [
    'LeaderSelector',
    'PersistentNode',
    'GroupMembership.join',
    'GroupMembership.ready',
    'Queue.consume',
  ]
  test.each(withEvents)('%s', async (name) => {
    const { log, lines } = createLog()
    const worker = sim.worker('a', log)
    sim.cut(worker)
    const events: string[] = []
    const work = WORK[name]!(worker)
    work.on?.('error', (error) => events.push((error as { code: string }).code))
    work.on?.('reconnected', () => events.push('reconnected'))
    await sim.run(30_000)
    expect(new Set(events)).toEqual(
      new Set([expect.stringMatching(/unavailable|deadline-exceeded|outcome-unknown/)]),
    )
    expect(events.length).toBeLessThan(10)
    sim.heal()
    await sim.until('it recovers', () => events.at(-1) === 'reconnected')
    expect(lines).toEqual([])
  })
})

test('a short interruption is not logged', async () => {
  const { log, lines } = createLog()
  const worker = sim.worker('a', log)
  const config = new Config(worker.client, 'a', { default: 1 })
  await sim.settle(config.ready())
  sim.cut(worker)
  await sim.run(2_000)
  sim.heal()
  await sim.run(30_000)
  expect(lines).toEqual([])
  config.close()
})

test('a long outage is logged once a minute', async () => {
  const { log, lines } = createLog()
  const worker = sim.worker('a', log)
  sim.cut(worker)
  WORK.LeaderSelector!(worker)
  await sim.run(10 * 60_000)
  expect(lines.length).toBeLessThanOrEqual(11)
})

test('without a listener, an error thrown by a callback is logged', async () => {
  const { log, lines } = createLog()
  const { client } = sim.worker('a', log)
  const selector = new LeaderSelector(client, 'a')
  selector.start(() => {
    throw new Error('no such table')
  })
  const queue = new Queue<number>(client, 'q')
  queue.consume(() => {
    throw new Error('no such mail')
  })
  await sim.settle(queue.enqueue(1))
  await sim.until('both are logged', () => lines.length >= 2)
  expect(lines.join()).toContain("The leader selector 'a' failed: no such table")
  expect(lines.join()).toContain('failed: no such mail')
  await sim.settle(Promise.all([selector.close(), queue.close()]))
})

test('if the outcome of a write is unknown, the log gives the cause, not advice', () => {
  const { log, lines } = createLog()
  const { client } = sim.worker('a', log)
  const cause = new RpcError(Status.DEADLINE_EXCEEDED, 'took too long')
  new FailureReporter(client, 'The work').reportSingleFailure(ConclaveError.from(cause, 'write'))
  expect(lines.join()).toMatch(/^The work failed: No response .*\(took too long\)/)
})

test('without a listener, invalid data is logged', async () => {
  const { log, lines } = createLog()
  const { client } = sim.worker('a', log)
  await sim.settle(client.kv.put('config', 'no json'))
  await sim.settle(client.kv.put('registry/s/i', 'no instance'))
  const config = new Config(client, 'config', { default: 1 })
  const service = new Registry(client, 'registry').service('s')
  await sim.until('both are logged', () => lines.length === 2)
  expect(lines.join()).toMatch(/config.* failed: /)
  expect(lines.join()).toMatch(/'s'.* failed: /)
  config.close()
  service.close()
})
