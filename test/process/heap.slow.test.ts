/**
 * A server process with a small heap and default flags survives whatever its clients store.
 * `HEAP_MIB=256 HEAP_LOCKS=2000000` runs it at full scale.
 */

import { afterEach, beforeEach, expect, test } from '@jest/globals'
import type { Channel } from '../../client/host/transport.js'
import { GrpcTransport } from '../../client/host/transport-grpc.js'
import { connect, op } from '../../client/index.js'
import { answerTooLarge, etcdErrors } from '../../client/wire/etcd-errors.js'
import { CompareTarget, SortOrder, SortTarget } from '../../client/wire/generated/rpc.js'
import { KV, Lease, Watch } from '../../client/wire/methods.js'
import { Mutex } from '../../recipes/index.js'
import { IS_FULL } from '../support/depth.js'
import { scrape } from '../support/processes/monitored-cluster.js'
import {
  COMMAND,
  ProcessCluster,
  type ProcessMember,
  waitFor,
} from '../support/processes/process-cluster.js'

const HEAP_MIB = Number(process.env['HEAP_MIB'] ?? 64)
const LOCKS = Number(process.env['HEAP_LOCKS'] ?? 20_000)
const TIMEOUT_MS = Math.max(300_000, 2 * LOCKS)
/** A smaller heap holds less than the seconds of history that are always kept. */
const IS_FULL_SCALE = HEAP_MIB >= 256

const ALL = { key: Buffer.from('k'), rangeEnd: Buffer.from('l') }

/** The request timeout is 5 s plus two election timeouts. */
const LONG_REQUESTS = ['--election-timeout=50000']

const withHeap = (heapMiB: number) => ({
  program: process.execPath,
  first: [`--max-old-space-size=${heapMiB}`, COMMAND, 'server'],
})

let cluster: ProcessCluster
let member: ProcessMember
let channel: Channel

beforeEach(async () => {
  cluster = await ProcessCluster.start(1, { server: withHeap(HEAP_MIB) })
  member = cluster.members[0]!
  channel = new GrpcTransport().connect(member.endpoint)
})

afterEach(async () => {
  channel.close()
  await cluster.stop()
})

/** Resolves with false if the call was refused for lack of space. */
async function isAccepted(call: Promise<unknown>): Promise<boolean> {
  try {
    await call
    return true
  } catch (error) {
    member.assertUp()
    if (!String((error as Error).message).includes(etcdErrors.noSpace.text)) throw error
    return false
  }
}

/** A large deletion may outlast the request timeout, and is applied nevertheless. */
function ignoreTimeout(error: Error): false {
  if (!error.message.includes(etcdErrors.timeout.text)) throw error
  return false
}

function waitForSpace(): Promise<void> {
  const put = () => channel.call(KV.put, { key: Buffer.from('other') })
  return waitFor('space', () => isAccepted(put()).catch(ignoreTimeout), TIMEOUT_MS)
}

/** Adds keys of 30 bytes until a write is refused, or there are `keysMax`. */
async function fill(lease: bigint, keysMax = Number.POSITIVE_INFINITY): Promise<void> {
  let next = 0
  const value = Buffer.from('value')
  const put = () => ({
    requestPut: { key: Buffer.from(`k${next++}`.padEnd(30, '.')), value, lease },
  })
  const write = async () => {
    const add = () => channel.call(KV.txn, { success: Array.from({ length: 128 }, put) })
    while (next < keysMax && (await isAccepted(add())));
  }
  await Promise.all(Array.from({ length: 8 }, write))
}

async function restart(flags: readonly string[] = []): Promise<void> {
  await member.end()
  member.start({ flags })
  const isReady = async () => {
    member.assertUp()
    return !!(await member.status())?.leader
  }
  await waitFor('the restart', isReady, TIMEOUT_MS)
  channel.close()
  channel = new GrpcTransport().connect(member.endpoint)
}

/** Resolves with the number of events in the first response that has any. */
function countEvents(startRevision: number): Promise<number> {
  const stream = channel.stream(Watch.watch)
  stream.send({ createRequest: { ...ALL, startRevision, prevKv: true, fragment: true } })
  let count = 0
  return new Promise((resolve) => {
    stream.receive({
      message({ events, fragment }) {
        count += events.length
        if (count > 0 && !fragment) resolve(count)
      },
      close: () => resolve(0),
    })
  })
}

test(
  'a client that only adds keys is refused, and deletes them after a restart',
  async () => {
    await fill(0n)
    await member.waitForLog('fill the memory')
    await member.end()
    member.start({ server: withHeap(HEAP_MIB / 2) })
    await waitFor('the exit', () => !member.isUp, TIMEOUT_MS)
    expect(member.exitCode).toBe(1)
    await member.waitForLog(`--max-old-space-size=${HEAP_MIB}`)

    await restart()
    const { count, header } = await channel.call(KV.range, { ...ALL, countOnly: true })
    const live = countEvents(header!.revision + 1)
    expect(await isAccepted(channel.call(KV.put, { key: ALL.key }))).toBe(false)
    await channel.call(KV.deleteRange, { ...ALL, prevKv: true }).catch(ignoreTimeout)
    expect(await Promise.all([live, countEvents(header!.revision + 1)])).toEqual([count, count])
    await waitForSpace()
  },
  TIMEOUT_MS,
)

if (IS_FULL)
  test(
    'a write whose ranges return more than the heap holds is applied, also after a restart',
    async () => {
      await restart(LONG_REQUESTS)
      const keys = 200 * HEAP_MIB
      await fill(0n, keys)
      const withReads = (key: string, reads: number) => ({
        success: [
          { requestPut: { key: Buffer.from(key) } },
          ...Array(reads).fill({ requestRange: ALL }),
        ],
      })
      // A response of up to 16 MiB is always returned.
      const fitting = Math.floor(160_000 / keys)
      const { responses } = await channel.call(KV.txn, withReads('a', fitting))
      const lengths = responses.slice(1).map(({ responseRange }) => responseRange!.kvs.length)
      expect(lengths).toEqual(Array(fitting).fill(keys))
      await expect(channel.call(KV.txn, withReads('b', 127))).rejects.toThrow(answerTooLarge.text)

      const client = connect({ endpoints: cluster.endpoints, env: {}, timeoutMs: TIMEOUT_MS })
      const commit = (key: string, reads: number) =>
        client
          .txn()
          .then(op.put(key, ''), ...Array(reads).fill(op.get({ prefix: 'k' })))
          .commit()
      try {
        await commit('c', fitting)
        await expect(commit('d', 127)).rejects.toMatchObject({ code: 'answer-too-large' })
      } finally {
        client.close()
      }
      await restart(LONG_REQUESTS)
      const written = { key: Buffer.from('a'), rangeEnd: Buffer.from('e'), countOnly: true }
      expect((await channel.call(KV.range, written)).count).toBe(4)
    },
    TIMEOUT_MS,
  )

if (IS_FULL)
  test(
    'a full member sorts and compares all its keys, for several clients at once',
    async () => {
      await restart(LONG_REQUESTS)
      await fill(0n)
      const sorted = (sortTarget: SortTarget) => ({
        ...ALL,
        sortTarget,
        sortOrder: SortOrder.DESCEND,
        limit: 1,
      })
      const { MOD, CREATE, KEY, VALUE } = SortTarget
      const reads = [MOD, CREATE, KEY, VALUE].map((target) =>
        channel.call(KV.range, sorted(target)),
      )
      const compare = [{ ...ALL, target: CompareTarget.VALUE, value: Buffer.from('value') }]
      const compares = [1, 2, 3].map(() => channel.call(KV.txn, { compare }))
      for (const { kvs } of await Promise.all(reads)) expect(kvs).toHaveLength(1)
      for (const { succeeded } of await Promise.all(compares)) expect(succeeded).toBe(true)
      const success = [{ requestRange: sorted(VALUE) }, { requestDeleteRange: { key: ALL.key } }]
      const { responses } = await channel.call(KV.txn, { compare, success })
      expect(responses[0]!.responseRange!.kvs).toHaveLength(1)
    },
    TIMEOUT_MS,
  )

test(
  'a lease whose keys fill the heap can be revoked',
  async () => {
    const { ID } = await channel.call(Lease.leaseGrant, { TTL: 3600 })
    await fill(ID)
    await restart()
    await channel.call(Lease.leaseRevoke, { ID }).catch(ignoreTimeout)
    await waitForSpace()
  },
  TIMEOUT_MS,
)

if (IS_FULL)
  test(
    'a client takes more locks with distinct names than the heap can hold',
    async () => {
      const client = connect({ endpoints: cluster.endpoints, env: {} })
      // Long names fill the heap sooner.
      const prefix = 'locks/'.padEnd(IS_FULL_SCALE ? 0 : 4_000, 'x')
      let [next, refusals] = [0, 0]
      const takeLocks = async () => {
        while (next < LOCKS) {
          const mutex = new Mutex(client, `${prefix}${next++}`)
          while (!(await isAccepted(mutex.using(async () => {})))) {
            refusals++
            await waitForSpace()
          }
        }
      }
      await Promise.all(Array.from({ length: 256 }, takeLocks)).finally(() => client.close())
      const metrics = await scrape(member.endpoint)
      expect(metrics['etcd_mvcc_put_total']).toBeGreaterThanOrEqual(LOCKS)
      if (IS_FULL_SCALE) expect(refusals).toBe(0)
    },
    TIMEOUT_MS,
  )
