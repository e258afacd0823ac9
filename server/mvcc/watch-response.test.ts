/** Tests the encoding of watch events and responses. */

import { describe, expect, test } from '@jest/globals'
import { EventType } from '../../client/wire/generated/kv.js'
import { WatchResponse } from '../../client/wire/generated/rpc.js'
import fc from '../../test/support/fast-check.js'
import { encodeKey } from './interval.js'
import type { StoredKv } from './stored-kv.js'
import {
  eventBytes,
  ResponseEncoder,
  SharedEvent,
  splitIntoFragments,
  toEventMessages,
} from './watch-response.js'

function kv(key: string, modRevision: number, valueBytes = 1): StoredKv {
  const value = new Uint8Array(valueBytes).fill(7)
  return { key, createRevision: 2, modRevision, version: 1, value, lease: 0n }
}

function event(key: string, valueBytes = 1): SharedEvent {
  return new SharedEvent({ type: 'put', kv: kv(key, 3, valueBytes), prev: kv(key, 2) })
}

describe('SharedEvent', () => {
  test('has the same bytes as the generated codec writes', async () => {
    const number = fc.oneof(fc.nat(2), fc.maxSafeNat())
    const stored = fc.record({
      key: fc
        .uint8Array({ minLength: 1, maxLength: 200, size: 'max' })
        .map((bytes) => String.fromCharCode(...bytes)),
      createRevision: number,
      modRevision: number,
      version: number,
      value: fc.oneof(fc.nat(2), fc.nat(20_000)).map((length) => new Uint8Array(length).fill(7)),
      lease: fc.oneof(fc.constant(0n), fc.bigInt(-(2n ** 63n), 2n ** 63n - 1n)),
    })
    const toMessage = (one: StoredKv) => ({ ...one, key: Buffer.from(one.key, 'latin1') })
    await fc.assert(
      fc.property(
        fc.boolean(),
        stored,
        fc.option(stored, { nil: undefined }),
        (isPut, kv, prev) => {
          const shared = new SharedEvent({ type: isPut ? 'put' : 'delete', kv, prev })
          const type = isPut ? EventType.PUT : EventType.DELETE
          const events = [{ type, kv: toMessage(kv), prevKv: prev && toMessage(prev) }]
          const expected = WatchResponse.encode({ events }).finish()
          expect(Buffer.compare(shared.toWatchEvent(true).encoded, expected)).toBe(0)
        },
      ),
    )
  })

  test('is encoded once with and once without the previous value, or only once if there is none', () => {
    const update = event('a')
    expect(update.toWatchEvent(true)).toBe(update.toWatchEvent(true))
    expect(toEventMessages([update.toWatchEvent(true)])[0]!.prevKv?.modRevision).toBe(2)
    expect(toEventMessages([update.toWatchEvent(false)])[0]!.prevKv).toBeUndefined()
    const create = new SharedEvent({ type: 'put', kv: kv('a', 2), prev: undefined })
    expect(create.toWatchEvent(true)).toBe(create.toWatchEvent(false))
  })
})

describe('ResponseEncoder', () => {
  test('returns the same bytes as encoding the whole message', () => {
    const forms = [event('a').toWatchEvent(true), event('b', 300).toWatchEvent(false)]
    const encoder = new ResponseEncoder()
    const headers = [
      {},
      { revision: 9, clusterId: 1n },
      { revision: 9, clusterId: 1n, raftTerm: 2 },
    ]
    for (const header of [...headers, ...headers.reverse()]) {
      const head = { watchId: 4, fragment: true }
      const bytes = encoder.encode(header, head, forms)
      const whole = WatchResponse.create({ header, ...head })
      const encoded = WatchResponse.encode({ ...whole, events: toEventMessages(forms) })
      expect(Buffer.compare(bytes, encoded.finish())).toBe(0)
    }
    const decoded = WatchResponse.decode(encoder.encode({}, {}, forms))
    expect(decoded.events.map((each) => each.type)).toEqual([EventType.PUT, EventType.PUT])
    expect(decoded.events[1]?.kv?.key).toEqual(new Uint8Array(encodeKey('b')))
  })
})

describe('fragments', () => {
  test('events that fit and a single large event are not split', () => {
    const forms = [event('a').toWatchEvent(false), event('b').toWatchEvent(false)]
    expect(splitIntoFragments(forms, 1000)).toEqual([forms])
    const large = [event('a', 5000).toWatchEvent(false)]
    expect(splitIntoFragments(large, 1000)).toEqual([large])
  })

  test('each fragment is below the limit or has a single event, and no event is lost', () => {
    const sizes = [300, 300, 300, 2000, 10, 10, 900, 900]
    const forms = sizes.map((size, i) => event(`k${i}`, size).toWatchEvent(false))
    const runs = splitIntoFragments(forms, 1000)
    expect(runs.flat()).toEqual(forms)
    for (const run of runs) if (run.length > 1) expect(eventBytes(run)).toBeLessThan(1000 - 64)
    expect(runs.map((run) => run.length)).toEqual([2, 1, 1, 2, 1, 1])
  })
})
