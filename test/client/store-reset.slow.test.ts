/** A data directory that is replaced by an older copy while clients stay connected. */

import { cp, rm } from 'node:fs/promises'
import { expect, test } from '@jest/globals'
import { type ConclaveError, type StoreReset, StoreResetError } from '../../client/index.js'
import { subject } from '../support/client/subject.js'

subject('a restored backup', (server) => {
  test('is noticed by watches, caches, leases and the application', async () => {
    const [member] = server.cluster.members
    const { dataDir } = member!
    const backup = `${dataDir}.backup`
    const restart = async (change: () => Promise<unknown>) => {
      await member!.end('SIGTERM')
      await change()
      member!.start()
      await server.cluster.leader()
    }
    const { client, keyPrefix } = server
    await client.kv.put(`${keyPrefix}kept`, 'old')
    await client.kv.put(`${keyPrefix}changed`, 'old')
    await restart(() => cp(dataDir, backup, { recursive: true }))

    await client.kv.put(`${keyPrefix}changed`, 'lost')
    const { revision } = await client.kv.put(`${keyPrefix}added`, 'lost')
    const lease = await client.lease.grant(60)
    const isLost = new Promise<ConclaveError>((onLost) => client.lease.keepAlive(lease, { onLost }))
    const plain = client.watch({ prefix: keyPrefix })
    const relisting = client.watch({ prefix: keyPrefix }, { onCompacted: 'relist' })
    const cache = client.cache(keyPrefix, { decode: (kv) => kv.text() })
    await Promise.all([plain.created, relisting.created, cache.ready()])
    const ended = plain
      .batches()
      .next()
      .catch((error) => error)
    const resets: StoreReset[] = []
    client.on('store-reset', (reset) => resets.push(reset))

    await restart(async () => {
      await rm(dataDir, { recursive: true })
      await cp(backup, dataDir, { recursive: true })
    })
    expect(await ended).toBeInstanceOf(StoreResetError)
    const reported: string[] = []
    for await (const { type, kv } of relisting) {
      reported.push(`${type} ${kv.keyString.slice(keyPrefix.length)} ${kv.text()}`)
      if (reported.length === 3) break
    }
    expect(reported).toEqual(['put changed old', 'put kept old', 'delete added '])
    expect(await cache.getAll(undefined, { consistent: true })).toEqual(['old', 'old'])
    expect((await isLost).code).toBe('lease-not-found')
    await client.kv.put(`${keyPrefix}changed`, 'new')
    expect(await cache.get(`${keyPrefix}changed`, { consistent: true })).toBe('new')
    expect(resets.map(({ previous }) => previous.revision)).toEqual([revision])
  }, 60_000)
})
