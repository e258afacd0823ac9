/** close() finishes within seconds if the cluster does not respond, whatever the TTL. */

import { afterEach, beforeEach, describe, expect, test } from '@jest/globals'
import type { Worker } from '../../../test/support/simulated-cluster/recipe-simulation.js'
import { SessionSimulation } from '../../../test/support/simulated-cluster/session-simulation.js'
import {
  Election,
  GroupMembership,
  LeaderSelector,
  MultiLock,
  Mutex,
  PersistentNode,
  Queue,
  Registry,
  RWLock,
  Semaphore,
  Session,
  SessionSource,
  WorkerIds,
} from '../../index.js'

const TTL_SECONDS = 60

let sim: SessionSimulation

beforeEach(async () => {
  sim = await SessionSimulation.start()
})
afterEach(() => sim.stop())

/** Starts using a recipe, and returns a function that closes it. */
type Use = (worker: Worker, source: SessionSource) => Promise<() => Promise<unknown>>

const USES: Readonly<Record<string, Use>> = {
  Session: async ({ client }) => {
    const session = await Session.create(client, { ttlSeconds: TTL_SECONDS })
    return () => session.close()
  },
  SessionSource: async (_worker, source) => {
    await source.get()
    return () => source.close()
  },
  Mutex: async (_worker, source) => {
    const lock = await new Mutex(source, 'a').acquire()
    return () => lock.release()
  },
  MultiLock: async (_worker, source) => {
    const locks = await new MultiLock(source, ['a', 'b']).acquire()
    return () => locks.release()
  },
  RWLock: async (_worker, source) => {
    const lock = await new RWLock(source, 'a').read.acquire()
    return () => lock.release()
  },
  Semaphore: async (_worker, source) => {
    const permit = await new Semaphore(source, 'a', { limit: 1 }).acquire()
    return () => permit.release()
  },
  Election: async (_worker, source) => {
    const leadership = await new Election(source, 'a').campaign('x')
    return () => {
      leadership.proclaim('y').catch(() => {})
      return leadership.resign()
    }
  },
  WorkerIds: async (_worker, source) => {
    const id = await new WorkerIds(source, 'a').acquire()
    return () => id.release()
  },
  'LeaderSelector, as the leader': async ({ client }) => {
    const selector = new LeaderSelector(client, 'a', { ttlSeconds: TTL_SECONDS })
    await new Promise<void>((resolve) => {
      selector.start(({ signal }) => {
        resolve()
        return new Promise((ended) => signal.addEventListener('abort', ended))
      })
    })
    return () => selector.close()
  },
  'LeaderSelector, as a candidate': async ({ client }, source) => {
    await new Election(source, 'a').campaign('x')
    const selector = new LeaderSelector(client, 'a', { ttlSeconds: TTL_SECONDS })
    selector.start(() => {})
    return () => selector.close()
  },
  PersistentNode: async ({ client }) => {
    const node = new PersistentNode(client, 'a', 1, { ttlSeconds: TTL_SECONDS })
    await node.start()
    return () => node.close()
  },
  'PersistentNode on shared sessions': async ({ client }, sessions) => {
    const node = new PersistentNode(client, 'a', 1, { sessions })
    await node.start()
    return () => node.close()
  },
  'PersistentNode in persistent mode': async ({ client }) => {
    const node = new PersistentNode(client, 'a', 1, { mode: 'persistent' })
    await node.start()
    return () => node.close().catch(() => {})
  },
  GroupMembership: async ({ client }) => {
    const group = new GroupMembership(client, 'a', { memberId: 'x', ttlSeconds: TTL_SECONDS })
    await group.join(1)
    await group.ready()
    return () => group.close()
  },
  Registry: async ({ client }) => {
    const registry = new Registry(client, 'a', { ttlSeconds: TTL_SECONDS })
    await registry.register({ name: 's', address: '127.0.0.1', port: 80 })
    return () => registry.close()
  },
  'Registry, by drain()': async ({ client }) => {
    const registry = new Registry(client, 'a', { ttlSeconds: TTL_SECONDS })
    await registry.register({ name: 's', address: '127.0.0.1', port: 80 })
    return () => registry.drain()
  },
  'Queue with a running handler': async ({ client }) => {
    const queue = new Queue<number>(client, 'a', { ttlSeconds: TTL_SECONDS })
    let finish = () => {}
    await queue.enqueue(1)
    await new Promise<void>((resolve) => {
      queue.consume(() => {
        resolve()
        return new Promise<void>((done) => {
          finish = done
        })
      })
    })
    return () => {
      finish()
      return queue.close()
    }
  },
  'Queue without items': async ({ client }) => {
    const queue = new Queue<number>(client, 'a', { ttlSeconds: TTL_SECONDS })
    queue.consume(() => {})
    return () => queue.close()
  },
}

/** Upper bounds for uses that may take longer than 6.5 s to close, in milliseconds. */
const LONGEST_MS: Readonly<Record<string, number>> = { 'Registry, by drain()': 10_000 }

describe('close() finishes soon if the cluster does not respond:', () => {
  test.each(Object.entries(USES))('%s', async (name, use) => {
    const worker = sim.worker('a')
    const source = new SessionSource(worker.client, { ttlSeconds: TTL_SECONDS })
    const close = await sim.settle(use(worker, source))
    await sim.run(2_000)
    sim.cut(worker)
    const cutAtMs = sim.now
    await sim.settle(close())
    expect(sim.now - cutAtMs).toBeLessThanOrEqual(LONGEST_MS[name] ?? 6_500)
  })
})

test('keys that could not be deleted are gone 10 s after the cluster responds again', async () => {
  const worker = sim.worker('a')
  const source = new SessionSource(worker.client, { ttlSeconds: TTL_SECONDS })
  const lock = await sim.settle(new Mutex(source, 'm').acquire())
  const node = new PersistentNode(worker.client, 'n', 1, { sessions: source })
  await sim.settle(node.start())
  sim.cut(worker)
  await sim.settle(Promise.all([lock.release(), node.close()]))
  expect(await sim.keys()).toHaveLength(2)
  sim.heal()
  await sim.run(10_000)
  expect(await sim.keys()).toEqual([])
})
