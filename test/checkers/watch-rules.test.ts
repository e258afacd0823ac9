/** Each watch rule detects a wrong trace, and all accept correct ones. */

import { describe, expect, test } from '@jest/globals'
import type { Event as WatchEvent } from '../../client/wire/generated/kv.js'
import { WatchCreateRequest, WatchResponse } from '../../client/wire/generated/rpc.js'
import { Model, toWireEvent } from '../support/model/model.js'
import { bytesOf, del, op, put, txn } from '../support/model/requests.js'
import { checkWatch, type WatchHistory, watchRules } from './watch-rules.js'
import type { WatchTrace } from './watch-trace.js'

/**
 * Key a is created at revision 2, put at 3, put together with b at 4, and deleted at 5; x is put at
 * 6.
 */
const model = new Model()
model.put(put('a', '1'))
model.put(put('a', '2'))
model.txn(txn([], [op.put('a', '3'), op.put('b', '1')]))
model.deleteRange(del('a'))
model.put(put('x', '1'))

const storeHistory: WatchHistory = {
  events: model.events(1, 99, '\0', '\0'),
  revision: model.revision,
  compactRevision: -1,
}

/** The events of [a, c) with previous values. */
function received(from = 2, to = 5): WatchEvent[] {
  return model.events(from, to, 'a', 'c').map((event) => toWireEvent(event, true))
}

function response(events: WatchEvent[], more: Partial<WatchResponse> = {}): WatchResponse {
  return { ...WatchResponse.create({ header: { revision: 6 } }), ...more, events }
}

function trace(responses: WatchResponse[], more: Partial<WatchCreateRequest> = {}): WatchTrace {
  const request = WatchCreateRequest.create({
    key: bytesOf('a'),
    rangeEnd: bytesOf('c'),
    startRevision: 2,
    prevKv: true,
  })
  return {
    request: { ...request, ...more },
    responses: [response([], { created: true }), ...responses],
  }
}

function broken(each: WatchTrace, against = storeHistory): string[] {
  return checkWatch(each, against).map(({ rule }) => rule)
}

const progress = (revision: number) => response([], WatchResponse.create({ header: { revision } }))

describe('correct traces are accepted', () => {
  test('in one response, one by one, and fragmented', () => {
    expect(broken(trace([response(received())]))).toEqual([])
    const each = [2, 3, 4, 5].map((revision) => response(received(revision, revision)))
    expect(broken(trace(each))).toEqual([])
    const [a, b] = received(4, 4)
    const fragments = [response([a!], { fragment: true }), response([b!])]
    expect(broken(trace(fragments, { startRevision: 4 }))).toEqual([])
    expect(watchRules.level(trace(each), storeHistory)).toBeUndefined()
  })

  test('with progress notifications, and canceled at the end', () => {
    const responses = [response(received(2, 3)), progress(3), response(received(4, 5)), progress(6)]
    expect(broken(trace([...responses, response([], { canceled: true })]))).toEqual([])
  })

  test('without previous values that have been compacted', () => {
    const [first, ...rest] = received(3, 5)
    const events = [{ ...first!, prevKv: undefined }, ...rest]
    const compacted = { ...storeHistory, compactRevision: 3 }
    expect(broken(trace([response(events)], { startRevision: 3 }), compacted)).toEqual([])
    expect(broken(trace([response(events)], { startRevision: 3 }))).toEqual(['prevKv'])
  })
})

describe('a transaction that puts and deletes a key', () => {
  const [putA, deleteAll] = [op.put('a', '2'), op.del('a', '\0')]

  /** The rules that a watcher breaks if it gets the events of revision 3, with or without the put. */
  function check(ops: (typeof putA)[], compactRevision: number, hasPut = false): string[] {
    const store = new Model()
    store.put(put('a', '1'))
    store.txn(txn([], ops))
    const events = store.events(1, 99, '\0', '\0')
    const sent = events.filter(({ revision, kv }) => revision === 3 && (hasPut || kv.version === 0))
    const responses = [response(sent.map((event) => toWireEvent(event, false))), progress(3)]
    const each = trace(responses, { startRevision: 3, prevKv: false })
    return broken(each, { events, revision: 3, compactRevision })
  }

  test('may lose the put in a compaction at its revision', () => {
    expect(check([putA, deleteAll], 3)).toEqual([])
    expect(check([putA, deleteAll], 3, true)).toEqual([])
  })

  test('must not lose it before, or if the put comes last', () => {
    expect(check([putA, deleteAll], 2)).toContain('reliable')
    expect(check([deleteAll, putA], 3)).toContain('reliable')
  })
})

describe('wrong traces are detected', () => {
  test('form: no created response, two of them, or a response after canceled', () => {
    expect(broken({ ...trace([]), responses: [response(received())] })).toContain('form')
    expect(broken(trace([response([], { created: true })]))).toEqual(['form'])
    const canceled = response([], { canceled: true })
    expect(broken(trace([canceled, response(received())]))).toEqual(['form'])
  })

  test('ordered: an older revision after a newer one', () => {
    const swapped = [response(received(2, 2)), response(received(4, 4)), response(received(3, 3))]
    expect(broken(trace(swapped))).toContain('ordered')
  })

  test('unique: a duplicate event', () => {
    expect(broken(trace([response(received(2, 3)), response(received(3, 5))]))).toContain('unique')
  })

  test('atomic: a revision in two responses', () => {
    const [a, b] = received(4, 4)
    const split = trace([response([a!]), response([b!])], { startRevision: 4 })
    expect(broken(split)).toEqual(['atomic'])
  })

  test('reliable: a missing, changed or invented event', () => {
    expect(broken(trace([response(received(2, 2)), response(received(4, 5))]))).toEqual([
      'reliable',
    ])
    const altered = received()
    altered[1] = { ...altered[1]!, kv: { ...altered[1]!.kv!, value: bytesOf('other') } }
    expect(broken(trace([response(altered)]))).toContain('reliable')
    const [made] = received(5, 5)
    const later = { ...made!, kv: { ...made!.kv!, modRevision: 7 } }
    expect(broken(trace([response([...received(), later])]))).toContain('reliable')
  })

  test('resumable: the first event is too early or too late', () => {
    expect(broken(trace([response(received())], { startRevision: 3 }))).toEqual(['resumable'])
    expect(broken(trace([response(received(3, 5))]))).toEqual(['resumable'])
    const fromNow = trace([response(received(5, 5))], { startRevision: 0 })
    expect(broken(fromNow)).toEqual(['resumable'])
  })

  test('bookmarkable: a progress notification before an event that it covers, or below a delivered one', () => {
    expect(
      broken(trace([response(received(2, 3)), progress(4), response(received(4, 5))])),
    ).toEqual(['bookmarkable'])
    expect(broken(trace([response(received(2, 4)), progress(3)]))).toEqual(['bookmarkable'])
    expect(broken(trace([response(received(2, 3)), progress(5)]))).toEqual(['bookmarkable'])
  })

  test('filter: a type or key that was not requested', () => {
    expect(broken(trace([response(received())], { filters: [1] }))).toContain('filter')
    expect(broken(trace([response(received())], { rangeEnd: new Uint8Array() }))).toContain(
      'filter',
    )
  })

  test('prevKv: wrong, missing, or not requested', () => {
    const wrong = received()
    wrong[1] = { ...wrong[1]!, prevKv: wrong[1]!.kv }
    expect(broken(trace([response(wrong)]))).toEqual(['prevKv'])
    const missing = received().map((event) => ({ ...event, prevKv: undefined }))
    expect(broken(trace([response(missing)]))).toEqual(['prevKv'])
    expect(broken(trace([response(received())], { prevKv: false }))).toEqual(['prevKv'])
  })

  test('isCreate: an update that looks like a creation', () => {
    const events = received()
    events[1] = { ...events[1]!, kv: { ...events[1]!.kv!, createRevision: 3 } }
    expect(broken(trace([response(events)]))).toContain('isCreate')
  })

  test('compacted: canceled even though no required revision was compacted', () => {
    const compacted = { ...storeHistory, compactRevision: 5 }
    const cancel = response([], { canceled: true, compactRevision: 5 })
    expect(broken(trace([response(received(2, 3)), cancel]), compacted)).toEqual([])
    expect(broken(trace([response(received(2, 4)), cancel]), compacted)).toEqual(['compacted'])
    expect(broken(trace([cancel], { startRevision: 5 }), compacted)).toEqual(['compacted'])
    expect(broken(trace([cancel]))).toEqual(['compacted'])
  })

  test('level: the last events are missing', () => {
    const short = trace([response(received(2, 4))])
    expect(watchRules.level(short, storeHistory)).toBe('received 4 of 5 events')
    expect(broken(short)).toEqual([])
    const canceled = trace([response(received(2, 4)), response([], { canceled: true })])
    expect(watchRules.level(canceled, storeHistory)).toBeUndefined()
  })
})
