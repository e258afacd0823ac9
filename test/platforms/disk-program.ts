/**
 * Takes a member on disk through everything that opens, locks, syncs or renames files, and prints
 * `ok`. Uses only the package's exports. Its argument is an empty directory.
 */

import assert from 'node:assert/strict'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { connect } from '../../client/index.js'
import { startServer } from '../../server/index.js'

const [directory, ...ports] = process.argv.slice(2) as [string, ...string[]]
const [clientUrl, peerUrl, joinerClientUrl, joinerPeerUrl] = ports.map(
  (port) => `http://127.0.0.1:${port}`,
) as [string, string, string, string]

function start(name: string, client: string, peer: string, more: object = {}) {
  return startServer({
    name,
    dataDir: join(directory, `${name}'s dätä`),
    listenClientUrls: [client],
    advertiseClientUrls: [client],
    listenPeerUrls: [peer],
    initialAdvertisePeerUrls: [peer],
    snapshotCount: 5,
    snapshotCatchupEntries: 0,
    ...more,
  })
}

async function withMember(use: (client: ReturnType<typeof connect>) => Promise<void>) {
  const server = await start('first', clientUrl, peerUrl)
  await server.ready()
  const client = connect({ endpoints: [clientUrl], timeoutMs: 60_000 })
  await use(client)
  client.close()
  await server.stop()
}

await withMember(async (client) => {
  await assert.rejects(start('first', joinerClientUrl, peerUrl), {
    code: 'ELOCKED',
    message: new RegExp(`process ${process.pid} `),
  })
  for (let i = 0; i < 20; i++) await client.kv.put(`large/${i}`, Buffer.alloc(500_000, i))
  // An unfinished backup keeps the first file open during both defragmentations.
  const backup = client.maintenance.snapshot()
  await backup.next()
  for (const round of ['one', 'two']) {
    await client.maintenance.defragment(clientUrl)
    await client.kv.put('round', round)
  }
  for await (const _ of backup);
  await client.maintenance.saveSnapshot(join(directory, 'backup.db'))
})

await withMember(async (client) => {
  assert.equal((await client.kv.get('round'))?.text(), 'two')
  await client.cluster.addLearner(joinerPeerUrl)
  const joiner = await start('joiner', joinerClientUrl, joinerPeerUrl, {
    initialClusterState: 'existing',
    initialCluster: { first: [peerUrl], joiner: [joinerPeerUrl] },
  })
  const reader = connect({ endpoints: [joinerClientUrl] })
  const read = () => reader.kv.get('round', { serializable: true }).catch(() => null)
  while ((await read())?.text() !== 'two') await sleep(50)
  reader.close()
  await joiner.stop()
})

console.log('ok')
