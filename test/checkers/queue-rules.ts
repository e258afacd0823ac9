/**
 * Checks queues: compares the results of producers and consumers with the items in the store.
 *
 * - *Q1*: no item is lost: an acknowledged enqueue creates the item, which leaves the queue only
 *   when its consumer acknowledges it, when it becomes a dead letter, or when it is cancelled;
 * - *Q2*: an item is created once, however often its enqueue is sent;
 * - *Q3*: an item is acknowledged at most once, and an acknowledgement that was reported to a
 *   consumer is in the log with that consumer's claim;
 * - *Q4*: no claim starts before the end of the previous one, and no two consumers get the same
 *   claim;
 * - *Q5*: attempts are counted correctly, and no item becomes a dead letter before its last
 *   attempt;
 * - *Q6*: a single consumer gets items by priority, and items of equal priority in the order of the
 *   log;
 * - *Q7*: an item is claimed only while fewer than `groupConcurrency` earlier items of its group are
 *   unfinished, which includes dead letters that hold the group;
 * - *Q8*: no claim exceeds the limit `concurrency`;
 * - *Q9*: no interval has more claims than the limit `rate`;
 * - *Q10*: a result is what the acknowledged attempt returned, or the last failure;
 * - *Q11*: a cancelled item is not delivered by a later claim;
 * - *Q12*: an upsert is applied once, nothing else changes a value, and an item is not acknowledged
 *   or given up before its last value was delivered;
 * - *Q13*: no item is claimed during a pause;
 * - *Q14*: with `keep.done`, a finished item is kept until enough later ones have finished.
 *
 * Two processes may work on one item at the same time while one of them is paused; only one can
 * acknowledge it (Q3).
 */

import type { ModelEvent } from '../support/model/model.js'
import type { Violation } from './operation.js'
import { type ItemEvent, replayQueue } from './queue-history.js'
import { checkKeptItems } from './queue-kept.js'
import { checkConcurrency, checkGroupOrder, checkRate } from './queue-limits.js'
import type {
  CancelRecord,
  DeliveryRecord,
  EnqueueRecord,
  QueueMaterial,
  QueueTiming,
  ReportViolation,
  ResultRecord,
  UpsertRecord,
} from './queue-record.js'
import { checkValues, hasUpsertedValue } from './queue-values.js'

/**
 * Checks all rules. @param attemptsMax maximum number of attempts per item, the same for all
 * consumers. @returns the violations.
 */
export function checkQueues(
  { enqueues, deliveries, upserts, cancels, results }: QueueMaterial,
  events: readonly ModelEvent[],
  attemptsMax: number,
  timing: QueueTiming,
): Violation[] {
  const names = new Set([...enqueues, ...deliveries].map(({ queue }) => queue))
  return [...names].flatMap((name) => {
    const history = replayQueue(name, events, attemptsMax)
    const checker = new QueueChecker(name, history, attemptsMax)
    const isOwn = ({ queue }: { queue: string }) => queue === name
    checker.checkItems(upserts.filter(isOwn))
    checker.checkCancels(cancels.filter(isOwn))
    checker.checkEnqueues(enqueues.filter(isOwn))
    checker.checkDeliveries(deliveries.filter(isOwn))
    checker.checkResults(results.filter(isOwn), deliveries.filter(isOwn), timing)
    checkGroupOrder(history, checker.report)
    checkConcurrency(history, checker.report)
    checkRate(history, timing, checker.report)
    checkValues(history, upserts.filter(isOwn), deliveries.filter(isOwn), checker.report)
    checkKeptItems(name, events, history, checker.report)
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

  /** Checks what follows from the log. Only an upsert may create an item again. */
  checkItems(upserts: readonly UpsertRecord[]): void {
    for (const [id, life] of this.#eventsById) {
      const created = life.filter(({ kind }) => kind === 'created')
      const countMax = 1 + created.filter((one) => hasUpsertedValue(one, upserts)).length
      if (created.length > countMax) this.report('Q2', id, `was created ${created.length} times`)
      const acked = life.filter(({ kind }) => kind === 'acked')
      if (acked.length > countMax) this.report('Q3', id, `was acknowledged ${acked.length} times`)
      for (const [i, event] of life.entries()) this.#checkEvent(event, life[i - 1])
    }
  }

  /** Checks Q1 and Q2 for the results of producers. */
  checkEnqueues(records: readonly EnqueueRecord[]): void {
    for (const { id, outcome, process } of records) {
      const exists = this.#eventsById.has(id)
      if (outcome === 'done' && !exists)
        this.report('Q1', id, `was reported as enqueued to ${process}, but never created`)
      const allFailed = records.every((one) => one.id !== id || one.outcome === 'failed')
      if (outcome === 'failed' && exists && allFailed)
        this.report(
          'Q1',
          id,
          `was created, even though ${process} was told that the enqueue failed`,
        )
    }
    const done = records.filter(({ outcome }) => outcome === 'done')
    for (const id of findDuplicates(done.map((record) => record.id)))
      this.report('Q2', id, 'was reported as new twice')
  }

  /** Checks Q1, Q3 and Q4 for the results of consumers. */
  checkDeliveries(records: readonly DeliveryRecord[]): void {
    const byClaim = new Map(records.map((record) => [`${record.id} ${record.token}`, record]))
    for (const { id, token, attempt, process, ack } of records) {
      const life = this.#eventsById.get(id) ?? []
      const claim = life.find((event) => event.revision === token && event.token === token)
      if (claim === undefined)
        this.report('Q4', id, `was delivered to ${process}, which has no claim`)
      else if (claim.isCancelled)
        this.report('Q11', id, `was delivered to ${process} after it was cancelled`)
      else if (claim.isEnding || claim.record.attempts !== attempt)
        this.report('Q5', id, `was delivered to ${process} as attempt ${attempt}`)
      // After an upsert, the acknowledgement returns the item with its new value.
      const own = life.filter((event) => event.token === token)
      const end = own.some(({ isOverwrite }) => isOverwrite) ? 'returned' : 'acked'
      const isAcked = own.some(({ kind }) => kind === end)
      if (ack === 'done' && !isAcked)
        this.report(
          'Q3',
          id,
          `was acknowledged by ${process} with claim ${token}, but not in the log`,
        )
    }
    for (const key of findDuplicates(records.map(({ id, token }) => `${id} ${token}`)))
      this.report('Q4', key, 'was delivered twice with one claim')
    for (const [id, life] of this.#eventsById)
      for (const { kind, token, revision, isEnding } of life) {
        if (byClaim.has(`${id} ${token}`)) continue
        if (kind === 'acked')
          this.report('Q1', id, `was acknowledged at revision ${revision}, but never delivered`)
        if (kind === 'dead' && !isEnding)
          this.report(
            'Q5',
            id,
            `became a dead letter at revision ${revision} without its last attempt`,
          )
      }
  }

  /** Checks that exactly the cancelled items are removed: Q1 and Q11. */
  checkCancels(records: readonly CancelRecord[]): void {
    for (const [id, life] of this.#eventsById) {
      const calls = records.filter((one) => one.id === id && one.isCancelled !== false)
      const removal = life.find(({ kind, isCancelled }) => kind === 'removed' || isCancelled)
      if (removal && calls.length === 0)
        this.report('Q1', id, `vanished at revision ${removal.revision}`)
      if (calls.some(({ isCancelled }) => isCancelled) && !removal)
        this.report('Q11', id, 'was reported as cancelled, but not in the log')
      if (life.some(({ kind, isCancelled }) => kind === 'dead' && isCancelled))
        this.report('Q11', id, 'became a dead letter after it was cancelled')
    }
  }

  /** Checks Q10. */
  checkResults(
    records: readonly ResultRecord[],
    deliveries: readonly DeliveryRecord[],
    { applied }: QueueTiming,
  ): void {
    for (const { id, askedMs, outcome, output } of records) {
      const life = this.#eventsById.get(id) ?? []
      const isExplained = life.some(({ kind, token, isEnding, isCancelled, record }, i) => {
        const next = life[i + 1]
        const isRenewed = next && (next.isOverwrite || ['requeued', 'created'].includes(next.kind))
        if (isRenewed && applied[next.revision]!.atMs < askedMs) return false
        if (outcome === 'cancelled') return kind === 'removed' || isCancelled
        if (outcome === 'lost') return kind === 'dead' && isEnding
        if (outcome === 'not-found')
          return ['acked', 'removed', 'purged'].includes(kind) && !record.terms?.keepsResult
        return (
          kind === (outcome === 'done' ? 'acked' : 'dead') &&
          deliveries.some((one) => one.id === id && one.token === token && one.output === output)
        )
      })
      if (!isExplained)
        this.report(
          'Q10',
          id,
          `had the result ${outcome} (${output}), but was ${life.map(({ kind, revision }) => `${kind} @${revision}`).join(', ')}`,
        )
    }
  }

  #checkEvent(event: ItemEvent, before: ItemEvent | undefined): void {
    const { kind, id, revision, record, passedOver, isEnding } = event
    const [{ attempts, lastClaim }, earlier] = [record, before?.record.attempts ?? 0]
    const at = `at revision ${revision}`
    if (kind === 'misclaimed')
      this.report('Q4', id, `was claimed ${at} by ${record.worker} after it was ${before?.kind}`)
    // A worker removes the note of its claim, unless that stands for an earlier crash.
    if (kind === 'returned' && lastClaim && !isEnding && attempts < this.#attemptsMax)
      this.report('Q4', id, `was taken from a live worker ${at}`)
    if (kind === 'claimed' && event.isPaused)
      this.report('Q13', id, `was claimed ${at} during a pause`)
    const expected = event.isOverwrite ? [0] : [earlier, earlier - 1]
    if ((kind === 'rewritten' || kind === 'returned') && !expected.includes(attempts))
      this.report('Q5', id, `went from ${earlier} to ${attempts} attempts ${at}`)
    if (kind === 'claimed' && attempts !== earlier + (before?.isRepeatable || isEnding ? 0 : 1))
      this.report(
        event.isCancelled ? 'Q11' : 'Q5',
        id,
        `was claimed ${at} as attempt ${attempts} after ${earlier}`,
      )
    if (passedOver.length > 0)
      this.report('Q6', id, `was claimed ${at} before the earlier items ${passedOver}`)
    if (kind === 'dead' && attempts < this.#attemptsMax)
      this.report('Q5', id, `became a dead letter ${at} after only ${attempts} attempts`)
  }

  readonly report: ReportViolation = (rule, id, message) => {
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
