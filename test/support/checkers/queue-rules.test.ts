/**
 * The queue checker detects each violation and accepts correct histories. Q1 to Q6 are the rules in
 * queue-rules.ts.
 */

import { describe, expect, test } from '@jest/globals'
import { EventType } from '../../../client/wire/generated/kv.js'
import type { ModelEvent } from '../model/model.js'
import type { DeliveryRecord, EnqueueRecord } from './queue-record.js'
import { checkQueues } from './queue-rules.js'

const ATTEMPTS_MAX = 2

/** Builds the history of a queue `q`. Each step creates one revision, starting at 2. */
class Log {
  readonly events: ModelEvent[] = []
  #revision = 1
  #lease = 0n

  /** Sets the lease of the keys in the following steps. */
  useLease(lease: bigint): this {
    this.#lease = lease
    return this
  }

  create(id: string, more: { priority?: number; delayMs?: number } = {}): this {
    return this.#step({ [`live/item/${id}`]: item(0, more) })
  }

  claim(attempts: number, ...ids: string[]): this {
    const puts = ids.flatMap((id) => [
      [`live/claim/${id}`, '{}'],
      [`live/item/${id}`, item(attempts)],
    ])
    return this.#step(Object.fromEntries(puts))
  }

  ack(id: string): this {
    return this.#step({}, `live/claim/${id}`, `live/item/${id}`)
  }

  returnItem(id: string, attempts: number): this {
    return this.#step({ [`live/item/${id}`]: item(attempts) }, `live/claim/${id}`)
  }

  loseClaim(id: string): this {
    return this.#step({}, `live/claim/${id}`)
  }

  makeDead(id: string): this {
    return this.#step({ [`dead/${id}`]: '{}' }, `live/item/${id}`, `live/claim/${id}`)
  }

  vanish(id: string): this {
    return this.#step({}, `live/item/${id}`)
  }

  consumer(id: string): this {
    return this.#step({ [`live/consumer/${id}`]: '{}' })
  }

  leave(id: string): this {
    return this.#step({}, `live/consumer/${id}`)
  }

  #step(puts: Record<string, string>, ...deletes: string[]): this {
    const revision = ++this.#revision
    const event = (type: EventType, key: string, value = '') => {
      const kv = { key: `q/${key}`, value: Buffer.from(value), lease: this.#lease }
      this.events.push({ revision, type, kv: kv as unknown as ModelEvent['kv'], prev: undefined })
    }
    for (const [key, value] of Object.entries(puts)) event(EventType.PUT, key, value)
    for (const key of deletes) event(EventType.DELETE, key)
    return this
  }
}

function item(attempts: number, more: object = {}): string {
  return JSON.stringify({ priority: 0, place: 0, attempts, ...more })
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

function checked(log: Log, enqueues: EnqueueRecord[], deliveries: DeliveryRecord[]) {
  const material = { enqueues, deliveries }
  return checkQueues(material, log.events, ATTEMPTS_MAX).map(({ rule }) => rule)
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
      .makeDead('a')
    expect(checked(lost, [enqueued('a')], [given('a', 3, 1, 'lost'), given('a', 5, 2)])).toEqual([])
  })

  test('detects Q1: an item is never created, vanishes, or is acknowledged without a delivery', () => {
    expect(checked(new Log(), [enqueued('a')], [])).toEqual(['queue Q1'])
    const vanished = new Log().create('a').vanish('a')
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
    const successor = new Log().consumer('1').create('a').create('b').leave('1').consumer('2')
    expect(checked(successor.claim(1, 'b'), [], [given('b', 7)])).toEqual([])
  })

  test.each([
    [0xan, ['queue Q6']],
    [0xbn, []],
  ])('counts a claim as a consumer even before its key exists: lease %s', (lease, rules) => {
    const log = new Log().consumer('a').create('x').create('y').useLease(lease).claim(1, 'y')
    expect(checked(log, [], [given('y', 5)])).toEqual(rules)
  })
})
