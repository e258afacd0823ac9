/** Persistent nodes when responses are lost, and requests are delayed or rejected. */

import { afterEach, beforeEach, describe, expect, test } from '@jest/globals'
import { SeededRandom } from '../../test/support/random.js'
import {
  RecipeSimulation,
  type RequestFault,
  type Worker,
} from '../../test/support/simulated-cluster/recipe-simulation.js'
import { PersistentNode, SessionSource } from '../index.js'

let sim: RecipeSimulation
let worker: Worker
let sessions: SessionSource

beforeEach(async () => {
  sim = await RecipeSimulation.start()
  worker = sim.worker('w')
  sessions = new SessionSource(worker.client)
})
afterEach(() => sim.stop())

const found = () => sim.settle(worker.client.kv.get('n'))
const value = async () => (await found())?.json()

/** Creates a node on a session that outlives it. */
function node(mode: 'ephemeral' | 'persistent' = 'ephemeral') {
  return new PersistentNode<unknown>(worker.client, 'n', 1, { sessions, mode })
}

describe('a persistent node', () => {
  test('holds the key if the response to its first put is lost', async () => {
    const n = node()
    void worker.injectFault('Txn', 'answerLost')
    await sim.settle(n.start())
    expect((await found())!.version).toBe(1)
    expect(n.fencingToken).toBe((await found())!.createRevision)
    expect(n.fencingToken).toBeDefined()
  })

  test.each(['ephemeral', 'persistent'] as const)(
    'in %s mode, leaves no key if its first put is applied after close()',
    async (mode) => {
      const n = node(mode)
      const sent = worker.injectFault('Txn', 'arrivesLate')
      await sim.settle(n.start())
      await sim.settle(n.close())
      expect(await sim.keys()).toEqual([])
      await sim.settle((await sent)())
      await sim.run(100)
      expect(await sim.keys()).toEqual([])
      expect(sessions.current?.alive).toBe(true)
    },
  )

  test("does not replace another client's key if its own put arrives late", async () => {
    const n = node()
    await sim.settle(n.start())
    const sent = worker.injectFault('Txn', 'arrivesLate')
    await sim.settle(worker.client.kv.delete('n'))
    const deliver = await sent
    await sim.until('the key is present', () => n.present)
    await sim.settle(n.close())
    const other = sim.worker('o')
    const theirs = new PersistentNode<unknown>(other.client, 'n', 'theirs')
    await sim.settle(theirs.start())
    const token = theirs.fencingToken
    await sim.settle(deliver())
    await sim.run(1_000)
    expect(await value()).toBe('theirs')
    expect(theirs.fencingToken).toBe(token)
  })

  test('leaves no key if it is closed during the put', async () => {
    const n = node()
    const sent = worker.injectFault('Txn', 'held')
    const starting = sim.failure(n.start())
    const deliver = await sent
    const closing = n.close()
    expect((await starting).code).toBe('closed')
    await sim.settle(deliver())
    await sim.settle(closing)
    await sim.run(1_000)
    expect(await sim.keys()).toEqual([])
    expect(n.present).toBe(false)
  })

  test('keeps the newest value if an older update arrives late', async () => {
    const n = node()
    await sim.settle(n.start())
    const sent = worker.injectFault('Txn', 'arrivesLate')
    const first = n.update('old')
    const deliver = await sent
    await sim.settle(Promise.all([first, n.update('new')]))
    expect(await value()).toBe('new')
    await sim.settle(deliver())
    await sim.run(1_000)
    expect(await value()).toBe('new')
    expect((await found())!.version).toBe(2)
  })

  test('in persistent mode, still holds the key if the response to an update is lost', async () => {
    const n = node('persistent')
    await sim.settle(n.start())
    const sent = worker.injectFault('Txn', 'answerLost')
    const updating = n.update(2)
    await sent
    await sim.settle(Promise.all([updating, n.update(3)]))
    expect(await value()).toBe(3)
    await sim.settle(n.close())
    expect(await sim.keys()).toEqual([])
  })

  test('leaves no key if the response to the deletion is lost', async () => {
    const n = node()
    await sim.settle(n.start())
    void worker.injectFault('Txn', 'answerLost')
    await sim.settle(n.close())
    expect(await sim.keys()).toEqual([])
  })

  test('deletes the key once a lost connection is restored', async () => {
    const n = node()
    await sim.settle(n.start())
    sim.cut(worker)
    const closing = n.close()
    await sim.run(2_000)
    expect(await sim.keys()).toEqual(['n'])
    sim.heal()
    await sim.settle(closing)
    expect(await sim.keys()).toEqual([])
  })

  describe.each(['arrivesLate', 'refused'] as const)('if deletions keep failing (%s)', (fault) => {
    /** Stops a node while its session stays alive, and no transaction succeeds for two TTLs. */
    async function stopDuringFault(method: 'pause' | 'close') {
      const n = node()
      await sim.settle(n.start())
      for (let i = 0; i < 1_000; i++) void worker.injectFault('Txn', fault)
      await sim.settle(n[method]().catch(() => {}))
      await sim.run(2_000 * sessions.current!.ttlSeconds)
      expect(await sim.keys()).toEqual(['n'])
      worker.clearFaults()
      return n
    }

    test.each(['pause', 'close'] as const)('%s() deletes the key later', async (method) => {
      await stopDuringFault(method)
      await sim.run(3_000)
      expect(await sim.keys()).toEqual([])
      expect(sessions.current?.alive).toBe(true)
    })

    test.each([0, 3_000])('resume() after %i ms holds a key that stays', async (delayMs) => {
      const n = await stopDuringFault('pause')
      await sim.run(delayMs)
      await sim.settle(n.resume())
      const token = n.fencingToken
      await sim.run(3_000)
      expect((await found())!.createRevision).toBe(token)
    })
  })

  test('can be closed without a connection; the key then expires', async () => {
    const n = node()
    await sim.settle(n.start())
    sim.cut(worker)
    await sim.settle(n.close())
    await sim.run(10_000)
    expect(await sim.keys()).toEqual([])
  })

  test('puts the key on a new lease if the first one has been revoked', async () => {
    const n = node()
    await sim.settle(sessions.get())
    const { id } = sessions.current!
    await sim.settle(sim.worker('o').client.lease.revoke(id))
    await sim.settle(n.start())
    expect((await found())!.lease).not.toBe(id)
  })

  test('can still be updated after the server has rejected an update', async () => {
    const n = node()
    // More than the server accepts in one request.
    const big = 'x'.repeat(3 << 20)
    await sim.settle(n.start())
    expect((await sim.failure(n.update(big))).code).toBe('request-too-large')
    expect(await value()).toBe(1)
    await sim.settle(n.update(2))
    expect(await value()).toBe(2)
  })
})

const FAULTS: readonly RequestFault[] = ['answerLost', 'arrivesLate', 'held']

/** Runs a node with random faults, then checks that it holds its key, and closes it. */
async function runWithRandomFaults(seed: number, mode: 'ephemeral' | 'persistent'): Promise<void> {
  const random = new SeededRandom(seed)
  const pick = <T>(list: readonly T[]) => list[Math.floor(random.next() * list.length)]!
  const n = node(mode)
  const operator = sim.worker('operator')
  const inFlight: (() => Promise<void>)[] = []
  const held: (() => Promise<void>)[] = []
  let last = 0
  const quietly = (promise: Promise<unknown>) => void promise.catch(() => {})
  quietly(n.start())
  for (let turn = 0; turn < 60; turn++) {
    const kind = random.next()
    if (kind < 0.45) {
      const fault = pick(FAULTS)
      void worker
        .injectFault('Txn', fault)
        .then((deliver) => (fault === 'held' ? held : inFlight).push(deliver))
    } else if (kind < 0.55) sim.cut(worker)
    else if (kind < 0.7) sim.heal()
    else if (kind < 0.78) quietly(operator.client.kv.delete('n'))
    else if (kind < 0.9) quietly(n.update(++last))
    else if (kind < 0.95) quietly(n.pause())
    else quietly(n.resume())
    await sim.run(random.next() * 2_000)
    if (random.next() < 0.3) quietly(inFlight.shift()?.() ?? Promise.resolve())
    if (random.next() < 0.5) quietly(held.shift()?.() ?? Promise.resolve())
  }
  sim.heal()
  worker.clearFaults()
  for (const deliver of held) quietly(deliver())
  quietly(n.update('last'))
  quietly(n.resume())
  await sim.run(15_000)
  await sim.settle(n.ready())
  expect(await value()).toBe('last')
  expect((await found())!.lease).toBe(mode === 'persistent' ? 0n : sessions.current!.id)
  expect(n.present).toBe(true)
  await sim.settle(n.close())
  for (const deliver of inFlight) quietly(deliver())
  await sim.run(1_000)
  expect(await sim.keys()).toEqual([])
}

describe('with random faults, a node recovers its key, and close() deletes it', () => {
  test.each(Array.from({ length: 12 }, (_, i) => i + 1))('ephemeral, seed %i', async (seed) => {
    await runWithRandomFaults(seed, 'ephemeral')
  })

  test.each(Array.from({ length: 8 }, (_, i) => i + 1))('persistent, seed %i', async (seed) => {
    await runWithRandomFaults(seed, 'persistent')
  })
})
