/**
 * The double barrier checker detects each violation and accepts correct histories. G1 to G4 are the
 * rules in check-double-barriers.ts.
 */

import { describe, expect, test } from '@jest/globals'
import { EventType } from '../../client/wire/generated/kv.js'
import type { ModelEvent } from '../support/model/model.js'
import { checkDoubleBarriers } from './check-double-barriers.js'
import type { CommittedEntry } from './committed.js'
import type { DoubleBarrierRecord } from './double-barrier-record.js'

/** A store in which revision r is created at 100 × r milliseconds. */
class Store {
  readonly events: ModelEvent[] = []
  readonly log: CommittedEntry[] = []
  #revision = 1

  put(key: string, value = ''): this {
    return this.#change(EventType.PUT, key, value)
  }

  delete(key: string): this {
    return this.#change(EventType.DELETE, key, '')
  }

  /**
   * Deletes a participant's key and rewrites the round key with the same value, in one revision.
   */
  backOut(key: string, round: string): this {
    this.delete(key)
    this.#revision--
    return this.put('round', round)
  }

  #change(type: EventType, key: string, value: string): this {
    const revision = ++this.#revision
    const kv = { key: `g/${key}`, value: Buffer.from(value) } as unknown as ModelEvent['kv']
    this.events.push({ revision, type, kv, prev: undefined })
    const result = { ok: true, response: { header: { revision } } }
    this.log.push({ index: revision, atMs: 100 * revision, result } as CommittedEntry)
    return this
  }
}

const moment = (ms: number) => ({ at: ms, ms })
const visit = (process: string, more: Partial<DoubleBarrierRecord>): DoubleBarrierRecord => ({
  process,
  name: 'g',
  count: 2,
  key: `g/waiters/${process}`,
  asked: moment(0),
  entered: undefined,
  rejected: undefined,
  left: undefined,
  ...more,
})
const entered = (ms: number, round: number) => ({ entered: { moment: moment(ms), round } })
/** Participant a enters at revision 2, b at 3; the round opens at 4; a leaves at 5, b at 6. */
const usual = () =>
  new Store()
    .put('waiters/a')
    .put('waiters/b')
    .put('round', '3')
    .delete('waiters/a')
    .delete('waiters/b')
const rules = (store: Store, ...visits: DoubleBarrierRecord[]) =>
  checkDoubleBarriers(visits, store).map(({ rule }) => rule.split(' ').at(-1))

describe('the double barrier checker', () => {
  test('accepts consecutive rounds', () => {
    const store = usual().put('waiters/b').put('waiters/c').put('round', '8')
    const visits = [
      visit('a', { ...entered(450, 3), left: moment(650) }),
      visit('b', { ...entered(460, 3), left: moment(660) }),
      visit('c', entered(950, 8)),
    ]
    expect(rules(store, ...visits)).toEqual([])
  })

  test('accepts a round if a participant dies just before the round opens', () => {
    const store = new Store()
      .put('waiters/a')
      .put('waiters/b')
      .delete('waiters/a')
      .put('round', '3')
    expect(rules(store, visit('b', entered(600, 3)))).toEqual([])
  })

  test('accepts participants that back out before or after a round', () => {
    const store = new Store().put('waiters/a').delete('waiters/a').put('round', '0')
    store.put('waiters/b').put('waiters/a').put('round', '6')
    store.delete('waiters/a').delete('waiters/b').delete('round')
    store.put('waiters/c').delete('waiters/c').put('round', '0')
    expect(rules(store, visit('a', { ...entered(750, 6), left: moment(950) }))).toEqual([])
  })

  test('accepts a round with the two participants that remain after a third backs out', () => {
    const store = new Store().put('waiters/a').put('waiters/b').put('waiters/c')
    store.backOut('waiters/a', '0').put('round', '4')
    expect(rules(store, visit('c', entered(700, 4)))).toEqual([])
  })

  test('detects G1: a round opens with too few participants, or before the previous round has ended', () => {
    const few = new Store().put('waiters/a').put('round', '2')
    expect(rules(few, visit('a', entered(350, 2)))).toEqual(['G1'])
    const beside = new Store()
      .put('waiters/a')
      .put('waiters/b')
      .put('round', '3')
      .delete('waiters/a')
      .put('waiters/c')
      .put('round', '6')
    expect(rules(beside, visit('c', entered(800, 6)))).toEqual(['G1'])
  })

  test('detects G2: a participant enters too early, without a key, or in a round that does not exist', () => {
    expect(rules(usual(), visit('a', entered(350, 3)))).toEqual(['G2'])
    expect(rules(usual(), visit('z', entered(450, 3)))).toEqual(['G2'])
    expect(rules(usual(), visit('a', entered(450, 2)))).toEqual(['G2'])
  })

  test('detects G3: a rejected participant is in the round', () => {
    expect(rules(usual(), visit('b', { rejected: moment(700) }))).toEqual(['G3'])
    expect(rules(usual(), visit('c', { rejected: moment(700) }))).toEqual([])
  })

  test('detects G4: leave returns while a participant is still in the round', () => {
    expect(rules(usual(), visit('a', { ...entered(450, 3), left: moment(550) }))).toEqual(['G4'])
    const stays = new Store().put('waiters/a').put('waiters/b').put('round', '3')
    const left = { ...entered(450, 3), left: moment(9_000) }
    expect(rules(stays.delete('waiters/a'), visit('a', left))).toEqual(['G4'])
  })
})
