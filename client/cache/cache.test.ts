/** Tests caches with fake members, in virtual time. */

import { describe, expect, test } from '@jest/globals'
import {
  createFakeMembers,
  type FakeMember,
  flushPromises,
} from '../../test/support/client/fake-members.js'
import type { ConclaveError } from '../errors.js'
import { etcdErrors } from '../wire/etcd-errors.js'
import { EventType } from '../wire/generated/kv.js'
import { isProgressReliable } from './cache-catch-up.js'

const kv = (key: string, modRevision: number, value = `v${modRevision}`, createRevision = 1) => ({
  key: Buffer.from(key),
  value: Buffer.from(value),
  modRevision,
  createRevision,
})
const put = (key: string, revision: number) => ({ kv: kv(key, revision) })
const deletion = (key: string, revision: number) => ({
  type: EventType.DELETE,
  kv: { key: Buffer.from(key), modRevision: revision },
})

/** Makes the member respond to reads with these keys at this revision, and confirm every watch. */
const serveKeys = (member: FakeMember, revision: number, ...kvs: ReturnType<typeof kv>[]) => {
  member.onRange = ({ countOnly, minModRevision }) => ({
    header: { revision },
    count: kvs.length,
    kvs: countOnly ? [] : kvs.filter((one) => one.modRevision >= minModRevision),
  })
  member.onWatch = ({ createRequest }, stream) => {
    if (createRequest === undefined) return
    stream.send({ watchId: createRequest.watchId, created: true, header: { revision } })
  }
}

/** Returns a cache of `k/` that is ready, and the stream of its watch. */
const createReadyCache = async (...kvs: ReturnType<typeof kv>[]) => {
  const sim = createFakeMembers(2, { pipeline: 'off' })
  for (const member of sim.members) serveKeys(member, 10, ...kvs)
  const cache = sim.client.cache('k/')
  const received: string[] = []
  cache.on('change', ({ type, keyString, before, after, synthetic }) => {
    received.push(`${type} ${keyString} ${before?.text()} ${after?.text()}${synthetic ? ' !' : ''}`)
  })
  await cache.ready()
  await flushPromises()
  const stream = sim.first.watches[0]!
  const watchId = stream.received[0]!.createRequest!.watchId
  return { ...sim, cache, received, stream, watchId }
}

const code = (promise: Promise<unknown>) =>
  promise.then(String, (error: ConclaveError) => error.code)
const codeOf = (read: () => unknown) => {
  try {
    return read()
  } catch (error) {
    return (error as ConclaveError).code
  }
}

describe('a cache', () => {
  test('contains the listed keys, and applies events from the next revision on', async () => {
    const { cache, received, stream, watchId } = await createReadyCache(kv('k/b', 4), kv('k/a', 7))
    expect(stream.received[0]!.createRequest!.startRevision).toBe(11)
    expect([cache.revision, cache.size]).toEqual([10, 2])
    expect([cache.get('k/a')?.text(), cache.get('k/x'), cache.has('k/b')]).toEqual([
      'v7',
      undefined,
      true,
    ])
    stream.send({ watchId, events: [put('k/c', 11), deletion('k/b', 12)] })
    await flushPromises()
    expect([...cache.entries()].map(([key, { modRevision }]) => [key, modRevision])).toEqual([
      ['k/a', 7],
      ['k/c', 11],
    ])
    expect(cache.revision).toBe(12)
    expect(received).toEqual(['put k/c undefined v11', 'delete k/b v4 undefined'])
  })

  test('applies all changes made at one revision before it emits the first of them', async () => {
    const { cache, stream, watchId } = await createReadyCache()
    const seen: unknown[] = []
    cache.on('change', ({ revision }) => seen.push([revision, cache.revision, cache.size]))
    stream.send({ watchId, events: [put('k/a', 11), put('k/b', 11), put('k/c', 12)] })
    await flushPromises()
    expect(seen).toEqual([
      [11, 11, 2],
      [11, 11, 2],
      [12, 12, 3],
    ])
  })

  test('can be read in part, and rejects keys outside its range', async () => {
    const { cache } = await createReadyCache(kv('k/a/1', 1), kv('k/a/2', 2), kv('k/b', 3))
    expect(cache.getAll('k/a/').map((one) => one.modRevision)).toEqual([1, 2])
    expect(cache.getAll({ from: 'k/a/2', to: 'k/c' }).map((one) => one.modRevision)).toEqual([2, 3])
    for (const read of [() => cache.get('other'), () => cache.getAll('k'), () => cache.get('')])
      expect(codeOf(read)).toBe('invalid-argument')
  })

  test('decodes a value once, on first use', async () => {
    const { client, first } = createFakeMembers(1, { pipeline: 'off' })
    serveKeys(first, 10, kv('k/a', 4, '{"x":1}'), kv('k/b', 5, 'no json'))
    let times = 0
    const cache = client.cache('k/', {
      decode: (one) => {
        times++
        return one.json<{ x: number }>()
      },
    })
    await cache.ready()
    expect([times, cache.get('k/a')?.x, cache.get('k/a')?.x, times]).toEqual([0, 1, 1, 1])
    expect(() => cache.get('k/b')).toThrow('is not JSON')
    expect(cache.size).toBe(2)
  })

  test('cannot be read before it is ready or after it is closed', async () => {
    const { client, clock, first } = createFakeMembers(1, { pipeline: 'off' })
    serveKeys(first, 10)
    const cache = client.cache('k/')
    const waiting = code(cache.waitFor(99))
    expect(codeOf(() => cache.get('k/a'))).toBe('failed-precondition')
    await cache.ready()
    cache.close()
    expect(codeOf(() => cache.get('k/a'))).toBe('closed')
    expect(() => cache.get('k/a')).toThrow(/cache is closed/)
    expect(await waiting).toBe('closed')
    expect(await code(cache.ready())).toBe('closed')
    await flushPromises()
    clock.advance(250)
    expect(clock.timerCount).toBe(0)
  })

  test('fails if its range has too many keys, at the start or later', async () => {
    const { client, first } = createFakeMembers(1, { pipeline: 'off' })
    serveKeys(first, 10, kv('k/a', 1), kv('k/b', 2))
    expect(await code(client.cache('k/', { keysMax: 1 }).ready())).toBe('too-many-keys')
    const cache = client.cache('k/', { keysMax: 2 })
    const errors: string[] = []
    cache.on('error', (error) => errors.push(error.code))
    await cache.ready()
    await flushPromises()
    const stream = first.watches.at(-1)!
    const { watchId } = stream.received.at(-1)!.createRequest!
    stream.send({ watchId, events: [put('k/c', 11)] })
    await flushPromises()
    expect(errors).toEqual(['too-many-keys'])
    expect(codeOf(() => cache.size)).toBe('too-many-keys')
  })

  test('that reopens itself keeps its copy after a failure, and reports the differences', async () => {
    const { client, clock, members } = createFakeMembers(1, { pipeline: 'off' })
    const member = members[0]!
    serveKeys(member, 10, kv('k/a', 1), kv('k/b', 2))
    const cache = client.cache('k/', { keysMax: 2 }).reopenAfterFailures(5_000)
    const received: string[] = []
    cache.on('error', ({ code }) => received.push(code))
    cache.on('reconnected', () => received.push('reconnected'))
    cache.on('change', (one) => received.push(`${one.type} ${one.keyString} ${one.synthetic}`))
    await cache.ready()
    await flushPromises()
    const stream = member.watches.at(-1)!
    const { watchId } = stream.received.at(-1)!.createRequest!
    stream.send({ watchId, events: [put('k/a', 11), put('k/c', 11)] })
    await flushPromises()
    expect([cache.revision, cache.getAll().map((one) => one.text())]).toEqual([10, ['v1', 'v2']])
    expect(await code(cache.waitFor(11))).toBe('too-many-keys')
    serveKeys(member, 12, kv('k/b', 2), kv('k/c', 11))
    clock.advance(500)
    await flushPromises()
    expect(await cache.waitFor(12)).toBe(12)
    expect(received).toEqual(['too-many-keys', 'reconnected', 'put k/c true', 'delete k/a true'])
    cache.close()
  })

  test('ends without an error event when the client is closed', async () => {
    const { cache, client, clock } = await createReadyCache(kv('k/a', 1))
    const received: string[] = []
    cache.on('end', () => received.push('end'))
    client.close()
    await flushPromises()
    expect(codeOf(() => cache.get('k/a'))).toBe('closed')
    expect(received).toEqual(['end'])
    expect(clock.timerCount).toBe(0)
  })
})

describe('a cache whose watch stream breaks', () => {
  test('keeps its contents and resumes from the next revision', async () => {
    const { cache, clock, members, stream, watchId } = await createReadyCache(kv('k/a', 1))
    const received: string[] = []
    cache.on('disconnected', () => received.push('disconnected'))
    cache.on('reconnected', () => received.push('reconnected'))
    stream.send({ watchId, events: [put('k/b', 15)] })
    await flushPromises()
    stream.fail(etcdErrors.stopped.error())
    await flushPromises()
    expect(cache.size).toBe(2)
    await clock.run(100)
    const [resumed] = members[1]!.watches[0]!.received
    expect(resumed!.createRequest!.startRevision).toBe(16)
    await flushPromises()
    expect(received).toEqual(['disconnected', 'reconnected'])
  })

  test('lists its range again if the changes it missed have been compacted', async () => {
    const { cache, clock, received, members, stream } = await createReadyCache(
      kv('k/a', 1),
      kv('k/b', 2),
      kv('k/c', 3),
    )
    const relisted: unknown[] = []
    cache.on('relisted', (event) => relisted.push(event))
    serveKeys(members[1]!, 50, kv('k/a', 1), kv('k/c', 40), kv('k/d', 41))
    const { onWatch } = members[1]!
    members[1]!.onWatch = (request, other) => {
      onWatch(request, other)
      const { watchId, startRevision = 0 } = request.createRequest ?? {}
      if (startRevision < 45) other.send({ watchId: watchId!, canceled: true, compactRevision: 45 })
    }
    stream.fail(etcdErrors.stopped.error())
    await clock.run(100)
    await flushPromises()
    expect(relisted).toEqual([{ revision: 50, compactRevision: 45 }])
    expect(received).toEqual([
      'put k/c v3 v40 !',
      'put k/d undefined v41 !',
      'delete k/b v2 undefined !',
    ])
    expect([...cache.entries()].map(([key]) => key)).toEqual(['k/a', 'k/c', 'k/d'])
    const creates = members[1]!.watches.flatMap(({ received }) => received)
    expect(creates.at(-1)!.createRequest!.startRevision).toBe(51)
  })
})

describe('consistent reads', () => {
  test('happen only if the option consistent is true', async () => {
    const { cache, first } = await createReadyCache(kv('k/a', 4))
    const { ranges } = first
    expect(cache.get('k/a', { consistent: false })).toBe(cache.get('k/a'))
    expect(cache.getAll(undefined, { consistent: false })).toEqual(cache.getAll())
    const wrong = expect.objectContaining({ code: 'invalid-argument' })
    expect(() => cache.get('k/a', { consistent: 'no' as never })).toThrow(wrong)
    await flushPromises()
    expect(first.ranges).toBe(ranges)
  })

  test('made in one turn of the event loop share a request for the revision', async () => {
    const { cache, first, stream, watchId } = await createReadyCache(kv('k/a', 1))
    const before = first.ranges
    first.onRange = () => ({ header: { revision: 13 }, count: 0 })
    const reads = ['k/a', 'k/b', 'k/c'].map((key) => cache.get(key, { consistent: true }))
    await flushPromises()
    stream.send({ watchId, events: [put('k/b', 12)] })
    await flushPromises()
    let done = false
    void Promise.all(reads).then(() => {
      done = true
    })
    await flushPromises()
    expect(done).toBe(false)
    stream.send({ watchId, events: [put('k/c', 13)] })
    const values = await Promise.all(reads)
    expect(values.map((one) => one?.modRevision)).toEqual([1, 12, 13])
    // One range request reads the revision. The others compare the cache with the store, since this
    // member reports no version.
    expect(first.ranges - before).toBeLessThanOrEqual(4)
  })

  test('compare the cache with the store if the range has not changed', async () => {
    const { cache, first } = await createReadyCache(kv('k/a', 1))
    serveKeys(first, 30, kv('k/a', 1))
    const read = cache.get('k/a', { consistent: true })
    await flushPromises()
    expect((await read)?.modRevision).toBe(1)
    expect(cache.revision).toBe(30)
  })

  test('wait for the delete event if the key was deleted before the read', async () => {
    const { cache, clock, first, stream, watchId } = await createReadyCache(
      kv('k/a', 1),
      kv('k/b', 2),
    )
    serveKeys(first, 30, kv('k/a', 1))
    const read = cache.get('k/b', { consistent: true })
    await clock.run(300)
    expect(cache.revision).toBe(10)
    stream.send({ watchId, events: [deletion('k/b', 29)] })
    await clock.run(100)
    expect(await read).toBeUndefined()
  })

  test('time out if the cache does not reach the revision', async () => {
    const { cache, clock, first } = await createReadyCache(kv('k/a', 1))
    const { timerCount } = clock
    first.onRange = () => ({ header: { revision: 30 }, count: 7 })
    const read = code(cache.get('k/a', { consistent: true, timeoutMs: 400 }))
    await clock.run(600)
    expect(await read).toBe('deadline-exceeded')
    expect(cache.get('k/a')?.modRevision).toBe(1)
    await clock.run(600)
    await flushPromises()
    expect(clock.timerCount).toBe(timerCount)
  })

  test('trust progress notifications only from servers that send them in order', () => {
    const versions = ['3.4.23', '3.4.25', '3.5.7', '3.5.8', '3.6.0', '3.7.1', '4.0.0', '']
    expect(versions.filter(isProgressReliable)).toEqual([
      '3.4.25',
      '3.5.8',
      '3.6.0',
      '3.7.1',
      '4.0.0',
    ])
  })
})
