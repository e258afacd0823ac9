/** A released version and this one open each other's data directories, and restore each other's backups. */

import { rm } from 'node:fs/promises'
import { describe, expect, test } from '@jest/globals'
import type { ProcessCluster } from '../../support/processes/process-cluster.js'
import { describeReleased } from '../released-build.js'
import { type StoredKey, storedKeys } from '../stored-keys.js'
import {
  getServer,
  listBothWays,
  runConclave,
  startMember,
  startService,
  type Version,
} from '../versions.js'

/** Stores data with the features of 0.3, and returns all keys. None expires during a test. */
async function write(version: Version, cluster: ProcessCluster): Promise<StoredKey[]> {
  const app = await startService(version, cluster)
  await app.client.kv.put('expiring', 'v', { ttlSeconds: 3_600 })
  await app.once('migration', () => 42)
  const queue = app.queue<string>('mails', { dedupSeconds: 3_600 })
  await queue.setLimits({ concurrency: 2 })
  for (const id of ['b', 'a']) await queue.enqueue(id, { id, group: 'g', keepResult: true })
  await app.close()
  const reader = await startService(version, cluster)
  return storedKeys(reader.client).finally(() => reader.close())
}

/** Starts the stopped member, and checks what {@link write} has stored. */
async function expectData(
  version: Version,
  cluster: ProcessCluster,
  written: StoredKey[],
): Promise<void> {
  cluster.members[0]!.start({ server: await getServer(version) })
  await cluster.leader(true)
  const app = await startService(version, cluster)
  expect(await storedKeys(app.client)).toEqual(written)
  const { lease } = (await app.client.kv.get('expiring'))!
  expect((await app.client.lease.timeToLive(lease))?.ttlSeconds).toBeGreaterThanOrEqual(3_600)
  expect(await app.once('migration', () => 0)).toBe(42)
  const queue = app.queue<string>('mails')
  expect(await queue.getLimits()).toEqual({ concurrency: 2 })
  let count = 0
  queue.consume(() => ++count)
  expect([await queue.result('a'), await queue.result('b')]).toEqual([2, 1])
}

describeReleased('keys, leases, queues and results of once', () => {
  describe.each(listBothWays('0.3'))('pass from %s to %s', (from, to) => {
    test('in the data directory of a member that was killed', async () => {
      const cluster = await startMember(from)
      const written = await write(from, cluster)
      await cluster.members[0]!.end('SIGKILL')
      await expectData(to, cluster, written)
    })

    test('in a backup', async () => {
      const cluster = await startMember(from)
      const written = await write(from, cluster)
      const { name, dataDir, endpoint, peerUrl } = cluster.members[0]!
      const backup = `${dataDir}.db`
      await runConclave(from, 'snapshot', 'save', backup, `--endpoints=${endpoint}`)
      await cluster.members[0]!.end('SIGKILL')
      await rm(dataDir, { recursive: true })
      await runConclave(
        to,
        ...['snapshot', 'restore', backup, '--ran-until=now', `--data-dir=${dataDir}`],
        ...[`--name=${name}`, `--initial-cluster=${name}=${peerUrl}`],
        `--initial-advertise-peer-urls=${peerUrl}`,
      )
      await expectData(to, cluster, written)
    })
  })
})
