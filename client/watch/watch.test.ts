/** Tests watches with broken streams, slow readers and unusual servers, in virtual time. */

import { describe, expect, test } from '@jest/globals'
import {
  createFakeMembers,
  type FakeMember,
  flushPromises,
  type MemberStream,
} from '../../test/support/client/fake-members.js'
import type { ConclaveError } from '../errors.js'
import { etcdErrors } from '../wire/etcd-errors.js'
import type { WatchCreateRequest, WatchRequest, WatchResponse } from '../wire/generated/rpc.js'
import { RpcError, Status } from '../wire/status.js'
import type { WatchBatch, WatchEvent } from './event.js'
import type { Watcher } from './watcher.js'

type Stream = MemberStream<WatchRequest, WatchResponse>

const put = (revision: number, key = 'k', bytes = 1) => ({
  kv: { key: Buffer.from(key), modRevision: revision, value: Buffer.alloc(bytes) },
})

/** Makes the member confirm every watch at this revision. */
const confirmWatches = (member: FakeMember, revision: number) => {
  member.onWatch = ({ createRequest }, stream) => {
    if (createRequest === undefined) return
    stream.send({ watchId: createRequest.watchId, created: true, header: { revision } })
  }
}

const createsOf = (stream: Stream): WatchCreateRequest[] =>
  stream.received.flatMap((request) => (request.createRequest ? [request.createRequest] : []))
const cancelsOf = (stream: Stream): number[] =>
  stream.received.flatMap((request) =>
    request.cancelRequest ? [request.cancelRequest.watchId] : [],
  )

/** Reads all events until the watch ends. */
const read = (watcher: Watcher) => {
  const events: WatchEvent[] = []
  const batches: WatchBatch[] = []
  const ended = (async () => {
    for await (const batch of watcher.batches()) {
      batches.push(batch)
      events.push(...batch.events)
    }
    return undefined
  })().catch((error: ConclaveError) => error)
  return { events, batches, ended, revisions: () => events.map((event) => event.kv.modRevision) }
}

describe('a watch', () => {
  test('stays on an idle member, and leaves one that is frozen behind a proxy', async () => {
    const { client, clock, members } = createFakeMembers(2)
    for (const member of members) confirmWatches(member, 41)
    const { batches } = read(client.watch('k'))
    await clock.run(120_000)
    const [stream] = members[0]!.watches
    expect([members[1]!.watches, batches]).toEqual([[], []])
    expect(createsOf(stream!).length - cancelsOf(stream!).length).toBe(1)
    members[0]!.onWatch = () => {}
    await clock.run(31_000)
    expect(createsOf(members[1]!.watches[0]!)[0]!.startRevision).toBe(42)
  })

  test('without a start revision resumes from the revision at which it started', async () => {
    const { client, clock, members } = createFakeMembers(2)
    confirmWatches(members[0]!, 41)
    const watcher = client.watch('k')
    expect(await watcher.created).toBe(41)
    members[0]!.watches[0]!.fail(etcdErrors.stopped.error())
    await clock.run(100)
    expect(createsOf(members[1]!.watches[0]!).map((create) => create.startRevision)).toEqual([42])
  })

  test('resumes after the last event, and reports none twice', async () => {
    const { client, clock, members } = createFakeMembers(2)
    for (const member of members) confirmWatches(member, 10)
    const watcher = client.watch('k', { startRevision: 5 })
    const { revisions } = read(watcher)
    await watcher.created
    members[0]!.watches[0]!.send({ watchId: 1, events: [put(5), put(7)], header: { revision: 10 } })
    await flushPromises()
    members[0]!.watches[0]!.fail(etcdErrors.noLeader.error())
    await clock.run(100)
    const [stream] = members[1]!.watches
    const [resumed] = createsOf(stream!)
    expect(resumed!.startRevision).toBe(8)
    // Some servers start earlier than requested.
    stream!.send({ watchId: resumed!.watchId, events: [put(7), put(9)] })
    await flushPromises()
    expect(revisions()).toEqual([5, 7, 9])
  })

  test('does not split a revision if the stream breaks between fragments', async () => {
    const { client, clock, members } = createFakeMembers(2)
    for (const member of members) confirmWatches(member, 10)
    const watcher = client.watch({ prefix: 'k' }, { fragment: true })
    const { batches } = read(watcher)
    await watcher.created
    const [first] = members[0]!.watches
    first!.send({ watchId: 1, events: [put(11, 'k1')], fragment: true })
    await flushPromises()
    expect(batches).toEqual([])
    first!.fail(etcdErrors.stopped.error())
    await clock.run(100)
    const [second] = members[1]!.watches
    const [resumed] = createsOf(second!)
    expect(resumed).toMatchObject({ startRevision: 11, fragment: true })
    second!.send({ watchId: resumed!.watchId, events: [put(11, 'k1')], fragment: true })
    second!.send({ watchId: resumed!.watchId, events: [put(11, 'k2')] })
    await flushPromises()
    expect(batches.map((batch) => batch.events.length)).toEqual([2])
  })

  test('resumes after the last progress notification', async () => {
    const { client, clock, members } = createFakeMembers(2)
    confirmWatches(members[0]!, 10)
    const watcher = client.watch('k', { progressNotify: true })
    const { batches } = read(watcher)
    await watcher.created
    members[0]!.watches[0]!.send({ watchId: 1, header: { revision: 500 } })
    await flushPromises()
    expect(batches).toEqual([{ events: [], revision: 500 }])
    members[0]!.watches[0]!.fail(etcdErrors.stopped.error())
    await clock.run(100)
    expect(createsOf(members[1]!.watches[0]!)[0]!.startRevision).toBe(501)
  })

  test('reports events that arrive after an early progress notification', async () => {
    const { client, first } = createFakeMembers(1)
    confirmWatches(first, 10)
    const watcher = client.watch('k')
    const { revisions } = read(watcher)
    await watcher.created
    first.watches[0]!.send({ watchId: -1, header: { revision: 12 } })
    first.watches[0]!.send({ watchId: 1, events: [put(11)], header: { revision: 12 } })
    await flushPromises()
    expect(revisions()).toEqual([11])
  })

  test('gets one progress notification per request, even after its stream has broken', async () => {
    const { client, clock, members } = createFakeMembers(2)
    for (const member of members) confirmWatches(member, 10)
    const watcher = client.watch('k')
    const { batches } = read(watcher)
    await watcher.created
    members[0]!.watches[0]!.fail(etcdErrors.stopped.error())
    await clock.run(100)
    watcher.requestProgress()
    await flushPromises()
    const [stream] = members[1]!.watches
    expect(stream!.received.at(-1)!.progressRequest).toBeDefined()
    stream!.send({ watchId: -1, header: { revision: 20 } })
    await flushPromises()
    expect(batches).toEqual([{ events: [], revision: 20 }])
  })

  test('does not request progress after it has been closed', async () => {
    const { client, first } = createFakeMembers(1)
    confirmWatches(first, 10)
    const [closed, other] = [client.watch('k'), client.watch('l')]
    await Promise.all([closed.created, other.created])
    closed.close()
    closed.requestProgress()
    await flushPromises()
    expect(first.watches[0]!.received.filter((one) => one.progressRequest)).toEqual([])
    other.close()
  })

  test('leaves no timer if it is closed while it waits for a member', async () => {
    const { client, clock, first } = createFakeMembers(1)
    first.isUp = false
    const watcher = client.watch('k')
    await clock.run(1_000)
    expect(clock.timerCount).toBe(1)
    watcher.close()
    expect(clock.timerCount).toBe(0)
    await expect(watcher.created).rejects.toMatchObject({ code: 'cancelled' })
  })

  test('tries the members in turn with increasing pauses', async () => {
    const { client, clock, members } = createFakeMembers(2)
    for (const member of members) member.isUp = false
    const watcher = client.watch('k')
    await clock.run(20_000)
    confirmWatches(members[1]!, 3)
    members[1]!.isUp = true
    await clock.run(3_000)
    expect(await watcher.created).toBe(3)
  })

  test('requires a leader by default', async () => {
    const { client, first } = createFakeMembers(1)
    confirmWatches(first, 1)
    const metadata: unknown[] = []
    const route = first.services.find(({ method }) => method.path.endsWith('Watch/Watch'))!
    const { streaming } = route
    Object.assign(route, {
      streaming: (...[stream, context]: Parameters<NonNullable<typeof streaming>>) => {
        metadata.push(context.metadata)
        streaming!(stream, context)
      },
    })
    await client.watch('k').created
    expect(metadata).toEqual([{ hasleader: 'true' }])
  })
})

describe('watches on one stream', () => {
  test('each receive their own events', async () => {
    const { client, first } = createFakeMembers(1)
    confirmWatches(first, 1)
    const watchers = [client.watch('a'), client.watch('b')]
    const reads = watchers.map(read)
    await Promise.all(watchers.map((watcher) => watcher.created))
    expect(first.watches).toHaveLength(1)
    first.watches[0]!.send({ watchId: 2, events: [put(5)] })
    first.watches[0]!.send({ watchId: 1, events: [put(6)] })
    await flushPromises()
    expect(reads.map((one) => one.revisions())).toEqual([[6], [5]])
  })

  test('fail independently', async () => {
    const { client, first } = createFakeMembers(1)
    const responses = [
      { watchId: 1, created: true, header: { revision: 1 } },
      {
        watchId: -1,
        created: true,
        canceled: true,
        cancelReason: 'rpc error: code = PermissionDenied desc = etcdserver: permission denied',
      },
      { watchId: 3, created: true, header: { revision: 1 } },
    ]
    first.onWatch = (_request, stream) => stream.send(responses.shift()!)
    const [one, two, three] = [client.watch('a'), client.watch('b'), client.watch('c')]
    const reads = [one, two, three].map(read)
    expect(await two.created.catch((error) => error.code)).toBe('permission-denied')
    expect((await reads[1]!.ended)?.code).toBe('permission-denied')
    expect(await Promise.all([one.created, three.created])).toEqual([1, 1])
    first.watches[0]!.send({ watchId: 3, events: [put(2)] })
    await flushPromises()
    expect(reads[2]!.revisions()).toEqual([2])
  })

  test('fail if their next revision is compacted, after delivering earlier events', async () => {
    const { client, first } = createFakeMembers(1)
    confirmWatches(first, 90)
    const watcher = client.watch('k', { startRevision: 5 })
    await watcher.created
    first.watches[0]!.send({ watchId: 1, events: [put(5)] })
    first.watches[0]!.send({ watchId: 1, canceled: true, compactRevision: 60 })
    await flushPromises()
    const { ended, revisions } = read(watcher)
    expect(await ended).toMatchObject({ code: 'compacted', compactRevision: 60 })
    expect(revisions()).toEqual([5])
  })

  test('support servers that choose the watch ids', async () => {
    const { client, first } = createFakeMembers(1)
    let id = 100
    first.onWatch = ({ createRequest }, stream) => {
      if (createRequest) stream.send({ watchId: id++, created: true, header: { revision: 1 } })
    }
    const watcher = client.watch('a')
    const { revisions } = read(watcher)
    await watcher.created
    first.watches[0]!.send({ watchId: 100, events: [put(4)] })
    await flushPromises()
    expect(revisions()).toEqual([4])
  })

  test('fail if the server chooses ids beyond 2^53, which are ambiguous', async () => {
    const { client, first } = createFakeMembers(1)
    first.onWatch = ({ createRequest }, stream) => {
      const watchId = Number.MAX_SAFE_INTEGER // larger ids are decoded as this number
      if (createRequest) stream.send({ watchId, created: true, header: { revision: 1 } })
    }
    const [one, two] = [client.watch('a'), client.watch('b')]
    expect(await one.created).toBe(1)
    await expect(two.created).rejects.toMatchObject({ code: 'unimplemented' })
  })

  test.each(['being created', 'open'])(
    'continue if a proxy cancels one that is %s, for lack of a leader',
    async (state) => {
      const { client, clock, first } = createFakeMembers(1)
      const cancelReason = 'rpc error: code = Unavailable desc = etcdserver: no leader'
      let rejections = 1
      first.onWatch = ({ createRequest }, stream) => {
        if (createRequest === undefined) return
        const { watchId } = createRequest
        const isRejected = rejections-- > 0
        if (isRejected && state === 'being created')
          return stream.send({ watchId: -1, created: true, canceled: true, cancelReason })
        stream.send({ watchId, created: true, header: { revision: 1 } })
        stream.send(
          isRejected ? { watchId, canceled: true, cancelReason } : { watchId, events: [put(5)] },
        )
      }
      const { revisions } = read(client.watch('a'))
      await clock.run(3_000)
      expect(revisions()).toEqual([5])
    },
  )

  test('support servers that choose ids and respond in any order, as kine does', async () => {
    const { client, first } = createFakeMembers(1)
    let [id, creates] = [0, [] as { readonly watchId: number; readonly key: Uint8Array }[]]
    const respond = (stream: Stream) => {
      for (const { watchId, key } of creates.splice(0).reverse()) {
        stream.send({ watchId, created: true, header: {} })
        stream.send({ watchId, events: [put(5, Buffer.from(key).toString())] })
      }
    }
    first.onWatch = ({ createRequest }, stream) => {
      if (createRequest === undefined) return
      // The first id happens to equal the requested one.
      creates.push({ watchId: ++id, key: createRequest.key })
      setImmediate(() => respond(stream))
    }
    const keys = ['a', 'b', 'c', 'd']
    const reported = keys.map(async (key) => {
      for await (const { kv } of client.watch(key)) return kv.keyString
      return undefined
    })
    expect(await Promise.all(reported)).toEqual(keys)
  })

  test('are cancelled when they are closed; the stream closes soon after the last one', async () => {
    const { client, clock, first } = createFakeMembers(1)
    confirmWatches(first, 1)
    const [one, two] = [client.watch('a'), client.watch('b')]
    await Promise.all([one.created, two.created])
    one.close()
    await flushPromises()
    expect(cancelsOf(first.watches[0]!)).toEqual([1])
    expect(first.watches[0]!.closed).toBeUndefined()
    two.close()
    const three = client.watch('c')
    await clock.run(500)
    expect(cancelsOf(first.watches[0]!)).toEqual([1, 2])
    expect(first.watches[0]!.closed).toBeUndefined()
    three.close()
    await clock.run(250)
    expect(first.watches[0]!.closed).toBeDefined()
    expect(clock.timerCount).toBe(0)
    const next = client.watch('c')
    expect(await next.created).toBe(1)
    expect(first.watches).toHaveLength(2)
  })

  test('fail if the server does not support them', async () => {
    const { client, clock, first } = createFakeMembers(1)
    first.onWatch = (_request, stream) => stream.fail(new RpcError(Status.UNIMPLEMENTED, 'no'))
    const { ended } = read(client.watch('a'))
    expect((await ended)?.code).toBe('unimplemented')
    expect(clock.timerCount).toBe(0)
  })
})

describe('a reader', () => {
  test('that is slow pauses its watch on the server, and later resumes it', async () => {
    const { client, first } = createFakeMembers(1)
    confirmWatches(first, 1)
    const slow = client.watch('slow', { bufferEventsMax: 1_000 })
    const other = client.watch('other')
    const otherRead = read(other)
    await Promise.all([slow.created, other.created])
    const [stream] = first.watches
    let revision = 1
    while (cancelsOf(stream!).length === 0) {
      for (let i = 0; i < 100; i++) stream!.send({ watchId: 1, events: [put(++revision)] })
      await flushPromises()
      expect(revision).toBeLessThan(3_000)
    }
    stream!.send({ watchId: 2, events: [put(revision + 1)] })
    await flushPromises()
    expect(otherRead.revisions()).toEqual([revision + 1])
    const { revisions } = read(slow)
    await flushPromises()
    const held = revisions()
    expect(held[0]).toBe(2)
    expect(held.length).toBeLessThanOrEqual(1_000)
    const resumed = createsOf(stream!).at(-1)!
    expect(resumed.startRevision).toBe(held.at(-1)! + 1)
    expect(resumed.watchId).toBe(3)
    stream!.send({ watchId: 3, events: [put(resumed.startRevision)] })
    await flushPromises()
    expect(revisions().at(-1)).toBe(resumed.startRevision)
    expect(revisions()).toEqual(Array.from({ length: held.length + 1 }, (_, i) => i + 2))
  })

  test('also pauses its watch when the buffered bytes reach their limit', async () => {
    const { client, first } = createFakeMembers(1)
    confirmWatches(first, 1)
    await client.watch('k').created
    const [stream] = first.watches
    for (let i = 0; i < 5; i++) stream!.send({ watchId: 1, events: [put(i + 2, 'k', 1024 * 1024)] })
    await flushPromises()
    expect(cancelsOf(stream!)).toEqual([1])
  })

  test('that keeps up never pauses its watch', async () => {
    const { client, first } = createFakeMembers(1)
    confirmWatches(first, 1)
    const watcher = client.watch('k')
    const { revisions } = read(watcher)
    await watcher.created
    const [stream] = first.watches
    for (let revision = 2; revision < 12; revision++) {
      stream!.send({ watchId: 1, events: [put(revision, 'k', 1024 * 1024)] })
      await flushPromises()
    }
    expect(revisions()).toHaveLength(10)
    expect(cancelsOf(stream!)).toEqual([])
  })

  test('that is slow keeps its watch paused when the stream breaks', async () => {
    const { client, clock, members } = createFakeMembers(2)
    for (const member of members) confirmWatches(member, 1)
    const slow = client.watch('k')
    const other = client.watch('other')
    await Promise.all([slow.created, other.created])
    const [stream] = members[0]!.watches
    stream!.send({ watchId: 1, events: [put(2, 'k', 5 * 1024 * 1024)] })
    await flushPromises()
    stream!.fail(etcdErrors.stopped.error())
    await clock.run(100)
    const [next] = members[1]!.watches
    expect(createsOf(next!).map((create) => Buffer.from(create.key).toString())).toEqual(['other'])
    const { revisions } = read(slow)
    await flushPromises()
    expect(revisions()).toEqual([2])
    expect(createsOf(next!).at(-1)).toMatchObject({ startRevision: 3 })
  })
})

test('a watcher can be iterated only once', async () => {
  const { client, first } = createFakeMembers(1)
  confirmWatches(first, 1)
  const watcher = client.watch('k')
  read(watcher)
  await flushPromises()
  await expect(watcher.batches().next()).rejects.toThrow('only one reader')
})

test('closing the client makes every watch fail with closed', async () => {
  const { client, clock, first } = createFakeMembers(1)
  confirmWatches(first, 1)
  const reads = ['a', 'b'].map((key) => read(client.watch(key)))
  const unread = client.watch('c')
  await unread.created
  client.close()
  expect((await Promise.all(reads.map((one) => one.ended))).map((error) => error?.code)).toEqual([
    'closed',
    'closed',
  ])
  expect(clock.timerCount).toBe(0)
})
