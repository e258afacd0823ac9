/**
 * Checks double barriers: compares the results of `enter` and `leave` with the keys in the store.
 *
 * - *G1*: a round opens only after the required number of participants has arrived and all
 *   participants of the previous round have left. Its number is the create revision of its last
 *   participant's key.
 * - *G2*: `enter` returns a round that is already open and contains the caller's key.
 * - *G3*: a rejected participant has no key in an opened round.
 * - *G4*: `leave` returns only after all keys of the round have been deleted.
 */

import { EventType } from '../../client/wire/generated/kv.js'
import type { ModelEvent } from '../support/model/model.js'
import type { DoubleBarrierRecord } from './double-barrier-record.js'
import type { LockHistory } from './lock-rules.js'
import type { Violation } from './operation.js'
import { RevisionTimes } from './replay-lock-queue.js'

/** The lifetime of a participant's key. */
interface ParticipantKey {
  readonly key: string
  readonly from: number
  /** Revision of its deletion, or Infinity if it has not been deleted. */
  to: number
}

/** An opened round. */
interface Round {
  /** Create revision of its last participant's key. */
  readonly number: number
  /** Number of the previous round, or 0 if there is none. */
  readonly before: number
  /** Revision at which the round was opened. */
  readonly openedAt: number
}

interface BarrierHistory {
  readonly lifetimes: readonly ParticipantKey[]
  readonly rounds: ReadonlyMap<number, Round>
  /** Violations of G1, which can be found from the keys alone. */
  readonly violations: readonly string[]
}

/** Checks all rules. @returns the violations. */
export function checkDoubleBarriers(
  visits: readonly DoubleBarrierRecord[],
  storeHistory: LockHistory,
): Violation[] {
  const violations: Violation[] = []
  const times = new RevisionTimes(storeHistory.log)
  const counts = new Map(visits.map(({ name, count }) => [name, count]))
  for (const [name, count] of counts) {
    const history = replayBarrier(name, count, storeHistory.events)
    const addViolation = (rule: string, message: string) =>
      violations.push({ rule: `double barrier ${rule}`, message: `${name}: ${message}` })
    for (const message of history.violations) addViolation('G1', message)
    for (const visit of visits.filter((one) => one.name === name))
      checkRecord(visit, history, times, addViolation)
  }
  return violations
}

function checkRecord(
  { process, key, asked, entered, rejected, left }: DoubleBarrierRecord,
  { lifetimes, rounds }: BarrierHistory,
  times: RevisionTimes,
  addViolation: (rule: string, message: string) => void,
): void {
  const ownLifetimes = lifetimes.filter((lifetime) => lifetime.key === key)
  if (rejected !== undefined) {
    const during = ownLifetimes.filter(
      ({ from, to }) => times.earliest(from) >= asked.ms && times.latest(to) <= rejected.ms,
    )
    for (const round of rounds.values())
      if (during.some((lifetime) => isInRound(lifetime, round) && lifetime.to > round.openedAt))
        addViolation(
          'G3',
          `${process} was rejected at ${rejected.ms} ms, but is in round ${round.number}`,
        )
  }
  const round = entered && rounds.get(entered.round)
  if (entered !== undefined) {
    const entry = `${process} entered round ${entered.round} at ${entered.moment.ms} ms`
    if (round === undefined) addViolation('G2', `${entry}, but that round was never opened`)
    else if (times.earliest(round.openedAt) > entered.moment.ms)
      addViolation('G2', `${entry}, before revision ${round.openedAt} opened it`)
    else if (!ownLifetimes.some((lifetime) => isInRound(lifetime, round)))
      addViolation('G2', `${entry}, but has no key in it`)
  }
  if (round === undefined || left === undefined) return
  for (const lifetime of lifetimes.filter((one) => isInRound(one, round)))
    if (lifetime.to === Number.POSITIVE_INFINITY || times.earliest(lifetime.to) > left.ms)
      addViolation(
        'G4',
        `${process} left round ${round.number} at ${left.ms} ms, before ${lifetime.key} was deleted`,
      )
}

function isInRound({ from }: ParticipantKey, { number, before }: Round): boolean {
  return from > before && from <= number
}

/** Replays the keys of a double barrier. */
function replayBarrier(name: string, count: number, events: readonly ModelEvent[]): BarrierHistory {
  const lifetimes: ParticipantKey[] = []
  const rounds = new Map<number, Round>()
  const violations: string[] = []
  // Maps keep insertion order, which here is the order of creation.
  const present = new Map<string, ParticipantKey>()
  /**
   * The rounds that could be opened. Key: create revision of the last participant's key. Value:
   * create revision of the first participant's key.
   */
  const complete = new Map<number, number>()
  let last = 0
  const [waiters, roundKey] = [`${name}/waiters/`, `${name}/round`]
  const barrierEvents = events.filter(({ kv }) => kv.key.startsWith(waiters) || kv.key === roundKey)
  for (const [i, { revision, type, kv }] of barrierEvents.entries()) {
    if (kv.key === roundKey) {
      const number = type === EventType.DELETE ? last : Number(Buffer.from(kv.value ?? []))
      // A participant that backs out rewrites the round key with the same number, or with 0 before
      // the first round. This does not open a round.
      if (number !== last && number !== 0) {
        const first = complete.get(number)
        if (first === undefined)
          violations.push(
            `round ${number} was opened at revision ${revision} with fewer than ${count} participants`,
          )
        else if (first <= last)
          violations.push(
            `round ${number} was opened at revision ${revision} before round ${last} had ended`,
          )
        rounds.set(number, { number, before: last, openedAt: revision })
        last = number
      }
    } else if (type === EventType.DELETE) {
      const lifetime = present.get(kv.key)
      if (lifetime !== undefined) lifetime.to = revision
      present.delete(kv.key)
    } else if (!present.has(kv.key)) {
      const lifetime = { key: kv.key, from: revision, to: Number.POSITIVE_INFINITY }
      present.set(kv.key, lifetime)
      lifetimes.push(lifetime)
    }
    if (barrierEvents[i + 1]?.revision === revision) continue
    const oldest = [...present.values()].slice(0, count)
    if (oldest.length === count) {
      const [begin, end] = [oldest[0]!.from, oldest.at(-1)!.from]
      complete.set(end, Math.max(begin, complete.get(end) ?? 0))
    }
  }
  return { lifetimes, rounds, violations }
}
