/** A released version and this one open each other's data directories, and restore each other's backups. */

import { rm } from 'node:fs/promises'
import { expect, test } from '@jest/globals'
import type { ProcessCluster } from '../../support/processes/process-cluster.js'
import { describeReleased } from '../released-build.js'
import { runConclave, startService, type Version } from '../versions.js'
import { listBothWays, loadMember, type StoredMember } from './stored-data.js'
import { type StoredKey, storedKeys } from './stored-keys.js'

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
  member: StoredMember,
  written: StoredKey[],
): Promise<void> {
  const app = await startService(version, await member.open(version))
  expect(await storedKeys(app.client)).toEqual(written)
  const { lease } = (await app.client.kv.get('expiring'))!
  expect((await app.client.lease.timeToLive(lease))?.ttlSeconds).toBeGreaterThanOrEqual(3_600)
  expect(await app.once('migration', () => 0)).toBe(42)
  const queue = app.queue<string>('mails')
  expect(await queue.getLimits()).toEqual({ concurrency: 2 })
  let count = 0
  queue.consume(() => ++count)
  expect([await queue.result('a'), await queue.result('b')]).toEqual([2, 1])
  await app.close()
  await member.end()
}

describeReleased('keys, leases, queues and results of once', () => {
  test.each(listBothWays('0.3'))(
    'pass from %s to %s after a kill, and in a backup',
    async (from, to) => {
      const { member, directory, written } = await loadMember(
        from,
        'backup',
        async (version, cluster, at) => {
          const keys = await write(version, cluster)
          await runConclave(
            version,
            'snapshot',
            'save',
            `${at}/backup.db`,
            `--endpoints=${cluster.endpoints}`,
          )
          return keys
        },
      )
      await expectData(to, member, written)

      const { name, dataDir, peerUrl } = member
      await rm(dataDir, { recursive: true })
      await runConclave(
        to,
        ...[
          'snapshot',
          'restore',
          `${directory}/backup.db`,
          '--ran-until=now',
          `--data-dir=${dataDir}`,
        ],
        ...[`--name=${name}`, `--initial-cluster=${name}=${peerUrl}`],
        `--initial-advertise-peer-urls=${peerUrl}`,
      )
      await expectData(to, member, written)
    },
  )
})
