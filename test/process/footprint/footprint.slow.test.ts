/**
 * No recipe leaves keys or memory behind, and none gets more expensive per call with more callers.
 * The member has its own process, so the heap and the processor time are those of the client.
 * `NAMES=100000` uses more names.
 */

import { setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'
import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, test } from '@jest/globals'
import { type Client, connect } from '../../../client/index.js'
import { sampleCases } from '../../support/depth.js'
import { ProcessCluster } from '../../support/processes/process-cluster.js'
import { type RecipeUse, USES } from './uses.js'

const NAMES = Number(process.env['NAMES'] ?? 300)
const CONCURRENCY = 50
/** A name that stays in memory then takes more than the limit, even if nothing else does. */
const NAME_LENGTH = 400
/** Less than any recipe object takes, and more than compiled code and resized tables add. */
const BYTES_PER_NAME_MAX = 150
const [FEW_CALLERS, MANY_CALLERS] = [40, 400]

setFlagsFromString('--expose-gc')
const collectGarbage = runInNewContext('gc') as () => void

let cluster: ProcessCluster
let client: Client
let serial = 0

beforeAll(async () => {
  // Optimized code is on the heap too, and keeps growing for thousands of names.
  setFlagsFromString('--no-opt')
  // A round in which V8 drops unused bytecode would hide a leak.
  setFlagsFromString('--no-flush-bytecode')
  cluster = await ProcessCluster.start(1, { flags: ['--storage=memory'] })
})
afterEach(() => client.close())
afterAll(() => {
  setFlagsFromString('--opt')
  setFlagsFromString('--flush-bytecode')
  return cluster.stop()
})

/** Returns the size of the heap. What the last calls have left goes only with a later round trip. */
async function measureHeap(): Promise<number> {
  for (let trip = 0; trip < 2; trip++) {
    await client.kv.get('pending responses')
    collectGarbage()
  }
  return process.memoryUsage().heapUsed
}

async function useNames(use: RecipeUse): Promise<void> {
  const last = serial + NAMES
  const work = async () => {
    while (serial < last)
      await use.once(client, Buffer.alloc(NAME_LENGTH, `${serial++}-`).toString())
  }
  await Promise.all(Array.from({ length: CONCURRENCY }, work))
}

/** Returns the requests and the microseconds of processor time per caller. */
async function measureCallers(call: () => Promise<unknown>, callers: number) {
  const countRequests = () =>
    Object.values(client.metrics().calls).reduce((sum, { succeeded }) => sum + succeeded, 0)
  const [requests, cpu] = [countRequests(), process.cpuUsage()]
  await Promise.all(Array.from({ length: callers }, call))
  const { user } = process.cpuUsage(cpu)
  return { requests: (countRequests() - requests) / callers, cpuUs: user / callers }
}

describe.each(sampleCases(Object.entries(USES), 3))('%s', (recipe, use) => {
  beforeEach(() => {
    client = connect({ endpoints: cluster.endpoints, timeoutMs: 60_000, namespace: `${recipe}/` })
  })

  test(
    'leaves no key and no memory for names that are gone',
    async () => {
      // A leak grows in every round; compiled code and tables grow in some.
      let leastBytes = Number.POSITIVE_INFINITY
      let bytes = await measureHeap()
      for (let round = 0; round < 8 && leastBytes >= BYTES_PER_NAME_MAX; round++) {
        const before = bytes
        await useNames(use)
        bytes = await measureHeap()
        leastBytes = Math.min(leastBytes, (bytes - before) / NAMES)
      }
      expect(leastBytes).toBeLessThan(BYTES_PER_NAME_MAX)
      const left = (await client.kv.getAll({ prefix: '' })).kvs
        .filter(({ keyString, lease }) => !(lease !== 0n && use.expiring?.test(keyString)))
        .filter(({ keyString }) => !use.stored?.test(keyString))
      expect(left.slice(0, 5).map(({ keyString }) => keyString)).toEqual([])
    },
    120_000 + 10 * NAMES,
  )

  if (use.share === undefined) return
  test('costs no more per call with ten times the callers', async () => {
    const measure = (callers: number) =>
      measureCallers(use.share!(client, `shared-${serial++}`), callers)
    const few = await measure(FEW_CALLERS)
    const many = await measure(MANY_CALLERS)
    expect(many.requests).toBeLessThanOrEqual(1.5 * few.requests + 0.5)
    // The first round also compiles the code, so only growth with the callers fails this.
    expect(many.cpuUs).toBeLessThan(3 * few.cpuUs + 200)
  })
})
