/** What the only member serves right after a crash, on a real disk. */

import { cpSync } from 'node:fs'
import { expect, test } from '@jest/globals'
import { Auth, KV, Lease } from '../../client/wire/methods.js'
import { startServer } from '../../server/index.js'
import { cleanups } from '../support/cleanups.js'
import { createFolderPath } from '../support/cluster-folder.js'

async function start(dataDir: string) {
  const server = await startServer({
    dataDir,
    listenClientUrls: [],
    listenPeerUrls: ['http://127.0.0.1:0'],
    backendBatchIntervalMs: 60_000,
  })
  cleanups.push(() => server.stop())
  return { server, channel: server.transport.connect('') }
}

test('its first responses have all that it has acknowledged', async () => {
  const [dataDir, crashed, key] = [createFolderPath(), createFolderPath(), Buffer.from('k')]
  const before = await start(dataDir)
  await before.server.ready()
  await before.channel.call(Auth.roleAdd, { name: 'reader' })
  await before.channel.call(Lease.leaseGrant, { ID: 7n, TTL: 600 })
  await before.channel.call(KV.put, { key })
  cpSync(dataDir, crashed, { recursive: true, filter: (path) => !path.includes('LOCK') })

  const { channel } = await start(crashed)
  expect(
    await Promise.all([
      channel.call(KV.range, { key, serializable: true }),
      channel.call(Lease.leaseLeases, {}),
      channel.call(Auth.roleList, {}),
    ]),
  ).toMatchObject([{ count: 1 }, { leases: [{ ID: 7n }] }, { roles: ['reader'] }])
})
