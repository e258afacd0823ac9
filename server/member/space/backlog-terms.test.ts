/** A member limits a backlog by the terms in the request. */

import { afterEach, expect, jest, test } from '@jest/globals'
import { type Keyspace, op } from '../../../client/index.js'
import type { BacklogTerms } from '../../../client/wire/generated/rpc.js'
import { KV } from '../../../client/wire/methods.js'
import { ClusterSimulation } from '../../../test/support/simulated-cluster/cluster-simulation.js'
import { RecipeSimulation } from '../../../test/support/simulated-cluster/recipe-simulation.js'
import { Store } from '../../mvcc/store.js'
import { BacklogLimit } from './backlog-limit.js'

const TERMS: BacklogTerms = {
  keysMax: 1_000,
  versions: 9,
  laterVersions: 6,
  versionBytes: 160,
  liveKeys: 3,
  parts: [],
}

let sim: RecipeSimulation

async function start(quotaBackendBytes = -1, pipeline: 'auto' | 'off' = 'auto') {
  sim = new RecipeSimulation(await ClusterSimulation.start(1, { quotaBackendBytes }))
  return sim.worker('a', undefined, pipeline).client
}

afterEach(() => {
  jest.restoreAllMocks()
  return sim.stop()
})

/** Resolves with 'added', or with the code and message of the error. */
function add(client: Keyspace, prefix: string, terms?: Partial<BacklogTerms>, id = 0) {
  const txn = client.txn().addsToBacklog(prefix, terms && { ...TERMS, ...terms })
  const added = txn.then(op.put(prefix + id, '')).commit()
  return sim.settle(
    added.then(
      () => 'added',
      ({ code, message }) => `${code}: ${message}`,
    ),
  )
}

function setLength(count: number): void {
  jest.spyOn(Store.prototype, 'keyCount', 'get').mockReturnValue(count)
  jest.spyOn(Store.prototype, 'estimateLive').mockReturnValue({ count, bytes: 0 })
}

test.each(['auto', 'off'] as const)('a limit holds in a namespace, pipeline %s', async (mode) => {
  const client = (await start(-1, mode)).namespace('shop/')
  for (const id of [1, 2]) expect(await add(client, 'q/v', { keysMax: 2 }, id)).toBe('added')
  expect(await add(client, 'q/v', { keysMax: 2 })).toMatch(/^no-space.*the limit is 2\./)
  expect(await sim.keys()).toEqual(['shop/q/v1', 'shop/q/v2'])
})

test('any prefix can have a long backlog', async () => {
  const client = await start()
  setLength(4_500_000)
  expect(await add(client, 'mail/', { keysMax: 5_000_000 })).toBe('added')
})

test.each([
  [100, { versions: 100 }, /^no-space/],
  [100, { versionBytes: 2_000 }, /^no-space/],
  [900, { versions: 3, laterVersions: 1 }, /^added/],
  [900, { versionBytes: 10 }, /^added/],
  [680, {}, /^added/],
  [720, {}, /^no-space/],
])('%i entries with the terms %j in 1 MiB: %s', async (count, terms, outcome) => {
  const client = await start(2 ** 20)
  setLength(count)
  expect(await add(client, 'q/v', terms)).toMatch(outcome)
})

test('a transaction without terms is an ordinary write', async () => {
  const client = await start()
  setLength(5_000_000)
  expect(await add(client, 'q/v')).toBe('added')
})

test.each<[string, Partial<BacklogTerms>]>([
  ['keys_max', { keysMax: 0 }],
  ['keys_max', { keysMax: 2 ** 32 - 1 }],
  ['versions', { versions: 0 }],
  ['versions', { versions: 1_001 }],
  ['later_versions', { laterVersions: 10 }],
  ['version_bytes', { versionBytes: 65_537 }],
  ['live_keys', { liveKeys: 0 }],
  ['the number of parts', { parts: Array(9).fill(Buffer.from('a')) }],
  ['the size in bytes', { parts: Array(1_000).fill(Buffer.from('a')) }],
  ['the length of a part', { parts: [Buffer.alloc(65)] }],
])('rejects %s out of range, and accepts the next write (%#)', async (name, terms) => {
  const client = await start()
  expect(await add(client, 'q/', terms)).toMatch(new RegExp(`^invalid-argument.*: ${name} must be`))
  await add(client, 'q/', {}, 1)
  expect(await sim.keys()).toEqual(['q/1'])
})

test('malformed terms are rejected, but applied once they are in the log', async () => {
  const client = await start()
  const key = Buffer.from('q/')
  const txn = { success: [{ requestPut: { key } }], backlogPrefix: key, backlogTerms: Buffer.of(8) }
  const send = () => client.rpc(KV.txn, txn, { intent: 'write' })
  expect((await sim.failure(send())).message).toContain('must be an encoded BacklogTerms')
  jest.spyOn(BacklogLimit.prototype, 'admit').mockReturnValue(() => {})
  await sim.settle(send())
  expect(await sim.keys()).toEqual(['q/'])
})
