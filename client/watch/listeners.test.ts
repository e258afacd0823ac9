/** Tests watches with listeners, and watches with `onCompacted: 'relist'`, in virtual time. */

import { describe, expect, test } from '@jest/globals'
import {
  createFakeMembers,
  type FakeMember,
  flushPromises,
} from '../../test/support/client/fake-members.js'
import { etcdErrors } from '../wire/etcd-errors.js'
import { EventType } from '../wire/generated/kv.js'
import type { Watcher } from './watcher.js'

const kv = (key: string, modRevision: number, createRevision = modRevision) => ({
  key: Buffer.from(key),
  value: Buffer.from(`v${modRevision}`),
  modRevision,
  createRevision,
})
const put = (key: string, revision: number) => ({ kv: kv(key, revision) })
const deletion = (key: string, modRevision: number) => ({
  type: EventType.DELETE,
  kv: { key: Buffer.from(key), modRevision },
})

/** Makes the member confirm every watch, and cancel those that start before the compaction. */
const confirmWatches = (member: FakeMember, revision: number, compactRevision = 0) => {
  member.onWatch = ({ createRequest }, stream) => {
    if (createRequest === undefined) return
    const { watchId, startRevision } = createRequest
    stream.send({ watchId, created: true, header: { revision } })
    if (startRevision > 0 && startRevision < compactRevision)
      stream.send({ watchId, canceled: true, compactRevision })
  }
}
/**
 * Makes the member respond to reads with these keys at this revision. Revisions before `oldest` are
 * compacted.
 */
const serveKeys = (
  member: FakeMember,
  revision: number,
  kvs: ReturnType<typeof kv>[],
  oldest = 0,
) => {
  member.onRange = (request) => {
    if (request.revision > 0 && request.revision < oldest) throw etcdErrors.compacted.error()
    if (request.revision > revision) throw etcdErrors.futureRev.error()
    return { header: { revision }, count: kvs.length, kvs }
  }
}

/** Records everything that a watcher emits. Synthetic events end in `!`. */
const listen = (watcher: Watcher): string[] => {
  const received: string[] = []
  watcher
    .on('put', (event) =>
      received.push(
        `put ${event.kv.keyString}@${event.kv.modRevision}${event.synthetic ? '!' : ''}`,
      ),
    )
    .on('delete', (event) =>
      received.push(
        `delete ${event.kv.keyString}@${event.kv.modRevision}${event.synthetic ? '!' : ''}`,
      ),
    )
    .on('progress', (revision) => received.push(`progress ${revision}`))
    .on('compacted', (gap) =>
      received.push(
        `compacted ${gap.compactRevision} list ${gap.revision}${gap.complete ? '' : ' incomplete'}`,
      ),
    )
    .on('disconnected', (error) => received.push(`disconnected ${error.code}`))
    .on('reconnected', ({ revision }) => received.push(`resumed ${revision}`))
    .on('error', (error) => received.push(`error ${error.code}`))
    .on('end', () => received.push('end'))
  return received
}

describe('a watch with listeners', () => {
  test('emits all events in order, including those before the first listener', async () => {
    const { client, clock, members } = createFakeMembers(2)
    for (const member of members) confirmWatches(member, 10)
    const watcher = client.watch({ prefix: '' })
    await watcher.created
    const [stream] = members[0]!.watches
    stream!.send({ watchId: 1, events: [put('a', 11)] })
    await flushPromises()
    const received = listen(watcher)
    await flushPromises()
    stream!.send({ watchId: 1, events: [put('b', 12), deletion('a', 13)] })
    stream!.send({ watchId: 1, header: { revision: 20 } })
    await flushPromises()
    stream!.fail(etcdErrors.stopped.error())
    await clock.run(100)
    await flushPromises()
    watcher.close()
    expect(received).toEqual([
      'put a@11',
      'put b@12',
      'delete a@13',
      'progress 20',
      'disconnected unavailable',
      'resumed 21',
      'end',
    ])
  })

  test('is never paused on the server', async () => {
    const { client, first } = createFakeMembers(1)
    confirmWatches(first, 1)
    const watcher = client.watch('k')
    const received = listen(watcher)
    await watcher.created
    for (let i = 0; i < 50; i++)
      first.watches[0]!.send({
        watchId: 1,
        events: Array.from({ length: 100 }, (_, n) => put('k', 2 + i * 100 + n)),
      })
    await flushPromises()
    expect(received).toHaveLength(5_000)
    expect(first.watches[0]!.received.some(({ cancelRequest }) => cancelRequest)).toBe(false)
  })

  test('cannot be iterated, and an iterated watch cannot have listeners', async () => {
    const { client, first } = createFakeMembers(1)
    confirmWatches(first, 1)
    const listened = client.watch('k').on('event', () => {})
    await expect(listened.batches().next()).rejects.toThrow('only one reader')
    const iterated = client.watch('k')
    const next = iterated.batches().next()
    expect(() => iterated.on('put', () => {})).toThrow('only one reader')
    expect(() => iterated.on('disconnected', () => {})).not.toThrow()
    client.close()
    await expect(next).rejects.toMatchObject({ code: 'closed' })
  })

  test('emits its error, and then end', async () => {
    const { client, first } = createFakeMembers(1)
    confirmWatches(first, 90, 60)
    const received = listen(client.watch('k', { startRevision: 5 }))
    await flushPromises()
    expect(received).toEqual(['error compacted', 'end'])
  })

  test('emits nothing after a listener has closed it', async () => {
    const { client, first } = createFakeMembers(1)
    confirmWatches(first, 1)
    const watcher = client.watch('k')
    const received = listen(watcher)
    watcher.on('event', () => watcher.close())
    await watcher.created
    first.watches[0]!.send({ watchId: 1, events: [put('k', 2), put('l', 2)] })
    first.watches[0]!.send({ watchId: 1, events: [put('k', 3)] })
    await flushPromises()
    expect(received).toEqual(['put k@2', 'end'])
  })

  test('ends without an error when the client is closed', async () => {
    const { client, first } = createFakeMembers(1)
    confirmWatches(first, 1)
    let ended = 0
    const watcher = client.watch('k').on('event', () => {})
    watcher.on('end', () => ended++)
    await watcher.created
    client.close()
    await flushPromises()
    expect(ended).toBe(1)
  })
})

describe('a watch that is iterated', () => {
  test('yields nothing after it has been closed', async () => {
    const { client, first } = createFakeMembers(1)
    confirmWatches(first, 1)
    const watcher = client.watch({ prefix: 'k' })
    await watcher.created
    first.watches[0]!.send({ watchId: 1, events: [put('k', 2), put('l', 2)] })
    const received: string[] = []
    for await (const { kv } of watcher) {
      received.push(kv.keyString)
      watcher.close()
    }
    expect(received).toEqual(['k'])
  })

  test('yields nothing after it has been aborted, and throws cancelled', async () => {
    const { client, first } = createFakeMembers(1)
    confirmWatches(first, 1)
    const abort = new AbortController()
    const watcher = client.watch({ prefix: 'k' }, { signal: abort.signal })
    await watcher.created
    first.watches[0]!.send({ watchId: 1, events: [put('k', 2), put('l', 2)] })
    const received: string[] = []
    const reading = (async () => {
      for await (const { kv } of watcher) {
        received.push(kv.keyString)
        abort.abort()
      }
    })()
    await expect(reading).rejects.toMatchObject({ code: 'cancelled' })
    expect(received).toEqual(['k'])
  })
})

describe("a watch with onCompacted: 'relist'", () => {
  test('reports missed changes as synthetic events, and then continues', async () => {
    const { client, clock, members } = createFakeMembers(2)
    const [first, second] = members
    confirmWatches(first!, 10)
    serveKeys(first!, 10, [kv('a', 3), kv('b', 4), kv('c', 5), kv('d', 6)])
    const watcher = client.watch({ prefix: '' }, { onCompacted: 'relist' })
    const received = listen(watcher)
    expect(await watcher.created).toBe(10)
    expect(first!.watches[0]!.received[0]!.createRequest!.startRevision).toBe(11)
    first!.watches[0]!.send({ watchId: 1, events: [put('e', 11), deletion('d', 12)] })
    await flushPromises()
    // b has been deleted and re-created, c has been put, and e has been deleted.
    confirmWatches(second!, 50, 45)
    serveKeys(second!, 50, [kv('a', 3), kv('b', 42, 40), kv('c', 43, 5)])
    first!.watches[0]!.fail(etcdErrors.stopped.error())
    await clock.run(200)
    await flushPromises()
    expect(received).toEqual([
      'put e@11',
      'delete d@12',
      'disconnected unavailable',
      'resumed 13',
      'compacted 45 list 50',
      'delete b@39!',
      'put b@42!',
      'put c@43!',
      'delete e@50!',
    ])
    const stream = second!.watches.at(-1)!
    const { createRequest } = stream.received.at(-1)!
    expect(createRequest!.startRevision).toBe(51)
    stream.send({ watchId: createRequest!.watchId, events: [put('f', 51)] })
    await flushPromises()
    expect(received.at(-1)).toBe('put f@51')
  })

  test('keeps track of changes that its filters omit', async () => {
    const { client, clock, members } = createFakeMembers(2)
    const [first, second] = members
    confirmWatches(first!, 10)
    serveKeys(first!, 10, [kv('a', 3)])
    const options = { onCompacted: 'relist', filters: ['no-put'] } as const
    const watcher = client.watch({ prefix: '' }, options)
    const received = listen(watcher)
    await watcher.created
    expect(first!.watches[0]!.received[0]!.createRequest!.filters).toEqual([])
    first!.watches[0]!.send({ watchId: 1, events: [put('b', 11)] })
    confirmWatches(second!, 50, 45)
    serveKeys(second!, 50, [kv('c', 43)])
    await flushPromises()
    first!.watches[0]!.fail(etcdErrors.stopped.error())
    await clock.run(200)
    await flushPromises()
    expect(received.filter((one) => /put|delete/.test(one))).toEqual([
      'delete a@50!',
      'delete b@50!',
    ])
  })

  test('reports all keys with complete: false if its start revision is compacted', async () => {
    const { client, first } = createFakeMembers(1)
    confirmWatches(first, 90, 60)
    serveKeys(first, 90, [kv('a', 3), kv('b', 70)], 60)
    const watcher = client.watch({ prefix: '' }, { onCompacted: 'relist', startRevision: 20 })
    const received = listen(watcher)
    await flushPromises()
    expect(received).toEqual([
      'compacted 60 list 90 incomplete',
      'put a@3!',
      'put b@70!',
      'progress 90',
    ])
  })

  test('reports nothing before a start revision in the future', async () => {
    const { client, first } = createFakeMembers(1)
    confirmWatches(first, 10)
    serveKeys(first, 10, [kv('a', 3)])
    const watcher = client.watch({ prefix: '' }, { onCompacted: 'relist', startRevision: 15 })
    const received = listen(watcher)
    await flushPromises()
    const { createRequest } = first.watches[0]!.received[0]!
    expect(createRequest!.startRevision).toBe(11)
    first.watches[0]!.send({ watchId: 1, events: [put('b', 14), put('b', 15)] })
    await flushPromises()
    expect(received).toEqual(['put b@15'])
  })

  test('waits for its reader between two pages of listed keys', async () => {
    const { client, first } = createFakeMembers(1)
    confirmWatches(first, 90, 60)
    const kvs = Array.from({ length: 700 }, (_, i) => kv(`k${1000 + i}`, 70))
    let pages = 0
    first.onRange = ({ revision, limit, key }) => {
      if (revision === 19) throw etcdErrors.compacted.error()
      pages++
      const rest = kvs.filter((one) => Buffer.compare(one.key, key) >= 0)
      const page = rest.slice(0, limit)
      return { header: { revision: 90 }, count: 700, kvs: page, more: rest.length > page.length }
    }
    const options = { onCompacted: 'relist', startRevision: 20, bufferEventsMax: 10 } as const
    const watcher = client.watch({ prefix: '' }, options)
    await flushPromises()
    expect(pages).toBe(1)
    let reported = 0
    for await (const { events, revision } of watcher.batches()) {
      reported += events.length
      if (revision === 90) break
    }
    expect([reported, pages]).toEqual([700, 2])
  })
})

test('only a limited part of 100,000 events is buffered for a slow reader', async () => {
  const { client, first } = createFakeMembers(1)
  const last = 100_001
  let inFlight = 0
  first.onWatch = ({ createRequest, cancelRequest }, stream) => {
    if (cancelRequest !== undefined) inFlight = 0
    if (createRequest === undefined) return
    const { watchId, startRevision } = createRequest
    stream.send({ watchId, created: true, header: { revision: 1 } })
    // The server sends events until it receives the cancel request. In this test, that is at most
    // three messages after the limit of 1,000 events.
    for (let at = Math.max(2, startRevision), n = 0; at <= last && n < 13; at += 100, n++) {
      const length = Math.min(100, last - at + 1)
      stream.send({ watchId, events: Array.from({ length }, (_, i) => put('k', at + i)) })
      inFlight += length
    }
  }
  const watcher = client.watch('k', { bufferEventsMax: 1_000 })
  await watcher.created
  await flushPromises()
  expect(inFlight).toBeLessThanOrEqual(1_300)
  let next = 2
  for await (const { kv } of watcher) {
    if (kv.modRevision !== next) throw new Error(`${kv.modRevision} instead of ${next}`)
    if (next++ === last) break
  }
  expect(next).toBe(last + 1)
})
