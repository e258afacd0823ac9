/** Reports shards without an owner, and callbacks that keep throwing or do not stop, once for each set. */

import type { Client } from '../client/index.js'
import { hasCode } from '../recipes/core/errors.js'
import { spellPath } from '../recipes/inspect/catalog.js'
import type { InspectListOptions, Inspector } from '../recipes/inspect/inspector.js'
import { findRevisionAt } from '../recipes/inspect/kept-history.js'
import { Reader } from '../recipes/inspect/reader.js'
import { replay } from '../recipes/inspect/replay.js'
import { listStoredSets, readShardProblems, type StoredSet } from '../recipes/inspect/shards.js'
import type { ShardProblem } from '../recipes/inspect/summaries.js'
import { countOf } from '../recipes/inspect/wording.js'
import { UNOWNED_MS_MAX } from '../recipes/shards/free-shards.js'
import { ShardKeys } from '../recipes/shards/keys.js'
import { isLasting, RESTART_SMALLEST, toVerdict } from './problem-checks.js'
import type { Finding } from './report.js'

/** Checks one page of sets. @throws {ConclaveError} */
export async function checkShards(
  { client, prefix }: Inspector,
  page: InspectListOptions,
  nowMs: number,
) {
  const [check, { after, limit = 50 }] = ['shards' as const, page]
  const reader = new Reader(client, prefix, page)
  const { items, next } = await listStoredSets(reader, { after, limit })
  const findings: Finding[] = []
  const problems = await readShardProblems(reader)
  for (const [path, all] of after === undefined ? problems : []) {
    const subject = spellPath(path.slice(reader.coordinatorKeys.shards.length + 1))
    const lasting = all.filter((one) => one.kind !== 'unowned' && isLasting(one, nowMs))
    for (const same of Map.groupBy(lasting, ({ kind }) => kind).values()) {
      const what = listNames(
        same.map(({ shard }) => shard ?? subject),
        'at least ',
      )
      findings.push({ check, subject, ...toVerdict(same[0]!, what, nowMs) })
    }
  }
  for (const set of items) {
    const unowned = await listUnowned(reader, set, nowMs - UNOWNED_MS_MAX, problems.get(set.path))
    if (unowned.length === 0) continue
    const isRun = set.members.size > 0
    findings.push({
      check,
      severity: 'error',
      subject: set.name,
      problem: `${countOf(unowned.length, 'shard')} without an owner`,
      detail: `No instance ${isRun ? 'has taken' : 'runs the set, which has'} ${listNames(unowned)}.`,
      remedy: isRun
        ? RESTART_SMALLEST
        : 'Start the service. If the shards are obsolete, remove() them.',
    })
  }
  return { findings, checked: items.length, next, isPartial: reader.isPartial }
}

/** Returns the shards that have had no owner since a time. */
async function listUnowned(
  reader: Reader,
  set: StoredSet,
  sinceMs: number,
  problems: readonly ShardProblem[] = [],
): Promise<string[]> {
  const free = [...set.shards].filter(([shard]) => !set.owners.has(shard))
  if (free.length === 0) return []
  const keys = new ShardKeys(set.path)
  // Its revision must not be older than the keys of the set.
  const later = new Reader(reader.client, reader.prefix, {
    ...reader.request,
    revision: reader.pastRevision,
  })
  const [left] = (await later.read(keys.left)).kvs
  const from = await findRevisionAt(reader.client as Client, sinceMs, reader.request).catch(
    (error) => {
      if (!hasCode(error, 'unimplemented') && !hasCode(error, 'compacted')) throw error
    },
  )
  if (from === undefined) {
    // Without a history, the members keep the time. One overdue shard stands for all free ones.
    const isOverdue = ({ kind, shard }: ShardProblem) =>
      kind === 'unowned' && free.some(([one]) => one === shard)
    if (set.members.size > 0) return problems.some(isOverdue) ? free.map(([shard]) => shard) : []
    if (Number(left?.text()) > sinceMs) return []
    return free.filter(([, kv]) => Number(kv.text()) <= sinceMs).map(([shard]) => shard)
  }
  const unowned = new Set(free.filter(([, kv]) => kv.createRevision <= from).map(([one]) => one))
  if (unowned.size === 0) return []
  const isWhole = await replay(later, keys.toRange('owners').prefix, from, (events) => {
    for (const { kv } of events) unowned.delete(keys.parse(kv.keyString)[1])
    return unowned.size > 0
  })
  reader.isPartial ||= !isWhole
  return isWhole ? [...unowned] : []
}

function listNames([first, ...others]: readonly string[], bound = ''): string {
  return `'${first}'${others.length > 0 ? ` and ${bound}${countOf(others.length, 'other')}` : ''}`
}
