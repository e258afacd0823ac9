/**
 * Streamed ranges return the same result as plain ones, even with slow clients and concurrent
 * changes.
 */

import { afterEach, describe, expect, test } from '@jest/globals'
import type { MessageStream } from '../../client/host/calls/stream.js'
import type { Init } from '../../client/wire/codec.js'
import { etcdErrors } from '../../client/wire/etcd-errors.js'
import type {
  RangeRequest,
  RangeResponse,
  RangeStreamResponse,
} from '../../client/wire/generated/rpc.js'
import { SortTarget } from '../../client/wire/generated/rpc.js'
import { KV } from '../../client/wire/methods.js'
import { RpcError, Status } from '../../client/wire/status.js'
import {
  ClusterSimulation,
  type MemberMachine,
} from '../support/simulated-cluster/cluster-simulation.js'

/** Limits each part to one key. */
const SMALL_REQUESTS = { maxRequestBytes: 1000 }
const VALUE = 'x'.repeat(600)
const ALL: Init<RangeRequest> = { key: Buffer.from('k'), rangeEnd: Buffer.from('l') }

let sim: ClusterSimulation

afterEach(async () => {
  await sim.stop()
})

/** A stream in progress and its outcome. */
interface Reading {
  readonly stream: MessageStream<RangeStreamResponse, Init<RangeRequest>>
  readonly pieces: RangeResponse[]
  /** Null while the stream is open. */
  outcome: RpcError | undefined | null
}

function read(machine: MemberMachine, request: Init<RangeRequest>, paused = false): Reading {
  const stream = sim.client(machine).stream(KV.rangeStream)
  const reading: Reading = { stream, pieces: [], outcome: null }
  if (paused) stream.pause()
  stream.receive({
    message: ({ rangeResponse }) => reading.pieces.push(rangeResponse!),
    close: (error) => {
      reading.outcome = error
    },
  })
  stream.send(request)
  stream.end()
  return reading
}

async function fill(machine: MemberMachine, count: number): Promise<void> {
  for (let i = 0; i < count; i++) await sim.put(machine, `k${1000 + i}`, VALUE)
}

/** Counts the reads from the store. */
function countRanges(machine: MemberMachine): { count: number } {
  const { store } = machine.member!.machine
  const reads = { count: 0 }
  const range = store.range.bind(store)
  store.range = (interval, query) => {
    reads.count++
    return range(interval, query)
  }
  return reads
}

describe('a stream', () => {
  test('has parts that combine into the response to a plain range, with all options', async () => {
    sim = await ClusterSimulation.start(1, SMALL_REQUESTS)
    const [machine] = sim.machines
    await fill(machine!, 40)
    const options: Init<RangeRequest>[] = [
      {},
      { limit: 7 },
      { limit: 40 },
      { limit: 41 },
      { limit: -1 },
      { keysOnly: true },
      { countOnly: true },
      { countOnly: true, limit: 3 },
      { revision: 20 },
      { revision: 20, limit: 3, serializable: true },
      { rangeEnd: new Uint8Array(0) },
      { key: Buffer.from('z'), rangeEnd: Buffer.from('a') },
      { key: Buffer.from('\0'), rangeEnd: Buffer.from('\0') },
    ]
    for (const option of options) {
      const request = { ...ALL, ...option }
      const reading = read(machine!, request)
      await sim.until('the last part', () => reading.outcome !== null)
      expect(reading.outcome).toBeUndefined()
      const last = reading.pieces.at(-1)!
      const together = { ...last, kvs: reading.pieces.flatMap(({ kvs }) => kvs) }
      expect(together).toEqual(await sim.range(machine!, request))
      for (const { header, count, more } of reading.pieces.slice(0, -1))
        expect([header, count, more]).toEqual([undefined, 0, false])
    }
  })

  test('with a sort target but no order has every key once, and sorts each part', async () => {
    sim = await ClusterSimulation.start(1)
    const [machine] = sim.machines
    for (const [i, name] of [...'abcdefghijkl'].entries())
      await sim.put(machine!, `k${name}`, `${99 - i}`)
    const reading = read(machine!, { ...ALL, sortTarget: SortTarget.VALUE, keysOnly: true })
    await sim.until('the last part', () => reading.outcome !== null)
    const parts = reading.pieces.map(({ kvs }) =>
      Buffer.concat(kvs.flatMap(({ key, value }) => [key.subarray(1), value])).toString(),
    )
    expect(parts).toEqual(['jihgfedcba', 'lk'])
  })

  test('is rejected like a plain range', async () => {
    sim = await ClusterSimulation.start(1)
    const [machine] = sim.machines
    const requests: Init<RangeRequest>[] = [
      {},
      { ...ALL, sortOrder: 9 as never },
      { ...ALL, revision: 1000 },
    ]
    for (const request of requests) {
      const reading = read(machine!, request)
      await sim.until('the rejection', () => reading.outcome !== null)
      await expect(sim.range(machine!, request)).rejects.toThrow(reading.outcome!.details)
    }
  })
})

describe('a client', () => {
  test('that reads slowly gets everything, and the member does not read far ahead', async () => {
    sim = await ClusterSimulation.start(1, SMALL_REQUESTS)
    const [machine] = sim.machines
    await fill(machine!, 150)
    const reads = countRanges(machine!)
    const reading = read(machine!, ALL, true)
    await sim.run(5000)
    // Without a limit, the member would have read all 150 keys, one at a time.
    expect(reads.count).toBeLessThan(90)
    reading.stream.resume()
    await sim.until('the last part', () => reading.outcome !== null)
    expect(reading.pieces.flatMap(({ kvs }) => kvs).length).toBe(150)
  })

  test('that disconnects causes no more reads', async () => {
    sim = await ClusterSimulation.start(1, SMALL_REQUESTS)
    const [machine] = sim.machines
    await fill(machine!, 150)
    const reads = countRanges(machine!)
    const reading = read(machine!, ALL, true)
    await sim.run(100)
    const before = reads.count
    reading.stream.fail(new RpcError(Status.CANCELLED, 'enough'))
    await sim.run(1000)
    expect(reads.count).toBe(before)
  })

  test('that sends several requests gets one response, and one that sends none gets an error', async () => {
    sim = await ClusterSimulation.start(1)
    const [machine] = sim.machines
    await sim.put(machine!, 'k1', 'v')
    const twice = sim.client(machine!).stream(KV.rangeStream)
    let answers = 0
    let closed = false
    twice.receive({
      message: () => answers++,
      close: () => {
        closed = true
      },
    })
    for (let i = 0; i < 3; i++) twice.send(ALL)
    await sim.until('the end', () => closed)
    expect(answers).toBe(1)
    const never = sim.client(machine!).stream(KV.rangeStream)
    const end = new Promise<RpcError | undefined>((close) =>
      never.receive({ message: () => {}, close }),
    )
    never.end()
    expect(await sim.runUntilSettled(end)).toBeDefined()
  })
})

describe('during a stream', () => {
  test('writes do not affect the response or its revision', async () => {
    sim = await ClusterSimulation.start(1, SMALL_REQUESTS)
    const [machine] = sim.machines
    await fill(machine!, 150)
    const before = await sim.range(machine!, ALL)
    const reading = read(machine!, ALL, true)
    await sim.run(100)
    for (const key of ['k1000', 'k1149', 'k2']) await sim.put(machine!, key, 'late')
    reading.stream.resume()
    await sim.until('the last part', () => reading.outcome !== null)
    const kvs = reading.pieces.flatMap((piece) => piece.kvs)
    expect({ ...reading.pieces.at(-1)!, kvs }).toEqual(before)
  })

  test('a compaction of its revision ends it with an error instead of a gap', async () => {
    sim = await ClusterSimulation.start(1, SMALL_REQUESTS)
    const [machine] = sim.machines
    await fill(machine!, 150)
    const reading = read(machine!, { ...ALL, revision: 140 }, true)
    await sim.run(100)
    await sim.runUntilSettled(
      sim.client(machine!).call(KV.compact, { revision: 150, physical: true }),
    )
    reading.stream.resume()
    await sim.until('the rejection', () => reading.outcome !== null)
    expect(reading.outcome!.details).toBe(etcdErrors.compacted.text)
  })

  test('a snapshot ends it with a retryable error', async () => {
    const options = { ...SMALL_REQUESTS, snapshotCount: 50, snapshotCatchupEntries: 10 }
    sim = await ClusterSimulation.start(3, options)
    const leader = await sim.leader()
    const follower = sim.machines.find((machine) => machine !== leader)!
    await fill(leader, 150)
    await sim.run(500)
    const reading = read(follower, { ...ALL, serializable: true }, true)
    await sim.run(100)
    const others = sim.machines.filter((machine) => machine !== follower)
    sim.network.isolate(
      follower.name,
      others.map(({ name }) => name),
    )
    const before = follower.member!.machine
    await fill(await sim.leader(others), 120)
    sim.network.heal()
    await sim.until('the installation of the snapshot', () => follower.member!.machine !== before)
    reading.stream.resume()
    await sim.until('the end', () => reading.outcome !== null)
    expect(reading.outcome?.code).toBe(Status.UNAVAILABLE)
  })
})
