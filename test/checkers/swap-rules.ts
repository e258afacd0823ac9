/**
 * Checks recipes based on compare-and-swap against the events of the store:
 *
 * - *B1*: the sum of all accounts is the same at every revision;
 * - *B2*: an acknowledged transfer was executed once, a failed one not at all, and one with an
 *   unknown outcome at most once; each moved exactly its amount, and nothing else changed the
 *   accounts;
 * - *C1*: every acknowledged `add` was counted once: the ranges by which the calls increased the
 *   counter are disjoint and in the order of time, and the remaining increase is at most the sum of
 *   the calls with an unknown outcome;
 * - *S1*: no number was returned twice, and the numbers of each handle increase;
 * - *W1*: a granted worker id has the lease and the create revision of its key, and was granted to
 *   one process only.
 */

import { EventType } from '../../client/wire/generated/kv.js'
import type { ModelEvent } from '../support/model/model.js'
import type { Violation } from './operation.js'
import {
  type AddRecord,
  BANK_PREFIX,
  COUNTER_NAME,
  INITIAL_BALANCE,
  type NumbersRecord,
  type SwapMaterial,
  type TransferRecord,
  type WorkerIdRecord,
} from './swap-record.js'

/** Checks all rules. @param events every event of the store in order. @returns the violations. */
export function checkSwaps(material: SwapMaterial, events: readonly ModelEvent[]): Violation[] {
  return [
    ...checkBank(material.transfers, events),
    ...checkCounter(material.adds, events),
    ...checkNumbers(material.numbers),
    ...checkWorkerIds(material.workerIds, events),
  ]
}

function checkBank(transfers: readonly TransferRecord[], events: readonly ModelEvent[]) {
  const found: Violation[] = []
  const addViolation = (rule: string, message: string) =>
    found.push({ rule: `swap ${rule}`, message })
  const byId = new Map(transfers.map((one) => [one.id, one]))
  const times = new Map<string, number>()
  for (const [revision, changes] of groupBankChanges(events)) {
    const { moved, ids } = changes
    const total = [...moved.values()].reduce((sum, by) => sum + by, 0)
    if (total !== 0)
      addViolation('B1', `revision ${revision} changed the sum of all accounts by ${total}`)
    for (const id of ids) times.set(id, (times.get(id) ?? 0) + 1)
    const transfer = ids.length === 1 ? byId.get(ids[0]!) : undefined
    if (transfer === undefined || !matchesTransfer(transfer, moved))
      addViolation(
        'B2',
        `revision ${revision} changed accounts by ${[...moved].join(' ')}, which does not match its transfers: ${ids.join(' ') || 'none'}`,
      )
  }
  for (const { id, outcome } of transfers) {
    const count = times.get(id) ?? 0
    const isRight = outcome === 'unknown' ? count <= 1 : count === (outcome === 'done' ? 1 : 0)
    if (!isRight)
      addViolation('B2', `transfer ${id} with the outcome ${outcome} was executed ${count} times`)
  }
  return found
}

interface BankChange {
  /** Change of each account. */
  readonly moved: Map<string, number>
  /** Ids of the transfers in this revision. */
  readonly ids: string[]
}

function groupBankChanges(events: readonly ModelEvent[]): Map<number, BankChange> {
  const revisions = new Map<number, BankChange>()
  for (const { revision, kv, prev } of events) {
    if (!kv.key.startsWith(`${BANK_PREFIX}/`)) continue
    const change: BankChange = revisions.get(revision) ?? { moved: new Map(), ids: [] }
    revisions.set(revision, change)
    const [, kind, name] = kv.key.slice(BANK_PREFIX.length).split('/')
    if (kind === 'done') change.ids.push(name!)
    else
      change.moved.set(
        name!,
        parseNumber(kv.value, INITIAL_BALANCE) - parseNumber(prev?.value, INITIAL_BALANCE),
      )
  }
  return revisions
}

function matchesTransfer({ from, to, amount }: TransferRecord, moved: ReadonlyMap<string, number>) {
  return moved.size === 2 && moved.get(from) === -amount && moved.get(to) === amount
}

function checkCounter(adds: readonly AddRecord[], events: readonly ModelEvent[]): Violation[] {
  const found: Violation[] = []
  const addViolation = (message: string) => found.push({ rule: 'swap C1', message })
  const last = events.findLast(({ kv }) => kv.key === `${COUNTER_NAME}/value`)
  const counted = parseNumber(last?.kv.value, 0)
  let [owned, end, maybe] = [0, 0, 0]
  const known: { add: AddRecord; value: number }[] = []
  for (const add of adds) {
    if (add.outcome === 'unknown') maybe += add.amount
    else if (add.outcome !== 'failed') known.push({ add, value: add.outcome })
  }
  let latestBegan = 0
  for (const { add, value } of known.sort((a, b) => a.value - b.value)) {
    const description = `${add.process} added ${add.amount} and got ${value}`
    if (value - add.amount < end)
      addViolation(`${description}, when the counter was already ${end}`)
    if (add.ended < latestBegan)
      addViolation(`${description}, before the start of an addition with a lower result`)
    latestBegan = Math.max(latestBegan, add.began)
    owned += add.amount
    end = value
  }
  if (end > counted) addViolation(`a process got ${end}, but the counter is ${counted}`)
  if (counted - owned > maybe)
    addViolation(`the counter is ${counted}, with ${owned} acknowledged and ${maybe} unknown`)
  return found
}

function checkNumbers(numbers: readonly NumbersRecord[]): Violation[] {
  const found: Violation[] = []
  const addViolation = (message: string) => found.push({ rule: 'swap S1', message })
  const last = new Map<string, number>()
  for (const { handle, first, count } of numbers) {
    const before = last.get(handle) ?? 0
    if (first <= before) addViolation(`${handle} returned ${first} after ${before}`)
    last.set(handle, first + count - 1)
  }
  let end = 0
  for (const { handle, first, count } of numbers.toSorted((a, b) => a.first - b.first)) {
    if (first < end) addViolation(`${handle} returned ${first}, which was already returned`)
    end = Math.max(end, first + count)
  }
  return found
}

function checkWorkerIds(
  granted: readonly WorkerIdRecord[],
  events: readonly ModelEvent[],
): Violation[] {
  const created = new Map<string, bigint>()
  for (const { type, kv } of events)
    if (type === EventType.PUT && kv.createRevision === kv.modRevision)
      created.set(`${kv.key} ${kv.createRevision}`, kv.lease)
  const holders = new Map<string, string>()
  return granted.flatMap(({ process, key, leaseId, fencingToken }) => {
    const name = `${key} ${fencingToken}`
    const other = holders.get(name)
    holders.set(name, process)
    const description = `${process} got ${key} with token ${fencingToken}`
    if (other !== undefined)
      return [{ rule: 'swap W1', message: `${description}, and so did ${other}` }]
    if (created.get(name) === leaseId) return []
    return [
      {
        rule: 'swap W1',
        message: `${description}, but the key was not created with this token and lease`,
      },
    ]
  })
}

function parseNumber(value: Uint8Array | undefined, missing: number): number {
  return value === undefined || value.length === 0 ? missing : Number(Buffer.from(value).toString())
}
