/**
 * Checks queues: compares the results of producers and consumers with the items in the store.
 *
 * - *Q1*: no item is lost: an acknowledged enqueue creates the item, which leaves the queue only
 *   when its consumer acknowledges it or when it becomes a dead letter;
 * - *Q2*: an item is created once, however often its enqueue is sent;
 * - *Q3*: an item is acknowledged at most once, and an acknowledgement that was reported to a
 *   consumer is in the log with that consumer's claim;
 * - *Q4*: no claim starts before the end of the previous one, and no two consumers get the same
 *   claim;
 * - *Q5*: attempts are counted correctly, and no item becomes a dead letter before its last
 *   attempt;
 * - *Q6*: a single consumer gets items by priority, and items of equal priority in the order of the
 *   log.
 *
 * Two processes may work on one item at the same time while one of them is paused; only one can
 * acknowledge it (Q3).
 */

import type { ModelEvent } from '../model/model.js'
import type { Violation } from './operation.js'
import { type ItemEvent, replayQueue } from './queue-history.js'
import type { DeliveryRecord, EnqueueRecord, QueueMaterial } from './queue-record.js'

/**
 * Checks all rules. @param attemptsMax maximum number of attempts per item, the same for all
 * consumers. @returns the violations.
 */
export function checkQueues(
  { enqueues, deliveries }: QueueMaterial,
  events: readonly ModelEvent[],
  attemptsMax: number,
): Violation[] {
  const names = new Set([...enqueues, ...deliveries].map(({ queue }) => queue))
  return [...names].flatMap((name) => {
    const checker = new QueueChecker(name, replayQueue(name, events, attemptsMax), attemptsMax)
    checker.checkItems()
    checker.checkEnqueues(enqueues.filter(({ queue }) => queue === name))
    checker.checkDeliveries(deliveries.filter(({ queue }) => queue === name))
    return checker.violations
  })
}

class QueueChecker {
  readonly violations: Violation[] = []
  readonly #name: string
  readonly #attemptsMax: number
  /** Events by item in order. */
  readonly #eventsById = new Map<string, ItemEvent[]>()

  constructor(name: string, events: readonly ItemEvent[], attemptsMax: number) {
    this.#name = name
    this.#attemptsMax = attemptsMax
    for (const event of events) {
      const life = this.#eventsById.get(event.id)
      if (life === undefined) this.#eventsById.set(event.id, [event])
      else life.push(event)
    }
  }

  /** Checks what follows from the log alone. */
  checkItems(): void {
    for (const [id, life] of this.#eventsById) {
      const created = life.filter(({ kind }) => kind === 'created')
      if (created.length > 1) this.#addViolation('Q2', id, `was created ${created.length} times`)
      const acked = life.filter(({ kind }) => kind === 'acked')
      if (acked.length > 1) this.#addViolation('Q3', id, `was acknowledged ${acked.length} times`)
      for (const [i, event] of life.entries()) this.#checkEvent(event, life[i - 1])
    }
  }

  /** Checks Q1 and Q2 for the results of producers. */
  checkEnqueues(records: readonly EnqueueRecord[]): void {
    for (const { id, outcome, process } of records) {
      const exists = this.#eventsById.has(id)
      if (outcome === 'done' && !exists)
        this.#addViolation('Q1', id, `was reported as enqueued to ${process}, but never created`)
      const allFailed = records.every((one) => one.id !== id || one.outcome === 'failed')
      if (outcome === 'failed' && exists && allFailed)
        this.#addViolation(
          'Q1',
          id,
          `was created, even though ${process} was told that the enqueue failed`,
        )
    }
    const done = records.filter(({ outcome }) => outcome === 'done')
    for (const id of findDuplicates(done.map((record) => record.id)))
      this.#addViolation('Q2', id, 'was reported as new twice')
  }

  /** Checks Q1, Q3 and Q4 for the results of consumers. */
  checkDeliveries(records: readonly DeliveryRecord[]): void {
    const byClaim = new Map(records.map((record) => [`${record.id} ${record.token}`, record]))
    for (const { id, token, attempt, process, ack } of records) {
      const life = this.#eventsById.get(id) ?? []
      const claim = life.find((event) => event.kind === 'claimed' && event.token === token)
      if (claim === undefined)
        this.#addViolation('Q4', id, `was delivered to ${process}, which has no claim`)
      else if (claim.attempts !== attempt)
        this.#addViolation('Q5', id, `was delivered to ${process} as attempt ${attempt}`)
      const isAcked = life.some((event) => event.kind === 'acked' && event.token === token)
      if (ack === 'done' && !isAcked)
        this.#addViolation(
          'Q3',
          id,
          `was acknowledged by ${process} with claim ${token}, but not in the log`,
        )
    }
    for (const key of findDuplicates(records.map(({ id, token }) => `${id} ${token}`)))
      this.#addViolation('Q4', key, 'was delivered twice with one claim')
    for (const [id, life] of this.#eventsById)
      for (const { kind, token, revision } of life)
        if (kind === 'acked' && !byClaim.has(`${id} ${token}`))
          this.#addViolation(
            'Q1',
            id,
            `was acknowledged at revision ${revision}, but never delivered`,
          )
  }

  #checkEvent(event: ItemEvent, before: ItemEvent | undefined): void {
    const { kind, id, revision, attempts, passedOver } = event
    const at = `at revision ${revision}`
    if (kind === 'vanished') this.#addViolation('Q1', id, `vanished ${at}`)
    if (kind === 'rewritten' && ![0, 1].includes((before?.attempts ?? 0) - attempts))
      this.#addViolation('Q5', id, `went from ${before?.attempts} to ${attempts} attempts ${at}`)
    if (kind === 'claimed') {
      if (before?.kind === 'claimed' || (before?.kind === 'rewritten' && before.token > 0))
        this.#addViolation('Q4', id, `was claimed ${at}, but already had a claim`)
      if (attempts !== (before?.attempts ?? 0) + (before?.isRepeatable ? 0 : 1))
        this.#addViolation(
          'Q5',
          id,
          `was claimed ${at} as attempt ${attempts} after ${before?.attempts}`,
        )
      if (passedOver.length > 0)
        this.#addViolation('Q6', id, `was claimed ${at} before the earlier items ${passedOver}`)
    }
    if (kind === 'dead' && before?.kind === 'lost' && before.isRepeatable)
      this.#addViolation('Q5', id, `became a dead letter ${at} by an attempt that does not count`)
    if (kind === 'dead' && attempts < this.#attemptsMax)
      this.#addViolation('Q5', id, `became a dead letter ${at} after only ${attempts} attempts`)
  }

  #addViolation(rule: string, id: string, message: string): void {
    this.violations.push({
      rule: `queue ${rule}`,
      message: `item ${id} of ${this.#name} ${message}`,
    })
  }
}

function findDuplicates(all: readonly string[]): Set<string> {
  const seen = new Set<string>()
  return new Set(all.filter((one) => seen.has(one) || !seen.add(one)))
}
