/** Reads from memory: a cache, and a registry with many instances. */

import { Registry } from '../../recipes/index.js'
import { runInBatches } from '../../test/support/batches.js'
import { Tally } from '../closed-loop.js'
import { createScenarioResult, runClosedLoop, type Scenario } from './scenario.js'

const KEYS = 10_000
const INSTANCES = 10_000
/** Number of reads between two time checks. */
const READS = 1_000

/** Reads single keys from a cache of 10,000 keys. */
export const cacheReads: Scenario = async (context) => {
  const client = context.client()
  const key = (i: number) => `${context.scope}cached/${i % KEYS}`
  await runInBatches(KEYS, (i) => client.kv.put(key(i), 'value'))
  await using cache = client.cache(`${context.scope}cached/`)
  await cache.ready()
  const tally = new Tally()
  const startedMs = performance.now()
  let reads = 0
  while (performance.now() - startedMs < context.seconds * 1000)
    for (let i = 0; i < READS; i++) if (cache.get(key(reads++)) === undefined) tally.failures++
  tally.seconds = (performance.now() - startedMs) / 1000
  return { ...createScenarioResult(tally), operations: reads }
}

/** Same as `cacheReads`, with consistent reads, which see all writes acknowledged before them. */
export const cacheConsistentReads: Scenario = async (context) => {
  const client = context.client()
  const key = `${context.scope}cached/one`
  await client.kv.put(key, 'value')
  await using cache = client.cache(`${context.scope}cached/`)
  await cache.ready()
  return await runClosedLoop(context, 100, () => cache.get(key, { consistent: true }))
}

/**
 * One client registers 10,000 instances while another watches them. Each registration is an
 * operation. The notes include the rate at which the second client can then pick instances.
 */
export const registrations: Scenario = async (context) => {
  const registry = new Registry(context.client(), `${context.scope}services`, { ttlSeconds: 60 })
  const viewer = new Registry(context.client(), `${context.scope}services`)
  const view = viewer.service('orders', { instancesMax: 2 * INSTANCES })
  await view.ready()
  const seen = new Promise<void>((resolve) => {
    let up = 0
    view.on('up', () => {
      if (++up === INSTANCES) resolve()
    })
  })
  const before = process.memoryUsage().heapUsed
  const tally = new Tally()
  const startedMs = performance.now()
  await runInBatches(INSTANCES, async (i) => {
    const beganMs = performance.now()
    const instance = { name: 'orders', id: `i${i}`, address: '10.0.0.1', port: 1 + (i % 65_535) }
    await registry.register(instance)
    tally.record(performance.now() - beganMs)
  })
  tally.seconds = (performance.now() - startedMs) / 1000
  const registeredMs = performance.now()
  await seen
  const lagMs = performance.now() - registeredMs
  const bytes = (process.memoryUsage().heapUsed - before) / INSTANCES
  const picks = pickRate(() => view.pick().done(), context.seconds)
  const notes = { 'view behind ms': lagMs, 'bytes each, both sides': bytes, 'picks/s': picks }
  await viewer.close()
  await registry.close()
  return createScenarioResult(tally, notes)
}

function pickRate(pick: () => void, seconds: number): number {
  const startedMs = performance.now()
  let picks = 0
  while (performance.now() - startedMs < seconds * 1000) {
    for (let i = 0; i < READS; i++) pick()
    picks += READS
  }
  return picks / seconds
}
