/**
 * A request for many keys does not block other requests, which see either all of its changes or
 * none.
 */

import { afterAll, beforeAll, describe, expect, test } from '@jest/globals'
import { type Client, connect, op } from '../../client/index.js'
import type { Init } from '../../client/wire/codec.js'
import {
  type RangeRequest,
  type RequestOp,
  SortOrder,
  SortTarget,
} from '../../client/wire/generated/rpc.js'
import { KV, Lease } from '../../client/wire/methods.js'
import { SeededRandom } from '../support/random.js'
import {
  ClusterSimulation,
  type MemberMachine,
} from '../support/simulated-cluster/cluster-simulation.js'
import { RawPipeline } from './raw-pipeline.js'

/** Number of keys. A member handles them in slices of 1000, and other requests in between. */
const KEYS = 12_000
const PUTS_PER_TXN = 4_000
/** Minimum number of small requests that are served during a large one; each takes a few slices. */
const ANSWERED_MIN = 3
const ALL = { key: Buffer.from('k'), rangeEnd: Buffer.from('l') }
const LAST = Buffer.from(`k${String(KEYS - 1).padStart(6, '0')}`)

let sim: ClusterSimulation
let leader: MemberMachine

beforeAll(async () => {
  sim = await ClusterSimulation.start(3, { maxTxnOps: PUTS_PER_TXN, snapshotCount: 1 })
  leader = await sim.leader()
})
afterAll(async () => {
  await sim.stop()
})

async function fill(lease = 0n): Promise<void> {
  for (let from = 0; from < KEYS; from += PUTS_PER_TXN) {
    const success = Array.from({ length: PUTS_PER_TXN }, (_, i) => {
      const key = Buffer.from(`k${String(from + i).padStart(6, '0')}`)
      return { requestPut: { key, value: Buffer.from('v'), lease } }
    })
    await sim.runUntilSettled(sim.client(leader).call(KV.txn, { success }))
  }
}

/**
 * Makes small requests one after another until the large one is complete. Returns their responses.
 */
async function sendDuring<T>(large: Promise<unknown>, small: () => Promise<T>): Promise<T[]> {
  let isDone = false
  const done = large.finally(() => {
    isDone = true
  })
  const answers: T[] = []
  const loop = async () => {
    while (!isDone) {
      const answer = await small()
      if (!isDone) answers.push(answer)
      // Yield to the simulation, because a request that needs no other member completes
      // synchronously.
      await new Promise<void>((resolve) => sim.clock.soon(resolve))
    }
  }
  await sim.runUntilSettled(Promise.all([done, loop()]))
  return answers
}

describe('reads', () => {
  beforeAll(() => fill())

  const ranges: [string, Init<RangeRequest>][] = [
    ['a range', ALL],
    ['a range without values', { ...ALL, keysOnly: true }],
    ['a sorted range', { ...ALL, sortTarget: SortTarget.MOD, sortOrder: SortOrder.DESCEND }],
    ['a filtered range', { ...ALL, minModRevision: 1, limit: 5 }],
  ]
  test.each(ranges)('%s: puts are served in the meantime', async (_, request) => {
    const large = sim.client(leader).call(KV.range, request)
    const puts = await sendDuring(large, () =>
      sim.client(leader).call(KV.put, { key: Buffer.from('small') }),
    )
    expect(puts.length).toBeGreaterThanOrEqual(ANSWERED_MIN)
    expect((await large).count).toBe(KEYS)
  })

  test('a count at an old revision of keys that have changed since: puts are served in the meantime', async () => {
    const client = sim.client(leader)
    const { header } = await sim.runUntilSettled(client.call(KV.range, { key: LAST }))
    await sim.runUntilSettled(client.call(KV.deleteRange, ALL))
    await fill()
    const large = client.call(KV.range, { ...ALL, countOnly: true, revision: header!.revision })
    const puts = await sendDuring(large, () => client.call(KV.put, { key: Buffer.from('small') }))
    expect(puts.length).toBeGreaterThanOrEqual(ANSWERED_MIN)
    expect((await large).count).toBe(KEYS)
  })

  test('a transaction with several ranges: puts are served in the meantime, and all ranges have one revision', async () => {
    const success = [{ requestRange: ALL }, { requestRange: { ...ALL, countOnly: true } }]
    const large = sim.client(leader).call(KV.txn, { success })
    const puts = await sendDuring(large, () =>
      sim.client(leader).call(KV.put, { key: LAST, value: Buffer.from('new') }),
    )
    expect(puts.length).toBeGreaterThanOrEqual(ANSWERED_MIN)
    const { responses } = await large
    expect(responses.map(({ responseRange }) => responseRange!.count)).toEqual([KEYS, KEYS])
  })
})

describe('reads on the pipeline', () => {
  let client: Client
  let clientCount = 0
  const smallPut = () => sim.client(leader).call(KV.put, { key: Buffer.from('small') })
  const largeValue = (i: number) => Buffer.alloc(300_000, i)
  const LARGE_VALUES = 40

  const connectClient = (pipeline: 'require' | 'off') =>
    connect({
      endpoints: [leader.clientUrl],
      transport: sim.network.createView(`client ${++clientCount}`),
      clock: sim.clock,
      random: new SeededRandom(clientCount),
      pipeline,
    })

  beforeAll(async () => {
    client = connectClient('require')
    await fill()
    for (let i = 0; i < LARGE_VALUES; i++)
      await sim.runUntilSettled(client.kv.put(`v${String(i).padStart(2, '0')}`, largeValue(i)))
  })
  afterAll(() => client.close())

  test('a range: puts of other clients are served in the meantime', async () => {
    const large = client.kv.getAll('k')
    expect((await sendDuring(large, smallPut)).length).toBeGreaterThanOrEqual(ANSWERED_MIN)
    expect((await large).kvs).toHaveLength(KEYS)
  })

  test('a transaction: puts of other clients are served in the meantime', async () => {
    const large = client
      .txn()
      .then(op.get({ prefix: 'k' }))
      .commit()
    expect((await sendDuring(large, smallPut)).length).toBeGreaterThanOrEqual(ANSWERED_MIN)
    expect((await large).responses[0]?.kvs).toHaveLength(KEYS)
  })

  test('ranges see the writes before them and none after them', async () => {
    const calls = ['1', '2', '3'].map((value) =>
      Promise.all([client.kv.put(LAST, value), client.kv.getAll('k')]),
    )
    const results = await sim.runUntilSettled(Promise.all(calls))
    expect(results.map(([, { kvs }]) => kvs.at(-1)!.text())).toEqual(['1', '2', '3'])
    for (const [put, range] of results) expect(range.revision).toBe(put.revision)
  })

  test('large values arrive whole and in order, and do not mix with the next range', async () => {
    const both = Promise.all([client.kv.getAll('v'), client.kv.getAll('v', { limit: 30 })])
    const ranges = await sim.runUntilSettled(both)
    expect(ranges.map(({ kvs, more }) => [kvs.length, more])).toEqual([
      [LARGE_VALUES, false],
      [30, true],
    ])
    for (const { kvs } of ranges)
      expect(kvs.findIndex(({ value }, i) => !largeValue(i).equals(value))).toBe(-1)
  })

  test.each(['require', 'off'] as const)(
    'a transaction over large values is read in slices, with the pipeline option %s',
    async (pipeline) => {
      await using reader = connectClient(pipeline)
      const { revision } = await sim.runUntilSettled(reader.kv.put('w', 'old'))
      await sim.runUntilSettled(reader.kv.put('w', 'new'))
      const points = Array.from({ length: 100 }, () => op.get('v01'))
      const large = reader
        .txn()
        .then(op.get({ prefix: 'v' }), op.get('none'), op.get('w', { revision }), ...points)
        .commit()
      expect((await sendDuring(large, smallPut)).length).toBeGreaterThanOrEqual(ANSWERED_MIN)
      const [all, none, old, ...rest] = (await large).responses.map(({ kvs }) => kvs)
      expect(all!.map(({ value }, i) => largeValue(i).equals(value))).toEqual(
        Array(LARGE_VALUES).fill(true),
      )
      expect([none!.length, old![0]!.text()]).toEqual([0, 'old'])
      expect(rest.map((kvs) => kvs.map(({ keyString }) => keyString))).toEqual(
        Array(points.length).fill(['v01']),
      )
    },
  )

  /** Sends three large reads and aborts them. */
  async function abandonReads(): Promise<void> {
    const controller = new AbortController()
    const reads = [1, 2, 3].map(() => client.kv.getAll('v', { signal: controller.signal }))
    await new Promise<void>((resolve) => sim.clock.soon(resolve))
    controller.abort()
    await Promise.allSettled(reads)
  }

  test('reads that were aborted are not run to their end', async () => {
    const stats = leader.member!.monitor.store
    const before = stats.ranges
    await sim.runUntilSettled(abandonReads().then(() => client.kv.put('w', 'after')))
    await sim.runUntilSettled(client.kv.put('w', 'last'))
    expect(stats.ranges - before).toBeLessThan(3)
  })

  test('a read after an aborted one still does not see the writes after it', async () => {
    await sim.runUntilSettled(client.kv.put('w', 'before'))
    const calls = [abandonReads(), client.kv.get('w'), client.kv.put('w', 'after')] as const
    const [, read] = await sim.runUntilSettled(Promise.all(calls))
    expect(read?.text()).toBe('before')
  })

  test('a client that does not accept parts gets one answer', async () => {
    const pipeline = new RawPipeline(sim.client(leader))
    pipeline.send([{ range: { key: Buffer.from('v'), rangeEnd: Buffer.from('w') } }])
    await sim.until('an answer', () => pipeline.answers.length > 0)
    pipeline.stream.end()
    expect(pipeline.answers[0]!.range).toMatchObject({ count: LARGE_VALUES })
    expect(pipeline.answers[0]!.range!.kvs.length).toBe(LARGE_VALUES)
  })
})

describe('writes', () => {
  const deletion: Init<RequestOp> = { requestDeleteRange: ALL }
  const writes: [string, () => Promise<unknown>][] = [
    ['a deletion', () => sim.client(leader).call(KV.deleteRange, ALL)],
    ['the revocation of a lease', () => sim.client(leader).call(Lease.leaseRevoke, { ID: 7n })],
    [
      'a transaction',
      () => sim.client(leader).call(KV.txn, { success: [{ requestRange: ALL }, deletion] }),
    ],
  ]
  test.each(writes)(
    '%s: reads are served in the meantime, from the previous state',
    async (_, write) => {
      await sim.runUntilSettled(sim.client(leader).call(Lease.leaseGrant, { ID: 7n, TTL: 600 }))
      await fill(7n)
      const { term } = leader.member!.raft
      const reads = await sendDuring(write(), async () => {
        const client = sim.client(leader)
        const [last, count] = await Promise.all([
          client.call(KV.range, { key: LAST, serializable: true }),
          client.call(KV.range, { ...ALL, countOnly: true, serializable: true }),
        ])
        return [last.kvs.length, Math.min(count.count, KEYS)]
      })
      expect(reads.length).toBeGreaterThanOrEqual(ANSWERED_MIN)
      expect(new Set(reads.map(String))).toEqual(new Set([`1,${KEYS}`]))
      expect(await sim.get(leader, LAST.toString())).toBeUndefined()
      await sim.runUntilSettled(
        sim
          .client(leader)
          .call(Lease.leaseRevoke, { ID: 7n })
          .catch(() => {}),
      )
      expect(leader.member!.raft.term).toBe(term)
      expect((await sim.fingerprints()).size).toBe(1)
    },
  )

  test('a member that crashes during a large write has all of its changes after a restart', async () => {
    await fill()
    const follower = sim.machines.find((machine) => machine !== leader)!
    const large = sim.client(leader).call(KV.deleteRange, ALL)
    // Wait until the follower has deleted some of the keys, but not all.
    const { keyCount } = follower.member!.machine.store
    while (follower.member!.machine.store.keyCount === keyCount)
      await new Promise((resolve) => setImmediate(resolve))
    expect(follower.member!.machine.store.keyCount).toBeGreaterThan(0)
    await sim.kill(follower)
    await sim.runUntilSettled(large)
    await sim.boot(follower)
    expect((await sim.fingerprints()).size).toBe(1)
    expect(await sim.get(follower, LAST.toString())).toBeUndefined()
  })
})
