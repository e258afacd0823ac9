/**
 * The group checker detects each violation and accepts correct histories. P1 to P4 are the rules in
 * group-rules.ts.
 */

import { describe, expect, test } from '@jest/globals'
import { EventType } from '../../client/wire/generated/kv.js'
import type { ModelEvent } from '../support/model/model.js'
import type { CommittedEntry } from './committed.js'
import type { GroupMemberRecord, GroupObserverRecord, ObservedGroupChange } from './group-record.js'
import { checkGroups } from './group-rules.js'

/** A store in which revision r is created at 100 × r milliseconds. */
class Store {
  readonly events: ModelEvent[] = []
  readonly log: CommittedEntry[] = []
  compactRevision = -1
  readonly #live = new Map<string, ModelEvent['kv']>()
  #revision = 1

  put(id: string, value = ''): this {
    return this.#change(EventType.PUT, id, value)
  }

  delete(id: string): this {
    return this.#change(EventType.DELETE, id, '')
  }

  /**
   * Adds revisions that change other keys, 100 ms apart. 900 of them take longer than the time for
   * which a key may remain after its member has left (P4).
   */
  others(count: number): this {
    for (let i = 0; i < count; i++) this.#change(EventType.PUT, '', '', 'elsewhere')
    return this
  }

  compacted(revision: number): this {
    this.compactRevision = revision
    return this
  }

  #change(type: EventType, id: string, value: string, key = `g/${id}`): this {
    const revision = ++this.#revision
    const kv = { key, value: Buffer.from(value) } as unknown as ModelEvent['kv']
    this.events.push({ revision, type, kv, prev: this.#live.get(key) })
    if (type === EventType.PUT) this.#live.set(key, kv)
    else this.#live.delete(key)
    const result = { ok: true, response: { header: { revision } } }
    this.log.push({ index: revision, atMs: 100 * revision, result } as CommittedEntry)
    return this
  }
}

/**
 * Member a joins at revision 2 and b at 3; b updates its value at 4; a puts its key with the same
 * value at 5 and leaves at 6.
 */
const usual = () => new Store().put('a').put('b').put('b', 'x').put('a').delete('a')

const news = (
  type: ObservedGroupChange['type'],
  id: string,
  revision: number,
  synthetic = false,
) => ({
  type,
  id,
  revision,
  synthetic,
})
const CHANGES = [news('join', 'b', 3), news('update', 'b', 4), news('leave', 'a', 6)]
const view = (
  received: readonly ObservedGroupChange[],
  more: Partial<GroupObserverRecord> = {},
): GroupObserverRecord => ({
  process: 'p',
  name: 'g',
  first: { revision: 2, ids: ['a'] },
  news: received,
  last: { revision: 6, ids: ['b'] },
  ...more,
})
const moment = (ms: number) => ({ at: ms, ms })
const stay = (more: Partial<GroupMemberRecord>): GroupMemberRecord => ({
  process: 'p',
  key: 'g/a',
  isAlone: true,
  asked: moment(100),
  present: [],
  left: undefined,
  ...more,
})
const rules = (store: Store, views: GroupObserverRecord[], stays: GroupMemberRecord[] = []) =>
  checkGroups({ stays, views }, store).map(({ rule }) => rule.split(' ')[1])

describe('the group checker', () => {
  test('accepts an observer that received all changes', () => {
    expect(rules(usual(), [view(CHANGES)])).toEqual([])
  })

  test('accepts synthetic changes in place of compacted ones', () => {
    const received = [news('leave', 'a', 6, true), news('join', 'b', 6, true)]
    expect(rules(usual().compacted(5), [view(received)])).toEqual([])
  })

  test('accepts that a join and the following leave are missing if both were compacted', () => {
    const store = () => new Store().put('a').others(3).put('c').delete('c')
    const quiet = view([], { last: { revision: 7, ids: ['a'] } })
    expect(rules(store().compacted(4), [quiet])).toEqual([])
    expect(rules(store().compacted(2), [quiet])).toEqual(['P1', 'P1'])
  })

  test('detects P1: a change is missing, duplicated, late, or never happened', () => {
    expect(rules(usual(), [view([CHANGES[0]!, CHANGES[2]!])])).toEqual(['P1'])
    expect(rules(usual(), [view([CHANGES[0]!, ...CHANGES])])).toEqual(['P1'])
    expect(rules(usual(), [view([CHANGES[0]!, CHANGES[2]!, CHANGES[1]!])])).toContain('P1')
    expect(rules(usual(), [view([...CHANGES, news('update', 'b', 6)])])).toEqual(['P1'])
  })

  test('detects P2: a list does not match the store or the received changes', () => {
    const wrong = { revision: 6, ids: ['a', 'b'] }
    expect(rules(usual(), [view(CHANGES, { last: wrong })])).toContain('P2')
    expect(rules(usual(), [view(CHANGES.slice(0, 2))])).toContain('P2')
    expect(rules(usual(), [view(CHANGES, { first: { revision: 2, ids: [] } })])).toContain('P2')
  })

  test('detects P3: a member is present before its key was put, or with a token that does not exist', () => {
    const present = (ms: number, token: number) => [{ moment: moment(ms), token }]
    expect(rules(usual(), [], [stay({ present: present(250, 2) })])).toEqual([])
    expect(rules(usual(), [], [stay({ present: present(150, 2) })])).toEqual(['P3'])
    expect(rules(usual(), [], [stay({ present: present(450, 3) })])).toEqual(['P3'])
  })

  test('detects P4: a key remains or reappears after its member has left', () => {
    const left = moment(650)
    expect(rules(usual().others(900), [], [stay({ left })])).toEqual([])
    const back = () => usual().put('a')
    expect(rules(back().others(10).delete('a').others(900), [], [stay({ left })])).toEqual([])
    expect(rules(back().others(900).delete('a'), [], [stay({ left })])).toEqual(['P4'])
    expect(rules(new Store().put('a').others(900), [], [stay({ left })])).toEqual(['P4'])
    const again = stay({ asked: moment(660) })
    expect(rules(back().others(900), [], [stay({ left }), again])).toEqual([])
  })
})
