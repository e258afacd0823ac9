/** Tests large ranges, conditional writes and argument checks with a member in this process. */

import { describe, expect, test } from '@jest/globals'
import { useSingleMember } from '../../test/support/client/use-single-member.js'
import { VirtualClock } from '../../test/support/clock/virtual-clock.js'
import { expectFailure } from '../../test/support/outcome.js'
import type { Calls, Streams } from '../calls/calls.js'
import { failedStream } from '../host/calls/failed-stream.js'
import { type Client, ConclaveError, type KeyValue } from '../index.js'
import type { Init } from '../wire/codec.js'
import type { RangeRequest } from '../wire/generated/rpc.js'
import { KV } from '../wire/methods.js'
import { RpcError, Status } from '../wire/status.js'
import { KvClient } from './kv.js'

let client: Client

useSingleMember((made) => {
  client = made
})

const nameOf = (i: number) => `k/${String(i).padStart(4, '0')}`
const fill = (count: number) =>
  Promise.all(Array.from({ length: count }, (_, i) => client.kv.put(nameOf(i), `${i}`)))
const names = (kvs: readonly KeyValue[]) => kvs.map((kv) => kv.keyString)
const allNames = (count: number) => Array.from({ length: count }, (_, i) => nameOf(i))
async function collect<T>(from: AsyncIterable<T>): Promise<T[]> {
  const all: T[] = []
  for await (const one of from) all.push(one)
  return all
}

/**
 * Creates a key-value service that records its requests.
 *
 * @param before runs before each range request.
 */
function recordRequests(before: () => Promise<unknown> = async () => {}) {
  const ranges: Init<RangeRequest>[] = []
  const calls: Calls = {
    async call(method, request, intent, options) {
      if ((method as unknown) === KV.range) {
        await before()
        ranges.push(request as Init<RangeRequest>)
      }
      return client.rpc(method, request, { ...options, intent })
    },
  }
  const streams: Streams = {
    clock: client.clock,
    timeoutMs: 5_000,
    stream: (method, options) => {
      opened.push(method.path)
      return client.stream(method, options)
    },
  }
  const opened: string[] = []
  return { kv: new KvClient(calls, streams), ranges, opened, calls, streams }
}

describe('pages of a range', () => {
  test('contain each key once, as of one revision, despite concurrent writes', async () => {
    await fill(25)
    const { revision } = await client.kv.put('other', '')
    let i = 0
    const { kv, ranges } = recordRequests(async () => {
      if (i++ === 0) return
      await client.kv.delete(nameOf(24))
      await client.kv.put(`${nameOf(23)}x`, 'new')
      await client.kv.put(nameOf(20), 'changed')
    })
    const pages = await collect(kv.pages('k/', { pageSize: 10 }))
    expect(pages.map((page) => page.kvs.length)).toEqual([10, 10, 5])
    expect(pages.flatMap((page) => names(page.kvs))).toEqual(allNames(25))
    expect(pages[2]?.kvs[0]?.text()).toBe('20')
    expect(pages.map((page) => [page.revision, page.count, page.more])).toEqual([
      [revision, 25, true],
      [revision, 25, true],
      [revision, 25, false],
    ])
    expect(ranges.length).toBe(3)
  })

  test('fail if their revision is compacted during the iteration', async () => {
    await fill(25)
    let i = 0
    const { kv } = recordRequests(async () => {
      if (i++ !== 2) return
      const { revision } = await client.kv.put('other', '')
      await client.kv.compact(revision)
    })
    const pages = kv.pages('k/', { pageSize: 10 })
    await pages.next()
    await pages.next()
    const error = await expectFailure(pages.next())
    expect(error).toMatchObject({ code: 'compacted', cause: { code: 'compacted' } })
    expect(error.message).toMatch(/^Revision \d+ of this iteration was compacted/)
    expect(await pages.next()).toMatchObject({ done: true })
  })

  test('fail with compacted if the requested revision has been compacted', async () => {
    const [first] = await fill(2)
    const { revision } = await client.kv.put('other', '')
    await client.kv.compact(revision)
    const error = await expectFailure(collect(client.kv.pages('k/', { revision: first!.revision })))
    expect(error.code).toBe('compacted')
    expect(error.message).not.toMatch(/this iteration/)
  })

  test('support both orders, limits, filters and keysOnly', async () => {
    const puts = await fill(25)
    const keysOf = async (options: Parameters<KvClient['pages']>[1]) =>
      (await collect(client.kv.pages('k/', { pageSize: 10, ...options }))).flatMap((page) =>
        names(page.kvs),
      )
    expect(await keysOf({ order: 'descending' })).toEqual(allNames(25).reverse())
    expect(await keysOf({ limit: 12 })).toEqual(allNames(12))
    expect(await keysOf({ limit: 12, order: 'descending' })).toEqual(
      allNames(25).reverse().slice(0, 12),
    )
    expect(await keysOf({ minModRevision: puts[5]!.revision, pageSize: 3 })).toEqual(
      allNames(25).slice(5),
    )
    expect(await keysOf({ revision: puts[20]!.revision })).toEqual(allNames(21))
    const bare = await collect(client.kv.pages('k/', { keysOnly: true }))
    expect(bare[0]?.kvs.every((kv) => kv.value.length === 0)).toBe(true)
  })

  test('consist of one empty page if the range is empty', async () => {
    const pages = await collect(client.kv.pages({ all: true }))
    expect(pages).toMatchObject([{ kvs: [], count: 0, more: false }])
  })

  test('are not requested after the loop has exited', async () => {
    await fill(25)
    const { kv, ranges } = recordRequests()
    for await (const _ of kv.pages('k/', { pageSize: 10 })) break
    expect(ranges.length).toBe(1)
  })

  test('fail with cancelled when their signal is aborted', async () => {
    await fill(25)
    const aborter = new AbortController()
    const pages = client.kv.pages('k/', { pageSize: 10, signal: aborter.signal })
    await pages.next()
    aborter.abort()
    expect(await expectFailure(pages.next())).toMatchObject({ code: 'cancelled' })
  })

  test('are read linearizably if a member has not reached their revision', async () => {
    await fill(25)
    const { calls } = recordRequests()
    const serializable: (boolean | undefined)[] = []
    const kv = new KvClient({
      async call(method, request, intent, options) {
        const range = request as Init<RangeRequest>
        serializable.push(range.serializable)
        if (serializable.length === 2) throw new ConclaveError('future-revision', 'not yet')
        return calls.call(method, request, intent, options)
      },
    })
    const pages = await collect(kv.pages('k/', { pageSize: 20, serializable: true }))
    expect(pages.flatMap((page) => names(page.kvs))).toEqual(allNames(25))
    expect(serializable).toEqual([true, true, false])
  })
})

describe('reading a range key by key', () => {
  test('uses one call for a short range', async () => {
    await fill(20)
    const { kv, ranges, opened } = recordRequests()
    expect(names(await collect(kv.stream('k/')))).toEqual(allNames(20))
    expect([ranges.length, opened]).toEqual([1, []])
  })

  test('uses a stream at one revision for a long range', async () => {
    await fill(500)
    const { kv, ranges, opened } = recordRequests()
    const seen: KeyValue[] = []
    for await (const one of kv.stream('k/')) {
      if (seen.length === 10) await client.kv.put(nameOf(499), 'changed')
      seen.push(one)
    }
    expect(names(seen)).toEqual(allNames(500))
    expect(seen[499]?.text()).toBe('499')
    expect([ranges.length, opened.length]).toEqual([1, 1])
  })

  test('uses pages if the server does not support RangeStream, and tries that only once', async () => {
    await fill(500)
    const { calls, ranges, streams } = recordRequests()
    let opened = 0
    const unknown = new RpcError(Status.UNIMPLEMENTED, 'unknown method RangeStream')
    const kv = new KvClient(calls, {
      ...streams,
      stream: () => {
        opened++
        return failedStream(unknown)
      },
    })
    for (const _ of [1, 2]) expect(names(await collect(kv.stream('k/')))).toEqual(allNames(500))
    expect(opened).toBe(1)
    expect(ranges.length).toBeLessThan(20)
  })

  test('resumes after the last key if the stream breaks', async () => {
    await fill(500)
    const { calls, streams } = recordRequests()
    let opened = 0
    const kv = new KvClient(calls, {
      ...streams,
      stream: (method, options) => {
        opened++
        const stream = client.stream(method, options)
        if (opened > 2) return stream
        return {
          ...copyMethods(stream),
          receive: (receiver) => {
            let pieces = 0
            stream.receive({
              message: (message) => {
                if (pieces++ < 2) receiver.message(message)
                else stream.fail(new RpcError(Status.UNAVAILABLE, 'the member is gone'))
              },
              close: (error) => receiver.close(error),
            })
          },
        }
      },
    })
    const seen: KeyValue[] = []
    for await (const one of kv.stream('k/')) {
      if (seen.length === 5) await client.kv.put(nameOf(499), 'changed')
      seen.push(one)
    }
    expect(names(seen)).toEqual(allNames(500))
    expect(seen[499]?.text()).toBe('499')
    expect(opened).toBe(3)
  })

  test('falls back to pages if the stream is silent', async () => {
    await fill(100)
    const { calls, ranges } = recordRequests()
    const clock = new VirtualClock()
    const silent: Streams = {
      clock,
      timeoutMs: 3_000,
      stream: (method) => {
        const stream = client.stream(method)
        return { ...copyMethods(stream), receive: () => {} }
      },
    }
    const kv = new KvClient(calls, silent)
    const reading = collect(kv.stream('k/'))
    for (let i = 0; i < 10; i++) await clock.run(1_000)
    expect(names(await reading)).toEqual(allNames(100))
    expect(ranges.length).toBe(3)
    expect(ranges.every((range) => range.revision === ranges[1]!.revision || !range.revision)).toBe(
      true,
    )
  })

  test('uses pages for descending order', async () => {
    await fill(100)
    const { kv, opened } = recordRequests()
    const seen = names(await collect(kv.stream('k/', { order: 'descending', limit: 90 })))
    expect(seen).toEqual(allNames(100).reverse().slice(0, 90))
    expect(opened).toEqual([])
  })

  test('respects the limit', async () => {
    await fill(100)
    for (const limit of [1, 32, 33, 99, 100, 101])
      expect(names(await collect(client.kv.stream('k/', { limit })))).toEqual(
        allNames(Math.min(100, limit)),
      )
  })

  test('cancels the stream when the loop exits early', async () => {
    await fill(500)
    const { calls, streams } = recordRequests()
    const failed: RpcError[] = []
    const kv = new KvClient(calls, {
      ...streams,
      stream: (method, options) => {
        const stream = client.stream(method, options)
        return { ...copyMethods(stream), fail: (error) => failed.push(error) && stream.fail(error) }
      },
    })
    let taken = 0
    for await (const _ of kv.stream('k/')) if (++taken === 50) break
    expect(failed).toMatchObject([{ code: Status.CANCELLED }])
  })

  test('fails with cancelled when its signal is aborted', async () => {
    await fill(100)
    const aborter = new AbortController()
    let taken = 0
    const reading = (async () => {
      for await (const _ of client.kv.stream('k/', { signal: aborter.signal }))
        if (++taken === 50) aborter.abort()
    })()
    expect(await expectFailure(reading)).toMatchObject({ code: 'cancelled' })
    expect(taken).toBe(50)
  })

  test('fails if its revision is compacted between two pages', async () => {
    await fill(100)
    const { calls } = recordRequests()
    const error = await expectFailure(
      (async () => {
        let taken = 0
        for await (const _ of new KvClient(calls).stream('k/')) {
          if (++taken !== 5) continue
          const { revision } = await client.kv.put('other', '')
          await client.kv.compact(revision)
        }
      })(),
    )
    expect(error.message).toMatch(/^Revision \d+ of this iteration was compacted/)
  })
})

/** Copies the methods of a stream, so that a test can replace some of them. */
function copyMethods<T extends ReturnType<Streams['stream']>>(stream: T) {
  return {
    send: stream.send.bind(stream),
    sendBytes: stream.sendBytes.bind(stream),
    end: stream.end.bind(stream),
    fail: stream.fail.bind(stream),
    receive: stream.receive.bind(stream),
    pause: stream.pause.bind(stream),
    resume: stream.resume.bind(stream),
  } as unknown as T
}

describe('a conditional write', () => {
  test('creates a key only if it does not exist, and otherwise returns it', async () => {
    const { kv } = client
    const first = await kv.create('a', '1')
    expect(first.succeeded).toBe(true)
    expect((await kv.get('a'))?.modRevision).toBe(first.revision)
    const second = await kv.create('a', '2')
    expect(!second.succeeded && second.existing.text()).toBe('1')
    expect((await kv.get('a'))?.text()).toBe('1')
  })

  test('replaces a key only if it has not changed since it was read', async () => {
    const { kv } = client
    const { revision } = await kv.put('a', '1')
    expect(await kv.replace('a', '2', revision)).toMatchObject({ succeeded: true })
    const late = await kv.replace('a', '3', revision)
    expect(!late.succeeded && late.existing?.text()).toBe('2')
    const none = await kv.replace('none', '3', revision)
    expect(none).toMatchObject({ succeeded: false, existing: null })
  })

  test('keeps the lease unless a new one is given', async () => {
    const { kv, lease } = client
    const [one, two] = [await lease.grant(60), await lease.grant(60)]
    const leaseOf = async () => (await kv.get('a'))?.lease
    await kv.create('a', '1', { lease: one.id })
    expect(await leaseOf()).toBe(one.id)
    await kv.update('a', () => '2')
    expect(await leaseOf()).toBe(one.id)
    await kv.update('a', () => '3', { lease: two.id })
    expect(await leaseOf()).toBe(two.id)
    await kv.update('a', () => '4', { lease: 0n })
    expect(await leaseOf()).toBe(0n)
  })

  test('does not lose concurrent updates', async () => {
    const { kv } = client
    const increment = () => kv.update('n', (n) => String(Number(n?.text() ?? 0) + 1))
    await Promise.all(Array.from({ length: 30 }, increment))
    expect((await kv.get('n'))?.text()).toBe('30')
  })

  test('the calls of a client take turns, also through its namespaces', async () => {
    let calls = 0
    const increment = (n: { text(): string } | null) => {
      calls++
      return String(Number(n?.text() ?? 0) + 1)
    }
    const update = (_: unknown, i: number) =>
      i % 2 === 0
        ? client.kv.update('a/n', increment, { attemptsMax: 1 })
        : client.namespace('a/').kv.update('n', increment, { attemptsMax: 1 })
    await Promise.all(Array.from({ length: 100 }, update))
    expect([(await client.kv.get('a/n'))?.text(), calls]).toEqual(['100', 100])
  })

  test('writes nothing if the function returns undefined', async () => {
    const { kv } = client
    const { revision } = await kv.put('a', '1')
    const same = await kv.update('a', () => undefined)
    expect(same).toMatchObject({ changed: false, revision, prev: { modRevision: revision } })
    expect(await kv.update('none', async () => undefined)).toMatchObject({ revision: 0 })
    expect((await kv.get('a'))?.version).toBe(1)
  })

  test('fails with conflict if the key changes on every attempt', async () => {
    const { kv } = client
    let tries = 0
    const error = await expectFailure(
      kv.update(
        'a',
        async () => {
          await kv.put('a', `${++tries}`)
          return 'mine'
        },
        { attemptsMax: 5 },
      ),
    )
    expect([error.code, tries]).toEqual(['conflict', 5])
    expect((await kv.get('a'))?.text()).toBe('5')
  })

  test('is retried if the key is deleted or re-created in the meantime', async () => {
    const { kv } = client
    await kv.put('a', 'old')
    const seen: (string | undefined)[] = []
    await kv.update('a', async (current) => {
      seen.push(current?.text())
      if (seen.length === 1) await kv.delete('a')
      if (seen.length === 2) await kv.put('a', 'new')
      return `${current?.text()}+`
    })
    expect(seen).toEqual(['old', undefined, 'new'])
    expect((await kv.get('a'))?.text()).toBe('new+')
  })
})

describe('argument checks', () => {
  const kv = new KvClient({
    call() {
      throw new Error('the request was sent')
    },
  })
  const half = 'a\uD83D'
  const invalidCalls: readonly (readonly [string, () => unknown])[] = [
    ['an empty key', () => kv.put('', 'v')],
    ['a key that is a number', () => kv.get(7 as never)],
    ['a key with half a surrogate pair', () => kv.put(half, 'v')],
    ['a prefix with half a surrogate pair', () => kv.getAll(half)],
    ['a range with half a surrogate pair', () => kv.delete({ from: 'a', to: half })],
    ['a value with half a surrogate pair', () => kv.put('a', half)],
    ['a value that is an object', () => kv.put('a', { v: 1 } as never)],
    ['a missing value', () => kv.put('a', undefined as never)],
    ['a value that is an ArrayBuffer', () => kv.put('a', new ArrayBuffer(1) as never)],
    ['a range that ends before it starts', () => kv.getAll({ from: 'b', to: 'a' })],
    ['an empty range object', () => kv.delete({} as never)],
    ['a negative limit', () => kv.getAll('a', { limit: -1 })],
    ['a limit that is NaN', () => kv.getAll('a', { limit: Number.NaN })],
    ['a fractional limit', () => kv.pages('a', { limit: 1.5 })],
    ['a negative revision', () => kv.get('a', { revision: -1 })],
    ['an infinite revision', () => kv.count('a', { revision: Number.POSITIVE_INFINITY })],
    ['a revision that is a string', () => kv.stream('a', { revision: '7' as never })],
    ['an unknown order', () => kv.getAll('a', { order: 'up' as never })],
    ['an unknown sort field', () => kv.getAll('a', { sort: 'toString' as never })],
    ['a lease that is a number', () => kv.put('a', 'v', { lease: 7 as never })],
    ['a negative lease', () => kv.put('a', 'v', { lease: -1n })],
    ['a value with ignoreValue', () => kv.put('a', 'v', { ignoreValue: true })],
    ['a lease with ignoreLease', () => kv.put('a', 'v', { ignoreLease: true, lease: 1n })],
    ['a page size of 0', () => kv.pages('a', { pageSize: 0 })],
    ['pages that are not sorted by key', () => kv.pages('a', { sort: 'value' } as never)],
    ['a stream with countOnly', () => kv.stream('a', { countOnly: true } as never)],
    ['a compaction at revision 0', () => kv.compact(0)],
    ['a replacement of revision 0', () => kv.replace('a', 'v', 0)],
    ['an update with 0 attempts', () => kv.update('a', () => 'v', { attemptsMax: 0 })],
    ['an update of an empty key', () => kv.update('', () => 'v')],
    ['a codec without functions', () => kv.withCodec({} as never)],
    [
      'an AbortController as a signal',
      () => client.kv.get('a', { signal: new AbortController() as never }),
    ],
    ['a signal that is null', () => client.kv.put('a', 'v', { signal: null as never })],
    ['a watch whose signal is an object', () => client.watch('a', { signal: {} as never })],
    ['a cache whose signal is an object', () => client.cache('a', { signal: {} as never })],
    ['a metadata name with a space', () => client.kv.get('a', { metadata: { 'no name': 'v' } })],
    ['a reserved metadata name', () => client.kv.get('a', { metadata: { 'grpc-timeout': '1S' } })],
    ['binary metadata', () => client.kv.put('a', 'v', { metadata: { 'x-bin': 'v' } })],
    ['metadata that is not ASCII', () => client.kv.put('a', 'v', { metadata: { x: 'ü' } })],
    ['filters that are not an array', () => client.watch('a', { filters: 'no-put' as never })],
    ['a lease without a TTL', () => client.lease.keepAlive({ id: 7n } as never)],
    ['a missing lease', () => client.lease.keepAlive(undefined as never)],
    ['a missing endpoint', () => client.maintenance.defragment(undefined as never)],
    ['a missing path', () => client.maintenance.saveSnapshot(undefined as never)],
    [
      'a renewal whose timeout is NaN',
      () => client.lease.keepAliveOnce(7n, { timeoutMs: Number.NaN }),
    ],
    [
      'a renewal whose signal is an object',
      () => client.lease.keepAliveOnce(7n, { signal: {} as never }),
    ],
  ]
  test.each(invalidCalls)('reject %s', async (_name, run) => {
    expect(await expectFailure((async () => run())())).toMatchObject({
      code: 'invalid-argument',
      outcomeUnknown: false,
    })
  })

  test('allow keys with characters outside the basic multilingual plane', async () => {
    await client.kv.put('a😀', 'v😀')
    const kv = await client.kv.get('a😀')
    expect([kv?.keyString, kv?.text()]).toEqual(['a😀', 'v😀'])
  })
})
