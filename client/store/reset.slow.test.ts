/** Tests clients whose store is replaced by an empty or an older one. */

import { describe, expect, test } from '@jest/globals'
import { createFakeMembers, flushPromises } from '../../test/support/client/fake-members.js'
import { ReplaceableStore } from '../../test/support/client/replaceable-store.js'
import { addUser, enableAuth } from '../../test/support/client/users.js'
import {
  type Client,
  ConclaveError,
  type ConnectOptions,
  op,
  type StoreReset,
  StoreResetError,
  type WatchBatch,
  type WatchOptions,
} from '../index.js'
import { etcdErrors } from '../wire/etcd-errors.js'

const resetOf = (client: Client) =>
  new Promise<StoreReset>((resolve) => client.on('store-reset', resolve))

/** Puts `count` values, to the keys `k/0` to `k/3` in turn. */
const fill = async (client: Client, count: number, value: string) => {
  for (let i = 0; i < count; i++) await client.kv.put(`k/${i % 4}`, `${value} ${i}`)
}

const KINDS: [string, ConnectOptions][] = [
  ['through the pipeline', {}],
  ['with unary calls', { pipeline: 'off' }],
]

describe.each(KINDS)('%s, when the store is replaced by an empty one', (_name, options) => {
  test('a watch fails with a StoreResetError, whose code is compacted', async () => {
    await using store = await ReplaceableStore.start()
    const client = store.connect(options)
    await fill(client, 20, 'old')
    const watcher = client.watch({ prefix: 'k/' })
    await watcher.created
    const [reset, error] = [
      resetOf(client),
      watcher
        .batches()
        .next()
        .catch((e) => e),
    ]
    await store.replace((writer) => writer.kv.put('k/0', 'new'))
    // The client makes no calls, so it is the watch that detects the reset.
    expect(await error).toMatchObject({ code: 'compacted', compactRevision: 1 })
    expect(await error).toBeInstanceOf(StoreResetError)
    const { previous, current } = await reset
    expect([previous.revision, current.revision]).toEqual([21, 2])
    const next = client.watch({ prefix: 'k/' }, { startRevision: 1 })
    const { value } = await next.batches().next()
    expect((value as WatchBatch).events[0]!.kv.text()).toBe('new')
  })

  test('a watch that lists its keys again reports existing and missing keys', async () => {
    await using store = await ReplaceableStore.start()
    const client = store.connect(options)
    await fill(client, 20, 'old')
    const watcher = client.watch({ prefix: 'k/' }, { onCompacted: 'relist' })
    await watcher.created
    await store.replace((writer) => fill(writer, 2, 'new'))
    const reported: string[] = []
    for await (const { type, kv, synthetic } of watcher) {
      reported.push(`${type} ${kv.keyString} ${kv.text()} ${synthetic}`)
      if (reported.length === 4) await client.kv.put('k/9', 'later')
      if (reported.length === 5) break
    }
    expect(reported).toEqual([
      'put k/0 new 0 true',
      'put k/1 new 1 true',
      'delete k/2  true',
      'delete k/3  true',
      'put k/9 later false',
    ])
  })

  test('a consistent read of a cache returns the new contents', async () => {
    await using store = await ReplaceableStore.start()
    const client = store.connect(options)
    await fill(client, 20, 'old')
    const cache = client.cache('k/', { decode: (kv) => kv.text() })
    await cache.ready()
    await store.replace((writer) => writer.kv.put('k/0', 'new'))
    expect(await cache.getAll(undefined, { consistent: true })).toEqual(['new'])
    await client.kv.put('k/1', 'later')
    expect(await cache.getAll(undefined, { consistent: true })).toEqual(['new', 'later'])
  })

  test('a new store is recognized by its history, even if its revision is higher', async () => {
    await using store = await ReplaceableStore.start()
    const client = store.connect(options)
    await fill(client, 20, 'old')
    const cache = client.cache('k/', { decode: (kv) => kv.text() })
    const watcher = client.watch({ prefix: 'k/' })
    await Promise.all([cache.ready(), watcher.created])
    const [reset, ended] = [
      resetOf(client),
      watcher
        .batches()
        .next()
        .catch((e) => e),
    ]
    await store.replace(async (writer) => {
      await writer.kv.put('k/0', 'new')
      for (let i = 0; i < 40; i++) await writer.kv.put('other', `${i}`)
    })
    await client.kv.put('other', 'by the client itself')
    expect((await reset).current.revision).toBeGreaterThan((await reset).previous.revision)
    expect(await ended).toMatchObject({ code: 'compacted' })
    expect(await cache.getAll(undefined, { consistent: true })).toEqual(['new'])
  })

  test('a new store is recognized by an empty value at the same revision', async () => {
    await using store = await ReplaceableStore.start()
    const client = store.connect(options)
    await client.kv.put('k/0', 'old')
    const cache = client.cache('k/', { decode: (kv) => kv.text() })
    await cache.ready()
    await store.replace((writer) => writer.kv.put('k/0', ''))
    expect(await cache.getAll(undefined, { consistent: true })).toEqual([''])
  })

  test('a consistent read returns the new values, even if the stores look alike', async () => {
    await using store = await ReplaceableStore.start()
    const client = store.connect(options)
    await fill(client, 4, 'old')
    const cache = client.cache('k/', { decode: (kv) => kv.text() })
    await cache.ready()
    await store.replace(async (writer) => {
      await fill(writer, 4, 'new')
      await writer.kv.put('other', 'more')
    })
    const now = await cache.getAll(undefined, { consistent: true })
    expect(now).toEqual(['new 0', 'new 1', 'new 2', 'new 3'])
  })

  test('a watch that is opened on the new store is not affected', async () => {
    await using store = await ReplaceableStore.start()
    const client = store.connect(options)
    await fill(client, 20, 'old')
    await store.replace()
    const reset = resetOf(client)
    const watcher = client.watch({ prefix: 'k/' })
    await Promise.all([reset, watcher.created])
    await client.kv.put('k/0', 'new')
    const { value } = await watcher[Symbol.asyncIterator]().next()
    expect(value!.kv.text()).toBe('new')
  })
})

test.each([
  ['only watches', false],
  ['has last written a key that it may not read', true],
])('a reset is reported to a user with few permissions who %s', async (_, writes) => {
  const createUser = async (admin: Client) => {
    const user = await addUser(admin, 'app', [
      ['read', 'watched'],
      ['write', 'written'],
    ])
    await enableAuth(admin)
    return user
  }
  await using store = await ReplaceableStore.start()
  const admin = store.connect()
  await fill(admin, 20, 'old')
  const client = store.connect({ auth: await createUser(admin), pipeline: 'off' })
  admin.close()
  const watcher = client.watch('watched')
  await watcher.created
  if (writes) await client.kv.put('written', '1')
  const failure = new Promise((resolve) => watcher.on('error', resolve))
  await store.replace(createUser)
  expect(await failure).toBeInstanceOf(StoreResetError)
})

const header = (revision: number, clusterId = 7n) => ({ header: { clusterId, revision } })
/** Returns a client that has seen revision 10, and records its resets. */
const createClient = async (count = 1) => {
  const sim = createFakeMembers(count)
  for (const member of sim.members) member.onPut = () => header(10)
  const resets: StoreReset[] = []
  sim.client.on('store-reset', (reset) => resets.push(reset))
  await sim.client.kv.put('k', 'v')
  return { ...sim, resets }
}

describe('no reset is reported', () => {
  test('for responses that arrive out of order, or from slow members', async () => {
    const { client, first, resets } = await createClient()
    let release = () => {}
    first.onPut = () => new Promise((resolve) => (release = () => resolve(header(11))))
    const slow = client.kv.put('k', 'slow')
    await flushPromises()
    first.onPut = () => header(12)
    await client.kv.put('k', 'quick')
    release()
    await slow
    const kvs = [{ key: Buffer.from('k'), value: Buffer.from('quick'), modRevision: 12 }]
    first.onRange = ({ serializable }) => ({ ...header(serializable ? 3 : 12), kvs })
    await client.kv.get('k', { serializable: true })
    first.onWatch = ({ createRequest }, stream) => {
      if (createRequest)
        stream.send({ watchId: createRequest.watchId, created: true, ...header(5) })
    }
    await client.watch('k').created
    await flushPromises()
    expect(resets).toEqual([])
  })

  describe('for a key that one revision puts and deletes', () => {
    const deletion = op.delete({ fromKey: 'gone' })
    const kv = { key: Buffer.from('gone'), value: Buffer.from('v'), modRevision: 11 }

    /** Opens a stream to a slow member, after which the client checks the store. */
    async function checkStore({ client, first, resets }: Awaited<ReturnType<typeof createClient>>) {
      const kvs = [{ ...kv, key: Buffer.from('k'), modRevision: 10 }]
      const read = new Promise<void>((resolve) => {
        first.onRange = ({ revision }) => {
          resolve()
          return { ...header(11), kvs: revision === 10 ? kvs : [] }
        }
      })
      first.onWatch = ({ createRequest }, stream) =>
        void stream.send({ watchId: createRequest!.watchId, created: true, ...header(5) })
      await Promise.all([client.watch('k').created, read])
      await flushPromises()
      return resets
    }

    test.each([
      ['transaction', () => deletion],
      ['nested transaction', (client: Client) => op.txn(client.txn().else(deletion))],
    ])('in a %s of the client', async (_, createOp) => {
      const sim = await createClient()
      sim.first.onTxn = () => ({ ...header(11), succeeded: true })
      await sim.client.txn().then(op.put('gone', 'v'), createOp(sim.client)).commit()
      expect(await checkStore(sim)).toEqual([])
    })

    test.each<[string, WatchOptions]>([
      ['omits deletions', { filters: ['no-delete'] }],
      ['gets the put at the end of a fragment', { fragment: true }],
    ])('if a watch %s', async (_, options) => {
      const sim = await createClient()
      sim.first.onWatch = ({ createRequest }, stream) => {
        if (createRequest === undefined) return
        const { watchId } = createRequest
        stream.send({ watchId, created: true, ...header(10) })
        stream.send({
          watchId,
          events: [{ kv }],
          fragment: options.fragment === true,
          ...header(11),
        })
      }
      const watcher = sim.client.watch('gone', options)
      await watcher.created
      await flushPromises()
      watcher.close()
      // The idle stream closes.
      await sim.clock.run(250)
      expect(await checkStore(sim)).toEqual([])
    })
  })

  test('for a server without cluster ids', async () => {
    const { client, first } = createFakeMembers(1)
    client.on('store-reset', () => expect('a reset').toBe('none'))
    for (const revision of [10, 4]) {
      first.onPut = () => header(revision, 0n)
      await client.kv.put('k', 'v')
    }
  })

  test('more than three times if responses come from several clusters in turn', async () => {
    const { client, first, resets } = await createClient()
    for (let i = 0; i < 20; i++) {
      first.onPut = () => header(20, BigInt(7 + (i % 2)))
      await client.kv.put('k', 'v')
    }
    expect(resets.length).toBeLessThanOrEqual(3)
  })
})

test('a lower revision in a linearizable response is reported before the call resolves', async () => {
  const { client, first } = createFakeMembers(1)
  const reported: string[] = []
  client.namespace('a/').on('store-reset', ({ previous, current }) => {
    reported.push(
      `${previous.clusterId}/${previous.revision} ${current.clusterId}/${current.revision}`,
    )
  })
  for (const revision of [10, 2, 3, 4]) {
    first.onPut = () => ({ header: { clusterId: 7n, revision } })
    const put = await client.kv.put('k', 'v')
    reported.push(`put ${put.revision}`)
  }
  expect(reported).toEqual(['put 10', '7/10 7/2', 'put 2', 'put 3', 'put 4'])
  expect(() => client.on('store-rest' as 'store-reset', () => {})).toThrow(ConclaveError)
})

test('a store that lacks a known revision is reported, even if it passes that revision at once', async () => {
  const { client, first, resets } = await createClient()
  const read = new Promise<void>((resolve) => {
    first.onRange = ({ key, revision }) => {
      if (revision === 10) throw etcdErrors.futureRev.error()
      resolve()
      return { ...header(11), kvs: [{ key, value: Buffer.from('new'), modRevision: 11 }] }
    }
  })
  first.onWatch = ({ createRequest }, stream) =>
    void stream.send({ watchId: createRequest!.watchId, created: true, ...header(9) })
  await Promise.all([client.watch('k', { onCompacted: 'relist' }).created, read])
  await flushPromises()
  expect(resets).toMatchObject([{ current: { revision: 11 } }])
})
