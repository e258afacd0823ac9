/**
 * The queue checker detects each violation and accepts correct histories. Q1 to Q14 are the rules in
 * queue-rules.ts.
 */

import { describe, expect, test } from '@jest/globals'
import { EventType } from '../../client/wire/generated/kv.js'
import type { ModelEvent } from '../support/model/model.js'
import {
  type DeliveryRecord,
  type EnqueueRecord,
  QueueMaterial,
  type ResultRecord,
} from './queue-record.js'
import { checkQueues } from './queue-rules.js'

const ATTEMPTS_MAX = 2

/** Builds the history of a queue `q`. Each step creates one revision, starting at 2. */
class Log {
  readonly events: ModelEvent[] = []
  #revision = 1
  readonly #items = new Map<string, { key: string; record: object }>()

  create(id: string, more: object = {}): this {
    const folder = 'group' in more ? 'group' : 'delayMs' in more ? 'later' : 'ready'
    this.#items.delete(id)
    return this.write(folder, [id], { priority: 0, place: 0, attempts: 0, ...more })
  }

  claim(attempts: number, ...ids: string[]): this {
    const lastClaim = { mode: 'alone', nonce: this.#revision }
    return this.write(
      'held',
      ids,
      { attempts, worker: 'w', lastClaim },
      { 'status/worker/w': '{}' },
    )
  }

  ack(id: string, puts = {}): this {
    return this.#step(puts, this.#items.get(id)!.key)
  }

  returnItem(id: string, attempts: number): this {
    return this.write('ready', [id], { attempts, lastClaim: undefined })
  }

  loseClaim(id: string): this {
    return this.write('ready', [id], {}, {}, ['status/worker/w'])
  }

  makeDead(id: string): this {
    return this.#step({ [`dead/${id}`]: '{}' }, this.#items.get(id)!.key)
  }

  consumer(id: string): this {
    return this.#step({ [`status/worker/${id}`]: '{}' })
  }

  leave(id: string): this {
    return this.#step({}, `status/worker/${id}`)
  }

  delete(key: string): this {
    return this.#step({}, key)
  }

  limit(limits: object): this {
    return this.#step({ 'status/limits': JSON.stringify(limits) })
  }

  write(
    folder: string,
    ids: string[],
    changes: object,
    puts: Record<string, string> = {},
    deletes: string[] = [],
  ): this {
    for (const id of ids) {
      const [before, key] = [this.#items.get(id), `v2/${folder}/${id}`]
      const record = { ...before?.record, ...changes }
      if (before && before.key !== key) deletes.push(before.key)
      puts[key] = JSON.stringify(record)
      this.#items.set(id, { key, record })
    }
    return this.#step(puts, ...deletes)
  }

  #step(puts: Record<string, string>, ...deletes: string[]): this {
    const revision = ++this.#revision
    const event = (type: EventType, key: string, value = '') => {
      const kv = { key: `q/${key}`, value: Buffer.from(value) }
      this.events.push({ revision, type, kv: kv as unknown as ModelEvent['kv'], prev: undefined })
    }
    for (const [key, value] of Object.entries(puts)) event(EventType.PUT, key, value)
    for (const key of deletes) event(EventType.DELETE, key)
    return this
  }
}

function enqueued(id: string, outcome: EnqueueRecord['outcome'] = 'done'): EnqueueRecord {
  return { process: 'p', queue: 'q', id, outcome }
}

function given(
  id: string,
  token: number,
  attempt = 1,
  ack: DeliveryRecord['ack'] = undefined,
): DeliveryRecord {
  return { process: 'c', queue: 'q', id, token, attempt, ack }
}

function checked(
  log: Log,
  enqueues: EnqueueRecord[],
  deliveries: DeliveryRecord[],
  more: Partial<QueueMaterial> = {},
) {
  const material = { ...new QueueMaterial(), enqueues, deliveries, ...more }
  const applied = Array.from({ length: 20 }, (_, i) => ({ startedAtMs: 100 * i, atMs: 100 * i }))
  return checkQueues(material, log.events, ATTEMPTS_MAX, {
    applied,
    driftMax: 0,
    aheadMsMax: 0,
  }).map(({ rule }) => rule)
}

/** Item a is created at revision 2, claimed at 3 and acknowledged at 4. */
const done = () => new Log().create('a').claim(1, 'a').ack('a')

describe('the queue checker', () => {
  test('accepts items that were enqueued, delivered and acknowledged, even if responses were lost', () => {
    expect(checked(done(), [enqueued('a')], [given('a', 3, 1, 'done')])).toEqual([])
    expect(checked(done(), [enqueued('a', 'unknown')], [given('a', 3)])).toEqual([])
    const again = [enqueued('a'), enqueued('a', 'duplicate'), enqueued('b', 'failed')]
    expect(checked(done(), again, [given('a', 3, 1, 'done')])).toEqual([])
  })

  test('accepts items that are returned or whose claim is lost, and that finally become dead letters', () => {
    const log = new Log().create('a').claim(1, 'a').returnItem('a', 1).claim(2, 'a').makeDead('a')
    expect(checked(log, [enqueued('a')], [given('a', 3), given('a', 5, 2)])).toEqual([])
    const lost = new Log()
      .create('a')
      .claim(1, 'a')
      .loseClaim('a')
      .claim(2, 'a')
      .loseClaim('a')
      .claim(2, 'a')
      .makeDead('a')
    expect(checked(lost, [enqueued('a')], [given('a', 3, 1, 'lost'), given('a', 5, 2)])).toEqual([])
  })

  test('detects Q1: an item is never created, vanishes, or is acknowledged without a delivery', () => {
    expect(checked(new Log(), [enqueued('a')], [])).toEqual(['queue Q1'])
    const vanished = new Log().create('a').ack('a')
    expect(checked(vanished, [enqueued('a')], [])).toEqual(['queue Q1'])
    expect(checked(done(), [enqueued('a')], [])).toEqual(['queue Q1'])
    expect(checked(done(), [enqueued('a', 'failed')], [given('a', 3)])).toEqual(['queue Q1'])
  })

  test('detects Q2: an item is created twice, or reported as new twice', () => {
    const twice = new Log().create('a').claim(1, 'a').ack('a').create('a')
    expect(checked(twice, [enqueued('a')], [given('a', 3)])).toContain('queue Q2')
    const received = [enqueued('a'), enqueued('a')]
    expect(checked(done(), received, [given('a', 3)])).toEqual(['queue Q2'])
  })

  test('detects Q3: an acknowledgement is not in the log, or belongs to a lost claim', () => {
    const open = new Log().create('a').claim(1, 'a')
    expect(checked(open, [enqueued('a')], [given('a', 3, 1, 'done')])).toEqual(['queue Q3'])
    const log = new Log().create('a').claim(1, 'a').loseClaim('a').claim(2, 'a').ack('a')
    const deliveries = [given('a', 3, 1, 'done'), given('a', 5, 2, 'done')]
    expect(checked(log, [enqueued('a')], deliveries)).toEqual(['queue Q3'])
  })

  test('detects Q4: an item is claimed while another consumer has it, or delivered without a claim or to two consumers', () => {
    const twice = new Log().create('a').claim(1, 'a').claim(2, 'a')
    const both = [given('a', 3), given('a', 4, 2)]
    expect(checked(twice, [enqueued('a')], both)).toEqual(['queue Q4'])
    expect(checked(new Log().create('a'), [enqueued('a')], [given('a', 7)])).toEqual(['queue Q4'])
    const same = [given('a', 3), { ...given('a', 3), process: 'd' }]
    expect(checked(done(), [enqueued('a')], same)).toEqual(['queue Q4'])
  })

  test('detects Q5: an item has a wrong number of attempts, or becomes a dead letter too early', () => {
    const again = new Log().create('a').claim(1, 'a').loseClaim('a').claim(1, 'a')
    expect(checked(again, [], [given('a', 3), given('a', 5)])).toEqual(['queue Q5'])
    expect(checked(done(), [enqueued('a')], [given('a', 3, 2)])).toEqual(['queue Q5'])
    const early = new Log().create('a').claim(1, 'a').makeDead('a')
    expect(checked(early, [enqueued('a')], [given('a', 3)])).toEqual(['queue Q5'])
  })

  test('detects Q6: the only consumer skips earlier items', () => {
    const fifo = new Log().create('a').create('b').claim(1, 'b')
    expect(checked(fifo, [], [given('b', 4)])).toEqual(['queue Q6'])
    const priority = new Log().create('a', { priority: 1 }).create('b').claim(1, 'b')
    expect(checked(priority, [], [given('b', 4)])).toEqual(['queue Q6'])
  })

  test('accepts skipped items that are delayed, not yet known, claimed together, or left to another consumer', () => {
    const delayed = new Log().create('a', { delayMs: 9 }).create('b').claim(1, 'b')
    expect(checked(delayed, [], [given('b', 4)])).toEqual([])
    const unknown = new Log().create('b').create('a', { priority: 1 }).claim(1, 'b')
    expect(checked(unknown, [], [given('b', 4)])).toEqual([])
    const both = new Log().create('a').create('b').claim(1, 'a', 'b')
    expect(checked(both, [], [given('a', 4), given('b', 4)])).toEqual([])
    const others = new Log().consumer('1').consumer('2').create('a').create('b').claim(1, 'b')
    expect(checked(others, [], [given('b', 6)])).toEqual([])
  })

  const rulesOf = (log: Log, ...deliveries: DeliveryRecord[]) =>
    checked(log, [enqueued('a')], deliveries)
  const claimed = () => new Log().create('a').claim(1, 'a')

  test('ends a claim with the key of its worker, and no sooner', () => {
    expect(rulesOf(claimed().leave('w').ack('a'), given('a', 3))).toEqual(['queue Q1'])
    expect(rulesOf(claimed().write('ready', ['a'], {}))).toEqual(['queue Q4'])
  })

  test('detects Q5: an exhausted item is delivered, or a dead letter had no last attempt', () => {
    const last = () => claimed().loseClaim('a').claim(2, 'a')
    expect(rulesOf(last().loseClaim('a').claim(2, 'a'), given('a', 7, 2))).toEqual(['queue Q5'])
    expect(rulesOf(last().makeDead('a'))).toEqual(['queue Q5'])
  })

  test('detects Q7: an item overtakes a retry, or a dead letter that holds its group', () => {
    const retried = (holdsGroup = false) =>
      new Log()
        .create('a', { group: 'g', terms: { holdsGroup } })
        .create('b', { group: 'g' })
        .claim(1, 'a')
        .returnItem('a', 1)
    expect(rulesOf(retried().claim(1, 'b'))).toEqual(['queue Q7'])
    expect(rulesOf(retried().limit({ groupConcurrency: 2 }).claim(1, 'b'))).toEqual([])
    const afterDead = (holds: boolean) =>
      rulesOf(retried(holds).claim(2, 'a').makeDead('a').claim(1, 'b'), given('a', 6, 2))
    expect([afterDead(false), afterDead(true)]).toEqual([[], ['queue Q7']])
  })

  test.each([
    [{ concurrency: 1 }, ['queue Q8']],
    [{ rate: { limit: 1, intervalMs: 101 } }, ['queue Q9']],
    [{ concurrency: 2, rate: { limit: 1, intervalMs: 100 } }, []],
  ])('checks two claims in 100 ms against %j', (limits, rules) => {
    expect(
      rulesOf(new Log().limit(limits).create('a').create('b').claim(1, 'a').claim(1, 'b')),
    ).toEqual(rules)
  })

  test.each<['ack' | 'makeDead', ResultRecord['outcome'], string, string[]]>([
    ['ack', 'done', 'last', []],
    ['ack', 'done', 'first', ['queue Q10']],
    ['ack', 'cancelled', '', ['queue Q10']],
    ['makeDead', 'failed', 'last', []],
    ['makeDead', 'failed', 'first', ['queue Q10']],
    ['makeDead', 'lost', '', ['queue Q10']],
  ])('after %s, checks the result %s %s', (end, outcome, output, rules) => {
    const log = claimed().loseClaim('a').claim(2, 'a')[end]('a')
    const deliveries = [
      { ...given('a', 3), output: 'first' },
      { ...given('a', 5, 2), output: 'last' },
    ]
    const results = [{ queue: 'q', id: 'a', askedMs: 0, outcome, output }]
    expect(checked(log, [], deliveries, { results })).toEqual(rules)
  })

  test('detects Q11: a cancellation has no effect, or the item is delivered again', () => {
    const more = { cancels: [{ queue: 'q', id: 'a', isCancelled: true }] }
    expect(checked(done(), [], [given('a', 3)], more)).toEqual(['queue Q11'])
    const log = claimed()
      .write('held', ['a'], { isCancelled: true })
      .loseClaim('a')
      .claim(1, 'a')
      .ack('a')
    expect(checked(log, [], [given('a', 3)], more)).toEqual([])
    expect(checked(log, [], [given('a', 6)], more)).toEqual(['queue Q11'])
  })
})

describe('the rules for upserts, pauses and kept items', () => {
  const upserts = [{ queue: 'q', id: 'a', value: 'new', isDone: true }]
  const created = () => new Log().create('a', { text: 'old' })
  const fresh = { text: 'new', attempts: 0, lastClaim: undefined }

  test('Q12 wants each upsert applied once, and its value delivered', () => {
    const check = (log: Log, ...all: DeliveryRecord[]) =>
      checked(log, [enqueued('a')], all, { upserts })
    const upserted = () => created().write('ready', ['a'], fresh).claim(1, 'a').ack('a')
    expect(check(upserted(), { ...given('a', 4), value: 'new' })).toEqual([])
    for (const rules of [
      check(created()),
      check(upserted(), { ...given('a', 4), value: 'old' }),
      check(upserted().create('a', fresh), given('a', 4)),
      check(created().claim(1, 'a').write('held', ['a'], fresh).ack('a'), given('a', 3)),
      checked(upserted(), [], [given('a', 4)]),
    ])
      expect(rules).toEqual(['queue Q12'])
  })

  test('Q13 allows no claim during a pause', () => {
    const paused = () => created().write('ready', [], {}, { 'live/paused': '' })
    expect(checked(paused().claim(1, 'a'), [enqueued('a')], [])).toEqual(['queue Q13'])
    expect(checked(paused().delete('live/paused').claim(1, 'a'), [enqueued('a')], [])).toEqual([])
  })

  test('Q14 wants the latest items kept', () => {
    const claimed = () =>
      new Log().create('a', { terms: { keep: { done: { count: 1 } } } }).claim(1, 'a')
    const kept = () => claimed().ack('a', { 'done/a': '{"state":"done"}' })
    const logs = [kept(), claimed().ack('a'), kept().delete('done/a')]
    expect(logs.map((log) => checked(log, [], [given('a', 3)]))).toEqual([
      [],
      ['queue Q14'],
      ['queue Q14'],
    ])
  })
})
