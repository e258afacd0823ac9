/**
 * The lock checker detects each violation, accepts correct histories, and measures overlaps. M1 to
 * M3, E1 and E2 are the rules in lock-rules.ts.
 */

import { describe, expect, test } from '@jest/globals'
import { EventType } from '../../client/wire/generated/kv.js'
import type { ModelEvent } from '../support/model/model.js'
import type { CommittedEntry } from './committed.js'
import type {
  ElectionObservation,
  HoldEnd,
  LockMaterial,
  LockRecord,
  Moment,
} from './lock-record.js'
import { checkLocks, measureOverlap } from './lock-rules.js'
import type { Operation } from './operation.js'

/** A store in which revision r is created at 100 × r milliseconds. */
class Store {
  readonly events: ModelEvent[] = []
  readonly log: CommittedEntry[] = []
  revision = 1

  /** Puts the key m/n for lease n. */
  put(lease: number, value = ''): this {
    return this.#change(EventType.PUT, [lease], value)
  }

  delete(...leases: number[]): this {
    return this.#change(EventType.DELETE, leases, '')
  }

  #change(type: EventType, leases: number[], value: string): this {
    const revision = ++this.revision
    for (const lease of leases) {
      const kv = { key: `m/${lease}`, lease: BigInt(lease), value: Buffer.from(value) }
      this.events.push({ revision, type, kv: kv as unknown as ModelEvent['kv'], prev: undefined })
    }
    const result = { ok: true, response: { header: { revision } } }
    this.log.push({ index: revision, atMs: 100 * revision, result } as CommittedEntry)
    return this
  }
}

/** A moment whose position is its time. */
const moment = (ms: number): Moment => ({ at: ms, ms })

function grant(
  lease: number,
  token: number,
  asked: number,
  granted: number,
  end?: HoldEnd,
): LockRecord {
  return {
    process: `p${lease}`,
    recipe: 'mutex',
    name: 'm',
    leaseId: BigInt(lease),
    key: `m/${lease}`,
    fencingToken: token,
    asked: moment(asked),
    granted: moment(granted),
    end,
  }
}

const released = (ms: number): HoldEnd => ({
  kind: 'released',
  began: moment(ms),
  moment: moment(ms + 20),
})

function checked(store: Store, material: Partial<LockMaterial>, operations: Operation[] = []) {
  const all = { grants: [], writes: [], proclamations: [], observations: [], ...material }
  return checkLocks(all, operations, store).map(({ rule }) => rule)
}

/** Lease 1 holds the lock from revision 2 to 4, then lease 2, which arrived at 3. */
const handedOver = () => new Store().put(1, 'x').put(2, 'y').delete(1)

describe('the lock checker', () => {
  test('accepts a lock that passes to the next process in the queue', () => {
    const grants = [grant(1, 2, 150, 210, released(390)), grant(2, 3, 250, 410)]
    expect(checked(handedOver(), { grants })).toEqual([])
  })

  test('accepts two grants of a held lock to the same process', () => {
    const grants = [grant(1, 2, 150, 210), grant(1, 2, 220, 230)]
    expect(checked(handedOver(), { grants })).toEqual([])
  })

  test('does not check times without a log', () => {
    const { events } = handedOver()
    const material = { writes: [], proclamations: [], observations: [] }
    const grants = [grant(1, 2, 900, 910)]
    expect(checkLocks({ ...material, grants }, [], { events, log: undefined })).toEqual([])
  })

  test('detects M1: a lower token after a higher one, or one token for two holders', () => {
    const store = new Store().put(1).delete(1).put(2).delete(2).put(1)
    const later = [grant(2, 4, 350, 410), grant(1, 2, 420, 430)]
    expect(checked(store, { grants: later })).toContain('lock M1')
    const twice = [grant(1, 2, 150, 210), { ...grant(1, 2, 150, 210), process: 'other' }]
    expect(checked(store, { grants: twice })).toContain('lock M1')
    const again = [grant(1, 2, 150, 210, released(220)), grant(1, 2, 250, 260)]
    expect(checked(store, { grants: again })).toContain('lock M1')
  })

  test('detects M3: a key that was never the oldest', () => {
    const store = new Store().put(1).put(2).delete(2).delete(1)
    expect(checked(store, { grants: [grant(2, 3, 250, 510)] })).toEqual(['lock M3'])
  })

  test('detects M3: a key that was deleted in the revision that would have made it the oldest', () => {
    const store = new Store().put(1).put(2).delete(1, 2)
    expect(checked(store, { grants: [grant(2, 3, 250, 410)] })).toEqual(['lock M3'])
  })

  test('detects M3: a lock that was held only before the call, or only after the call returned', () => {
    expect(checked(handedOver(), { grants: [grant(1, 2, 450, 460)] })).toEqual(['lock M3'])
    expect(checked(handedOver(), { grants: [grant(2, 3, 250, 390)] })).toEqual(['lock M3'])
  })

  test('detects M3: a grant with the wrong lease or the wrong key', () => {
    const other = { ...grant(1, 2, 150, 210), leaseId: 9n }
    expect(checked(handedOver(), { grants: [other] })).toEqual(['lock M3'])
    const key = { ...grant(1, 2, 150, 210), key: 'm/9' }
    expect(checked(handedOver(), { grants: [key] })).toEqual(['lock M3'])
  })
})

describe('the fenced write checker', () => {
  const write = (operation: number, fencingToken: number, accepted = true) => {
    return { process: 'p', register: 'r', fencingToken, value: '', operation, accepted }
  }
  const operationAt = (revision: number) => {
    return { answer: { kind: 'ok', response: { header: { revision } } } } as Operation
  }

  test('accepts writes in the order of their tokens', () => {
    const operations = [operationAt(10), operationAt(12), operationAt(11)]
    const writes = [write(0, 2), write(1, 5), write(2, 3), write(2, 1, false)]
    expect(checked(new Store(), { writes }, operations)).toEqual([])
  })

  test('detects M2: a write by an earlier holder after one by a later holder', () => {
    const operations = [operationAt(10), operationAt(11)]
    expect(checked(new Store(), { writes: [write(0, 5), write(1, 2)] }, operations)).toEqual([
      'lock M2',
    ])
  })
})

describe('the election checker', () => {
  const proclaimed = (token: number, value: string, began: number, ended: number) => {
    const times = { began: moment(began), ended: moment(ended), outcome: 'done' as const }
    return { process: 'p1', name: 'm', fencingToken: token, value, ...times }
  }
  const observed = (...seen: [lease: number, token: number, value: string, ms: number][]) => {
    const sightings = seen.map(([lease, fencingToken, value, ms]) => {
      return { moment: moment(ms), leader: { key: `m/${lease}`, fencingToken, value } }
    })
    return { process: 'o', name: 'm', began: moment(0), sightings } as ElectionObservation
  }
  /**
   * Lease 1 leads from revision 2 with the value x and from 4 with z; lease 2 leads from 5 with y.
   */
  const store = () => new Store().put(1, 'x').put(2, 'y').put(1, 'z').delete(1)

  test('accepts correct proclamations and observations', () => {
    const proclamations = [proclaimed(2, 'z', 380, 420)]
    const observations = [
      observed([1, 2, 'x', 210], [1, 2, 'z', 405], [2, 3, 'y', 900]),
      observed([1, 2, 'z', 405], [1, 2, 'z', 480]),
    ]
    expect(checked(store(), { proclamations, observations })).toEqual([])
  })

  test('detects E1: a proclamation that is not in the store, or not at that time', () => {
    expect(checked(store(), { proclamations: [proclaimed(2, 'q', 380, 420)] })).toEqual(['lock E1'])
    expect(checked(store(), { proclamations: [proclaimed(2, 'z', 480, 490)] })).toEqual(['lock E1'])
  })

  test('detects E1: a candidate that proclaims before it leads', () => {
    const early = new Store().put(1, 'x').put(2, 'y').put(2, 'z')
    const proclamations = [proclaimed(3, 'z', 380, 420)]
    expect(checked(early, { proclamations })).toEqual(['lock E1', 'lock E1'])
  })

  test('detects E2: an observer that reports a candidate, an old value, or a future leader', () => {
    const wrong = (...seen: Parameters<typeof observed>) =>
      expect(checked(store(), { observations: [observed(...seen)] })).toEqual(['lock E2'])
    wrong([1, 2, 'q', 900])
    wrong([2, 7, 'y', 900])
    wrong([1, 2, 'z', 405], [1, 2, 'x', 410])
    wrong([2, 3, 'y', 900], [1, 2, 'x', 910])
    wrong([1, 2, 'z', 390])
  })
})

test('measures overlapping holders', () => {
  const lost = { kind: 'lost', reason: 'expired', moment: moment(450) } as const
  expect(measureOverlap([])).toEqual({ grants: 0, longestMs: 0 })
  expect(measureOverlap([grant(1, 2, 0, 10, released(20)), grant(2, 3, 0, 20)])).toEqual({
    grants: 0,
    longestMs: 0,
  })
  const grants = [grant(1, 2, 150, 210, lost), grant(2, 3, 250, 410, released(500))]
  expect(measureOverlap(grants)).toEqual({ grants: 1, longestMs: 40 })
})
