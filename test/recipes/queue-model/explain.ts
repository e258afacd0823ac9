/**
 * Searches for the orders in which the overlapping events of one step can have happened.
 *
 * Between any two events, workers may claim items and pending calls may advance. An order explains
 * the step if each call returns what it really returned, and the model comes to rest as observed.
 */

import type { Fresh, QueueModel } from './model.js'
import { IDS, type Kind } from './plans.js'

/** A call with what it returned, or something that happened in a worker. */
export interface StepEvent extends Fresh {
  /** `handler`: a handler has started; `report`: a listener has heard of a crash. */
  readonly kind: Kind | 'handler' | 'report'
  readonly worker: string
  /** For a handler, the number of its attempt. */
  readonly result?: unknown
  /** For a call on all items that has begun: the ids that it has yet to look at. */
  readonly ids?: readonly string[]
}

/** What the queue looks like when nothing happens any more. */
export interface Observation {
  readonly items: readonly string[]
  /** The calls to `run` and `result` that have returned in this step. */
  readonly outcomes: Readonly<Record<string, string>>
}

/** Changes the model. Returns false if that is impossible, or else what is left of an event. */
type Move = (model: QueueModel) => unknown

/** Returns the states in which the step can have ended: none if the queue is wrong. */
export function explainStep(
  starts: readonly QueueModel[],
  events: readonly StepEvent[],
  observation: Observation,
): QueueModel[] {
  const visited = new Set<string>()
  const ends: QueueModel[] = []
  const visit = (model: QueueModel, left: readonly StepEvent[]) => {
    const key = JSON.stringify([model, left])
    if (visited.has(key)) return
    visited.add(key)
    const hidden = listHiddenMoves(model)
    for (const move of hidden) {
      const next = model.copy()
      move(next)
      visit(next, left)
    }
    for (const [i, event] of left.entries())
      for (const move of listMoves(event)) {
        const next = model.copy()
        const rest = move(next)
        if (rest === false) continue
        visit(
          next,
          typeof rest === 'object' ? left.with(i, rest as StepEvent) : left.toSpliced(i, 1),
        )
      }
    if (left.length + hidden.length === 0 && matches(model, observation)) ends.push(model)
  }
  for (const start of starts) visit(start, events)
  for (const { waiters } of ends) for (const name in observation.outcomes) delete waiters[name]
  return ends
}

function matches(model: QueueModel, { items, outcomes }: Observation): boolean {
  // Until a process deletes it, the cancelled item of a crashed worker shows its outcome.
  const isSame = (expected?: string, real?: string) =>
    expected === real || (expected === 'not-found' && real === 'cancelled')
  return (
    model.unreported.length === 0 &&
    IDS.every((id, i) => model.describe(id) === items[i]) &&
    Object.entries(model.waiters).every(([name, { outcome }]) => isSame(outcome, outcomes[name]))
  )
}

/** Lists what can happen without an event. At rest, there is nothing. */
function listHiddenMoves(model: QueueModel): Move[] {
  const moves: Move[] = []
  for (const worker of model.workers) {
    const claim = model.findClaimed(worker)?.claim
    if (!claim) for (const { id } of model.listClaimable()) moves.push((m) => m.claim(id, worker))
    else if (!claim.hasStarted)
      moves.push((m) => m.settle(worker, m.isExhausted(claim) ? 'reject' : 'release'))
  }
  for (const [name, { outcome, isWatching }] of Object.entries(model.waiters))
    if (!outcome && !isWatching) moves.push((m) => m.advance(name))
  return moves
}

function listMoves(event: StepEvent): Move[] {
  const { kind, id, worker, result } = event
  switch (kind) {
    case 'enqueue':
    case 'upsert':
    case 'replace':
    case 'changeDelay':
      return [(m) => m[kind](event) === result]
    case 'cancel':
    case 'remove':
      return [(m) => m[kind](id) === result]
    case 'dead.requeue':
      return [(m) => m.requeue(id) === result]
    case 'dead.purge':
      return [(m) => m.purgeLetter(id) === result]
    case 'purge':
    case 'dead.purgeAll':
    case 'dead.requeueAll':
      return listBulkMoves(event)
    case 'run':
    case 'result':
      return [(m) => m.wait(event, kind === 'result')]
    case 'pause':
    case 'resume':
      return [(m) => void Object.assign(m, { isPaused: kind === 'pause' })]
    case 'start':
      return [(m) => void Object.assign(m, { workers: [...m.workers, worker].sort() })]
    case 'crash':
      return [true, false].map((mayCount) => (m) => m.crash(worker, mayCount))
    case 'handler':
      return [(m) => startHandler(m, event)]
    case 'report':
      return [
        ({ unreported }) => {
          const index = unreported.indexOf(`${worker} ${id}`)
          return index >= 0 && void unreported.splice(index, 1)
        },
      ]
    default:
      return [
        (m) =>
          m.findClaimed(worker)?.claim?.hasStarted
            ? m.settle(worker, kind)
            : !m.workers.includes(worker),
      ]
  }
}

function startHandler(model: QueueModel, { worker, value, result }: StepEvent): boolean {
  const claim = model.findClaimed(worker)?.claim
  if (!claim || claim.hasStarted || model.isExhausted(claim)) return false
  claim.hasStarted = true
  return claim.value === value && claim.attempt === result
}

/** A call on all items changes one at a time, and returns their number. */
function listBulkMoves(event: StepEvent): Move[] {
  const { kind, ids, result } = event
  if (typeof result !== 'number' || result < 0) return []
  const isPurge = kind === 'purge'
  const isListed = (m: QueueModel, id: string) => (isPurge ? m.isWaiting(id) : m.find(id)!.isDead)
  if (ids === undefined)
    return [
      (m) => ({ ...event, ids: (isPurge ? IDS : m.letterOrder).filter((id) => isListed(m, id)) }),
    ]
  const change = (m: QueueModel, id: string) => {
    if (isPurge) return m.isWaiting(id) && m.remove(id)
    return kind === 'dead.purgeAll' ? m.purgeLetter(id) : m.requeue(id)
  }
  // A purge may also remove items that arrive while it runs.
  const moves = (isPurge ? IDS : ids.slice(0, 1)).map(
    (id): Move =>
      (m) => ({
        ...event,
        ids: ids.filter((one) => one !== id),
        result: result - Number(change(m, id)),
      }),
  )
  return ids.length === 0 && result === 0 ? [...moves, () => true] : moves
}
