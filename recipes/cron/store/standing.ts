/**
 * How a job stands. For each lane, a failure stands until a run succeeds whose scheduled time is the
 * same or later. Missed ticks stand in the same way. A cancelled or skipped run changes nothing.
 *
 * A lane has up to three keys: its latest success, failure and missed ticks, by scheduled time. Each
 * value starts with that time, so the transaction that ends a run applies the rule without a read.
 *
 * Releases up to 0.6 stored only the history and the counter. Readers therefore apply the same rule to the
 * newest run and the counter, and the pruner stores the result before it deletes a run.
 */

import { compare, type KeyValue, type Op, op, type Range } from '../../../client/index.js'
import { hideOldSecrets, markHidden } from '../../core/stored-secrets.js'
import { type DroppedRow, findOpenSeries, toDroppedTicks } from './dropped-ticks.js'
import { type CronKeys, runName } from './keys.js'
import type { IndexedJob, LiveIndex } from './live-index.js'
import type { RunRecord } from './records.js'
import { FAILURES } from './rows.js'

/** Ticks of a lane that no node started in time. `scheduledMs` is the last of them. */
interface MissedRecord extends Pick<RunRecord, 'job' | 'lane' | 'scheduledMs'> {
  readonly outcome: 'missed'
  readonly ticks: DroppedRow
}

type Result = RunRecord | MissedRecord

/** A result, the key that it has in the standing, and where it was read. */
interface Entry {
  readonly result: Result
  readonly key: string
  readonly revision: number
  readonly isStored: boolean
}

/** How a job stands. Each field has the latest of all lanes. */
export interface Standing {
  /** Without its log, progress and data. */
  readonly success: RunRecord | undefined
  readonly failure: RunRecord | undefined
  readonly missed: DroppedRow | undefined
  /** Returns the operations that make the stored keys say the same. */
  listUpdates(): Op[]
}

/** Upper bounds on the keys of a standing, and on the parts of the newest run, that are read. */
const KEYS_MAX = 3_000
const PARTS_MAX = 100

/** Returns the operations that apply a result to the standing of its lane. */
export function createStandingOps(keys: CronKeys, result: Result): Op[] {
  const key = toKey(keys, result)
  if (key === undefined) return []
  const later = `{"at":"${runName(result.scheduledMs + 1)}`
  const put = op.txn({
    compare: [compare(key).value('>', later)],
    failure: [op.put(key, encode(result))],
  })
  const clear = (one: string) =>
    op.txn({ compare: [compare(one).value('<', later)], success: [op.delete(one)] })
  return [put, ...listCleared(keys, result).map(clear)]
}

/** Describes missed ticks for {@link createStandingOps}. */
export function toMissed(
  { job, lane }: Pick<RunRecord, 'job' | 'lane'>,
  series: DroppedRow,
): Result {
  const ticks = { ...toDroppedTicks(series)!, ...(lane && { lane }) }
  return { job, lane, scheduledMs: ticks.toMs, outcome: 'missed', ticks }
}

/** Returns the two reads whose keys {@link findStanding} takes. */
export function listStandingReads(keys: CronKeys, name: string, nodes: unknown = 1) {
  const limit = typeof nodes === 'number' && nodes >= 1 ? Math.min(nodes, PARTS_MAX) : PARTS_MAX
  const stored: [Range, { limit: number }] = [keys.standingOf(name), { limit: KEYS_MAX }]
  const newest: [Range, { limit: number; sort: 'key'; order: 'descending' }] = [
    { prefix: keys.historyPrefix(name) },
    { limit, sort: 'key', order: 'descending' },
  ]
  return [stored, newest] as const
}

/** Returns how a job stands, from the keys of its standing and those of its newest runs. */
export function findStanding(
  keys: CronKeys,
  index: LiveIndex,
  job: IndexedJob,
  storedKvs: readonly KeyValue[],
  runKvs: readonly KeyValue[],
): Standing {
  const toEntries = (result: Result | undefined, revision: number, isStored = false): Entry[] => {
    const key = result && toKey(keys, result)
    return result && key ? [{ result, key, revision, isStored }] : []
  }
  const stored = storedKvs.flatMap((kv) => toEntries(decode(kv), kv.modRevision, true))
  const storedMs = new Map(stored.map(({ key, result }) => [key, result.scheduledMs]))
  const others = [
    ...runKvs.flatMap((kv) => toEntries(decode(kv), kv.modRevision)),
    ...index.lanesOf(job.value.name).flatMap(({ id, state }) => {
      const series = findOpenSeries(state?.value)
      return series?.cause === 'late' ? toEntries(toMissed(id, series), state!.modRevision) : []
    }),
  ].filter(
    ({ result }) => result.scheduledMs >= (storedMs.get(keys.standing(result, 'success')) ?? 0),
  )
  const entries = applyInOrder(keys, [...others, ...stored])
  const findLatest = (list: Entry[], ...outcomes: string[]) =>
    list.find(({ result }) => outcomes.includes(result.outcome))?.result
  const success = findLatest(entries, 'success') as RunRecord | undefined
  // A lane without a node cannot succeed, so a later success of any lane counts for it. A part keeps
  // its own success, which hides its earlier failures in the history.
  const { lanes } = index.placement.assign(job.value)
  const kept = entries.filter(
    ({ result: { lane, outcome, scheduledMs } }) =>
      (lane === '' || outcome === 'success' ? lanes.has(lane) : lanes.get(lane)?.length) ||
      scheduledMs >= (success?.scheduledMs ?? 0),
  )
  return {
    success,
    failure: findLatest(kept, ...FAILURES) as RunRecord | undefined,
    missed: (findLatest(kept, 'missed') as MissedRecord | undefined)?.ticks,
    listUpdates: () => [
      ...kept.filter(({ isStored }) => !isStored).map((one) => op.put(one.key, encode(one.result))),
      ...stored
        .filter(({ key }) => !kept.some((one) => one.key === key))
        .map(({ key }) => op.delete(key)),
    ],
  }
}

/** Does what {@link createStandingOps} does in the store. Returns the latest scheduled first. */
function applyInOrder(keys: CronKeys, entries: Entry[]): Entry[] {
  const standing = new Map<string, Entry>()
  // Of the keys that the pruner has stored together, the success has not cleared the others.
  const toRank = ({ revision, result }: Entry) =>
    2 * revision - Number(result.outcome === 'success')
  for (const entry of entries.sort((a, b) => toRank(a) - toRank(b))) {
    const isLater = (key: string) =>
      (standing.get(key)?.result.scheduledMs ?? 0) > entry.result.scheduledMs
    if (!isLater(entry.key)) standing.set(entry.key, entry)
    for (const key of listCleared(keys, entry.result)) if (!isLater(key)) standing.delete(key)
  }
  return [...standing.values()].sort((a, b) => b.result.scheduledMs - a.result.scheduledMs)
}

/** Undefined for a result that changes nothing. */
function toKey(keys: CronKeys, result: Result): string | undefined {
  const { outcome } = result
  if (outcome === 'success' || outcome === 'missed') return keys.standing(result, outcome)
  return FAILURES.includes(outcome) ? keys.standing(result, 'failure') : undefined
}

function listCleared(keys: CronKeys, result: Result): string[] {
  if (result.outcome !== 'success') return []
  return [keys.standing(result, 'failure'), keys.standing(result, 'missed')]
}

function encode(result: Result): string {
  const omitted = { log: undefined, progress: undefined, data: undefined }
  const kept = result.outcome === 'success' ? { ...result, ...omitted } : result
  return JSON.stringify({ at: runName(result.scheduledMs), ...markHidden(kept) })
}

/** Undefined for a value of another format. */
function decode(kv: KeyValue): Result | undefined {
  try {
    const { at: _at, ...result } = hideOldSecrets(kv.json<Result & { at?: string }>())
    return Number.isFinite(result.scheduledMs) ? result : undefined
  } catch {
    return undefined
  }
}
