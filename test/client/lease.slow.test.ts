/** Leases: grant, renewal and loss. */

import { expect, test } from '@jest/globals'
import { type ConclaveError, compare, op } from '../../client/index.js'
import { subject } from '../support/client/subject.js'
import { expectFailure } from '../support/outcome.js'

subject('lease', (server) => {
  test('keys with ttlSeconds share leases, and expire', async () => {
    const view = server.client.namespace(server.keyPrefix)
    const keys = Array.from({ length: 50 }, (_, i) => `${i}`)
    await Promise.all(keys.map((key) => view.kv.put(key, '', { ttlSeconds: 600 })))
    const { kvs } = await view.kv.getAll({ all: true })
    expect(new Set(kvs.map(({ lease }) => lease)).size).toBeLessThanOrEqual(2)
    expect((await view.lease.timeToLive(kvs[0]!.lease)).grantedTtlSeconds).toBeGreaterThanOrEqual(
      600,
    )
    const { revision } = await view.kv.create('short', '', { ttlSeconds: 1 })
    for await (const _ of view.watch('short', { startRevision: revision + 1 })) break
    expect(await view.kv.count({ all: true })).toBe(50)
  })

  test('a revoked lease deletes its keys', async () => {
    const lease = await server.client.lease.grant(60)
    expect(lease.ttlSeconds).toBe(60)
    await server.client.kv.put(`${server.keyPrefix}a`, '1', { lease: lease.id })
    const life = await server.client.lease.timeToLive(lease.id, { keys: true })
    expect(life.grantedTtlSeconds).toBe(60)
    expect(life.keys.map((key) => Buffer.from(key).toString())).toEqual([`${server.keyPrefix}a`])
    expect(await server.client.lease.list()).toContain(lease.id)
    await server.client.lease.revoke(lease.id)
    expect(await server.client.kv.get(`${server.keyPrefix}a`)).toBeNull()
    expect(await expectFailure(server.client.lease.revoke(lease.id))).toMatchObject({
      code: 'lease-not-found',
    })
    expect(await expectFailure(server.client.lease.timeToLive(lease.id))).toMatchObject({
      code: 'lease-not-found',
    })
    expect(await expectFailure(server.client.lease.keepAliveOnce(lease.id))).toMatchObject({
      code: 'lease-not-found',
    })
    expect(
      await expectFailure(server.client.kv.put(`${server.keyPrefix}a`, '1', { lease: lease.id })),
    ).toMatchObject({
      code: 'lease-not-found',
      outcomeUnknown: false,
    })
  })

  test('a lease can be passed instead of its id, including in a namespace', async () => {
    const { client, keyPrefix } = server
    const names = client.namespace(keyPrefix)
    for (const view of [client, names]) {
      const prefix = view === names ? '' : keyPrefix
      const lease = await view.lease.grant(60)
      await view.kv.put(`${prefix}put`, '1', { lease })
      await view
        .txn()
        .then(op.put(`${prefix}txn`, '1', { lease }))
        .commit()
      await view.kv.create(`${prefix}created`, '1', { lease })
      await view.kv.update(`${prefix}created`, () => '2', { lease })
      const { succeeded } = await view
        .txn()
        .if(compare(`${prefix}put`).lease('=', lease), compare(`${prefix}txn`).lease('=', lease.id))
        .commit()
      expect(succeeded).toBe(true)
      expect(await view.lease.keepAliveOnce(lease)).toBe(60)
      expect((await view.lease.timeToLive(lease, { keys: true })).keys).toHaveLength(3)
      await view.lease.revoke(lease)
      expect(await view.kv.get(`${prefix}created`)).toBeNull()
    }
  })

  test('`await using` revokes a lease at the end of its block, even if the lease has already ended', async () => {
    const { client, keyPrefix } = server
    {
      await using lease = await client.lease.grant(60)
      await using _alive = client.lease.keepAlive(lease)
      await client.kv.put(`${keyPrefix}block`, '1', { lease })
    }
    expect(await client.kv.get(`${keyPrefix}block`)).toBeNull()
    {
      await using lease = await client.lease.grant(60)
      expect(Object.keys(lease)).toEqual(['id', 'ttlSeconds', 'grantedAtMs'])
      await client.lease.revoke(lease)
    }
  })

  test('a lease can be granted with a chosen id, but only once', async () => {
    const id = BigInt(Date.now()) * 1000n + 7n
    expect((await server.client.lease.grant(60, { id })).id).toBe(id)
    expect(await expectFailure(server.client.lease.grant(60, { id }))).toMatchObject({
      code: 'lease-exists',
    })
    expect(await server.client.lease.keepAliveOnce(id)).toBe(60)
  })

  test('a lease stays alive while it is renewed, and its loss is reported once', async () => {
    const lease = await server.client.lease.grant(2)
    await server.client.kv.put(`${server.keyPrefix}a`, '1', { lease: lease.id })
    let renewals = 0
    let enough: () => void = () => {}
    const often = new Promise<void>((resolve) => {
      enough = resolve
    })
    let sentAtMs = lease.grantedAtMs
    const lost = new Promise<ConclaveError>((resolve) => {
      server.client.lease.keepAlive(lease, {
        onRenewed(sentMs, ttlSeconds) {
          expect(sentMs).toBeGreaterThanOrEqual(sentAtMs)
          expect(ttlSeconds).toBe(lease.ttlSeconds)
          sentAtMs = sentMs
          if (++renewals === 4) enough()
        },
        onLost: resolve,
      })
    })
    await often
    expect(server.client.clock.now() - lease.grantedAtMs).toBeGreaterThan(lease.ttlSeconds * 1000)
    expect(await server.client.kv.get(`${server.keyPrefix}a`)).not.toBeNull()
    await server.client.lease.revoke(lease.id)
    expect((await lost).code).toBe('lease-not-found')
  })

  test('many leases are renewed together', async () => {
    const leases = await Promise.all(
      Array.from({ length: 50 }, () => server.client.lease.grant(60)),
    )
    const alive = await Promise.all(
      leases.map(
        (lease) =>
          new Promise<bigint>((resolve) => {
            const keepAlive = server.client.lease.keepAlive(lease, {
              onRenewed() {
                keepAlive.close()
                resolve(lease.id)
              },
            })
          }),
      ),
    )
    expect(alive).toEqual(leases.map((lease) => lease.id))
  })
})
