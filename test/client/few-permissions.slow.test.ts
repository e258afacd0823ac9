/** The client as a user who may use only a few keys. */

import { afterAll, beforeAll, expect, test } from '@jest/globals'
import { type Access, compare, op } from '../../client/index.js'
import { subject } from '../support/client/subject.js'
import { addUser, enableAuth, ROOT, removeAuth } from '../support/client/users.js'
import { expectFailure, takeEvents } from '../support/outcome.js'

subject(
  'a user with few permissions',
  (server) => {
    beforeAll(() => enableAuth(server.client))
    afterAll(async () => {
      await using root = server.connect({ auth: ROOT })
      await removeAuth(root)
    })
    const connectWith = async (access: Access, prefix = server.keyPrefix) => {
      const root = server.connect({ auth: ROOT })
      return server.connect({ auth: await addUser(root, server.keyPrefix, [[access, { prefix }]]) })
    }

    test('connects, syncs the members and writes without permission to read', async () => {
      const user = await connectWith('write')
      expect(await user.ready()).toEqual(await server.connect({ auth: ROOT }).ready())
      await user.cluster.sync()
      const lease = await user.lease.grant(60)
      await user.kv.put(`${server.keyPrefix}a`, '1', { lease })
      expect(await user.lease.keepAliveOnce(lease.id)).toBe(60)
      await user.lease.revoke(lease.id)
    })

    test('uses all keys of a namespace with permission for its prefix', async () => {
      const space = (await connectWith('readwrite')).namespace(server.keyPrefix)
      const { revision } = await space.kv.put('a', '1')
      const watcher = space.watch({ all: true }, { startRevision: revision })
      expect(await takeEvents(watcher, 1)).toHaveLength(1)
      const cache = space.cache({ all: true })
      await cache.ready()
      await space.kv.put('b', '2')
      expect(await cache.getAll(undefined, { consistent: true })).toHaveLength(2)
      expect(await space.kv.count({ fromKey: 'b' })).toBe(1)
    })

    test('puts keys with a TTL although their lease has a key that it may not write', async () => {
      const [{ kv }, root] = [await connectWith('write'), server.connect({ auth: ROOT })]
      const [key, ttl] = [`${server.keyPrefix}a`, { ttlSeconds: 3_600 }]
      await kv.put(key, '1', ttl)
      await root.kv.put('forbidden', '', { lease: (await root.kv.get(key))!.lease })
      await kv.put(`${key}b`, '2', ttl)
      expect((await expectFailure(kv.put('forbidden', '', ttl))).code).toBe('permission-denied')
    })

    // etcd 3.4.23 lets every user renew every lease.
    if (server.kind.name !== 'etcd')
      test('keeps its other leases if it may not renew some', async () => {
        const [user, root] = [await connectWith('write'), server.connect({ auth: ROOT })]
        const expected = Array.from({ length: 20 }, (_, i) =>
          i % 7 === 3 ? 'permission-denied' : 60,
        )
        const leases = await Promise.all(expected.map(() => user.lease.grant(60)))
        for (const [i, lease] of leases.entries())
          if (expected[i] !== 60) await root.kv.put(`other/${i}`, '', { lease })
        const renewals = leases.map(({ id }) =>
          user.lease.keepAliveOnce(id).catch(({ code }) => code),
        )
        expect(await Promise.all(renewals)).toEqual(expected)
      })

    test('gets errors that name the needed permissions, but no values', async () => {
      const user = await connectWith('readwrite')
      const puts = [...'abcdefgh'].map((key) => op.put(key, 'secret'))
      const cases: [() => Promise<unknown>, string][] = [
        [() => user.kv.get('a\n'), 'to read the key "a\\n".'],
        [() => user.kv.get('k'.repeat(500)), `"${'k'.repeat(120)}…"`],
        [() => user.kv.getAll({ all: true }), 'to read all keys.'],
        [() => user.kv.getAll({ fromKey: 'a' }), 'to read all keys from "a".'],
        [() => user.kv.getAll({ from: 'a', to: 'c' }), 'to read the keys from "a" to "c".'],
        [() => user.namespace('n/').kv.put('a', 'secret'), 'to write the key "n/a".'],
        [() => takeEvents(user.watch({ prefix: 'a/' }), 1), 'to read the prefix "a/".'],
        [
          () => user.txn().if(compare('a').missing()).else(op.delete('b')).commit(),
          'to read the key "a", write the key "b".',
        ],
        [
          () =>
            user
              .txn()
              .then(...puts)
              .commit(),
          'write the key "f", and 2 more.',
        ],
      ]
      for (const [act, expected] of cases) {
        const { code, message, etcd } = await expectFailure(act)
        expect([code, etcd?.text]).toEqual(['permission-denied', 'etcdserver: permission denied'])
        expect(message).toContain(expected)
        expect(message).not.toContain('secret')
      }
    })
  },
  { flags: ['--bcrypt-cost=4'] },
)
