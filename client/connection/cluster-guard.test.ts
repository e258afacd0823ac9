/** Tests clients whose endpoints belong to different clusters, or whose cluster is replaced. */

import { expect, test } from '@jest/globals'
import { createFakeMembers, flushPromises } from '../../test/support/client/fake-members.js'
import { expectFailure } from '../../test/support/outcome.js'
import type { StoreReset } from '../index.js'

/**
 * Creates one member per cluster id, and a client that records its warnings. Warnings show cluster
 * ids in hex: `0xan` is cluster a.
 */
function createMembers(...clusterIds: bigint[]) {
  const warnings: string[] = []
  const ignore = () => {}
  const log = {
    debug: ignore,
    info: ignore,
    warn: (text: string) => warnings.push(text),
    error: ignore,
  }
  const sim = createFakeMembers(clusterIds.length, { log, timeoutMs: 1_000 })
  const resets: StoreReset[] = []
  sim.client.on('store-reset', (reset) => resets.push(reset))
  const setClusterId = (i: number, clusterId: bigint) => {
    const respond = () => ({ header: { clusterId, revision: 7 } })
    Object.assign(sim.members[i]!, { onPut: respond, onRange: respond, onStatus: respond })
    sim.members[i]!.onWatch = ({ createRequest }, stream) => {
      if (createRequest)
        stream.send({ watchId: createRequest.watchId, created: true, ...respond() })
    }
  }
  for (const [i, clusterId] of clusterIds.entries()) setClusterId(i, clusterId)
  return { ...sim, warnings, resets, setClusterId }
}

test('a warning names the endpoints and their clusters after the first call', async () => {
  const { client, warnings } = createMembers(0xan, 0xan, 0xbn)
  for (let i = 0; i < 3; i++) await client.kv.put('k', 'v')
  await flushPromises()
  expect(warnings).toEqual([expect.stringMatching(/: a, b to cluster a, c to cluster b\./)])
})

test('endpoints of one cluster cause no warning', async () => {
  const { client, clock, warnings } = createMembers(0xan, 0xan)
  await client.kv.put('k', 'v')
  await flushPromises()
  client.close()
  expect([warnings, clock.timerCount]).toEqual([[], 0])
})

test('a client does not move to another cluster when its own fails', async () => {
  const { client, clock, members, resets } = createMembers(0xan, 0xbn)
  await client.kv.put('k', 'v')
  await flushPromises()
  members[0]!.isUp = false
  const watcher = client.watch('k')
  const failures = [expectFailure(client.kv.put('k', 'v')), expectFailure(client.kv.get('k'))]
  await clock.run(60_000)
  for (const failure of failures) expect((await failure).code).toBe('unavailable')
  expect([members[1]!.puts, members[1]!.ranges, members[1]!.watches.length]).toEqual([0, 0, 0])
  members[0]!.isUp = true
  await clock.run(3_000)
  expect(await watcher.created).toBe(7)
  await client.kv.put('k', 'v')
  expect(resets).toEqual([])
  client.close()
  expect(clock.timerCount).toBe(0)
})

test('a write is not sent to an endpoint before its cluster has been checked', async () => {
  const { client, clock, members, warnings } = createMembers(0xan, 0xbn)
  members[1]!.isUp = false
  await client.kv.put('k', 'v')
  await flushPromises()
  expect(warnings).toEqual([])
  Object.assign(members[0]!, { isUp: false })
  Object.assign(members[1]!, { isUp: true })
  const put = expectFailure(client.kv.put('k', 'v'))
  await clock.run(2_000)
  expect(await put).toMatchObject({ code: 'unavailable', outcomeUnknown: false })
  expect([members[1]!.puts, warnings.length]).toEqual([0, 1])
})

test('a client follows its endpoints when their cluster is replaced', async () => {
  const { client, members, resets, warnings, setClusterId } = createMembers(0xan, 0xan, 0xan)
  await client.kv.put('k', 'v')
  await flushPromises()
  for (const i of [0, 1]) setClusterId(i, 0xbn)
  members[2]!.isUp = false
  await client.kv.put('k', 'v')
  expect(resets.map(({ current }) => current.clusterId)).toEqual([0xbn])
  expect(warnings).toEqual([expect.stringMatching(/^The store was replaced/)])
})

test('a client stops using a member that restarts as a cluster of its own', async () => {
  const { client, members, resets, warnings, setClusterId } = createMembers(0xan, 0xan)
  await client.kv.get('k')
  await flushPromises()
  setClusterId(0, 0xbn)
  await client.kv.get('k')
  await client.kv.put('k', 'v')
  expect(members.map(({ puts }) => puts)).toEqual([0, 1])
  expect([resets.length, warnings.length]).toEqual([0, 1])
})
