/** Reads cron groups, their jobs and the jobs' runs, without loading a whole group. */

import { ConclaveError, type KeyValue } from '../../client/index.js'
import { readProperty } from '../../client/internal.js'
import { hasCode } from '../core/errors.js'
import { listSegments } from '../core/name.js'
import { hideOldSecrets } from '../core/stored-secrets.js'
import { Cron } from '../cron/cron.js'
import { openRunCodec } from '../cron/store/codecs.js'
import { DROP_CAUSES, type DroppedRow, toDroppedTicks } from '../cron/store/dropped-ticks.js'
import type { JobRecord } from '../cron/store/job.js'
import { createJobInfo, findActivePause, type JobInfo } from '../cron/store/job-info.js'
import { spellJob } from '../cron/store/job-names.js'
import { computeCountedUpToMs } from '../cron/store/job-times.js'
import { CronKeys, parseJobKey, parseLaneName, WHOLE_GROUP } from '../cron/store/keys.js'
import { LiveIndex } from '../cron/store/live-index.js'
import { addLostRuns, createOrphanRunRecord, listLostRuns } from '../cron/store/lost-runs.js'
import { listDroppingPeriods } from '../cron/store/pause-record.js'
import { listPausedTicks } from '../cron/store/paused-ticks.js'
import { listNodeRanges } from '../cron/store/read-group.js'
import type { RunRecord } from '../cron/store/records.js'
import type { StoredRow } from '../cron/store/repairs.js'
import { FAILURES, isRepairable, toRowId } from '../cron/store/rows.js'
import { findStanding, listStandingReads, type Standing } from '../cron/store/standing.js'
import { excludePeriods } from '../cron/store/ticks.js'
import { countDueTicks } from '../cron/worker/due-ticks.js'
import {
  Catalog,
  countRowsToRead,
  type Listed,
  passesFilter,
  pickOne,
  type Slice,
  toFiltered,
} from './catalog.js'
import { readRepairs, readRuns } from './job-history.js'
import { findTroubles } from './job-troubles.js'
import { toSpan } from './key-spans.js'
import type { Read, Reader } from './reader.js'
import { createValueTest, type Recognize, searchPaths } from './search.js'
import type { CronGroupSummary, HistoryPage, JobSummary } from './summaries.js'

/** A job's record, and the path of its group. */
interface FoundJob {
  readonly path: string
  readonly job: string
  readonly kv: KeyValue
  /** Whether its name is the segment of another job with that name. It then goes by its own segment. */
  readonly hasTwin?: boolean
}

/** How late a tick may be before it counts as overdue. A stand-in takes over after 2 s. */
const OVERDUE_MS = 5_000
/** Upper bound on the keys that are read of a group's nodes, or of a job's lanes or runs. */
const RECORDS = { limit: 10_000 } as const
const SERIES_MAX = 1_000
/** Upper bound on the segments of a group's path in the name of a job. */
const GROUP_SEGMENTS_MAX = 16
const NEWEST = { sort: 'key', order: 'descending' } as const

/** The cron groups and their jobs. */
export class JobReader {
  readonly #reader: Reader
  readonly #catalog: Catalog

  constructor(reader: Reader) {
    this.#reader = reader
    const isGroup = createValueTest(reader, isJobRecord)
    const recognize: Recognize = async (kv) => {
      const path = parseJobKey(kv.keyString)?.path
      return path !== undefined && (await isGroup(path, kv)) ? path : undefined
    }
    this.#catalog = new Catalog(reader, {
      noun: 'cron group',
      folder: 'cron',
      searchOthers: (after) => searchPaths(reader, undefined, recognize, after),
      exists: async (path) =>
        (await reader.scan(toSpan(`${path}/jobs/`), 4)).some(isJobRecord) ||
        (this.#catalog.isCoordinated(path) &&
          (await reader.scan(toSpan(`${path}/members/`), 1)).length > 0),
    })
  }

  async listGroups(slice: Slice): Promise<Listed<CronGroupSummary>> {
    const { items: paths, next } = await this.#catalog.list(slice)
    const found = await this.#reader.readEach(paths, (path) => {
      const keys = toKeys(path)
      return [[{ prefix: keys.job('') }, { countOnly: true }], ...toGroupReads(keys)]
    })
    const items = paths.map((path, i) => {
      const index = new LiveIndex(toKeys(path))
      for (const { kvs } of found[i]!) for (const kv of kvs) index.put(kv)
      const paused = findActivePause(index, WHOLE_GROUP)
      const [name, jobs] = [this.#catalog.toName(path), found[i]![0]!.count]
      const nodes = [...index.members.keys(), ...index.standbys.map(({ node }) => node)].sort()
      return { name, path, jobs, nodes, paused }
    })
    return { items, next }
  }

  async list(group: string | undefined, slice: Slice): Promise<Listed<JobSummary>> {
    const [{ after }, count] = [slice, countRowsToRead(slice)]
    const [afterPath, afterJob] = after === undefined ? [] : splitLast(after)
    const found: FoundJob[] = []
    const add = async (path: string) => {
      const prefix = `${path}/jobs/`
      const span = toSpan(prefix, path === afterPath ? afterJob : undefined)
      for (const kv of await this.#reader.scan(span, count - found.length))
        found.push({ path, job: kv.keyString.slice(prefix.length), kv })
      return found.length === count
    }
    if (group !== undefined) await add(await this.#catalog.resolve(group))
    else if (!afterPath || !(await add(afterPath)))
      for await (const path of this.#catalog.paths(afterPath)) if (await add(path)) break
    const { items, next } = toFiltered(
      found,
      slice,
      ({ path, job }) => `${path}/${job}`,
      (one) => this.#toName(one),
    )
    return { items: await this.#summarize(await this.#markTwins(items)), next }
  }

  async get(name: string): Promise<JobSummary> {
    return (await this.#summarize([await this.#resolve(name)]))[0]!
  }

  async listRuns(name: string, slice: Slice) {
    const { after } = slice
    const found = await this.#resolve(name)
    const { path, job } = found
    const prefix = toKeys(path).historyPrefix(job)
    const { items, next } = toFiltered(
      await readRuns(this.#reader, prefix, countRowsToRead(slice), after || undefined),
      slice,
      ({ cursor }) => cursor,
      ({ kv }) =>
        parseRun(kv, job)
          .map(({ outcome, failure }) => `${outcome} ${failure?.message ?? ''}`)
          .join(),
    )
    const [fromMs, toMs] = [next ?? '0', after].map((run) => Number.parseInt(run ?? '', 10))
    const dropped = (await this.#readDropped(found))
      .filter(({ row }) => row.fromMs >= fromMs! && !(row.fromMs >= toMs!))
      .filter(({ row: { cause } }) => passesFilter(slice, DROP_CAUSES[cause].outcome, cause))
    const parseRow = ({ kv }: { kv: KeyValue }) =>
      parseRun(kv, spell(found)).map((row) => ({ row, revision: kv.modRevision }))
    const runs = items.flatMap(parseRow)
    const mark = await readRepairs(this.#reader, toKeys(path), job, [...runs, ...dropped])
    const lost = (await this.#readLost(found))
      .filter(({ scheduledMs }) => scheduledMs >= fromMs! && !(scheduledMs >= toMs!))
      .filter(({ outcome }) => passesFilter(slice, outcome))
    return { items: addLostRuns(runs.map(mark), lost), next, dropped: dropped.map(mark) }
  }

  /** Returns the ticks of the whole history that did not run. */
  async listDropped(name: string): Promise<HistoryPage['dropped']> {
    const found = await this.#resolve(name)
    const rows = await this.#readDropped(found)
    return rows.map(await readRepairs(this.#reader, toKeys(found.path), found.job, rows))
  }

  /** Returns a run of the history or one whose failure stands, by its {@link toRowId}. */
  async findRun(name: string, id: string): Promise<RunRecord | undefined> {
    const found = await this.#resolve(name)
    const { kvs } = await this.#reader.read(toKeys(found.path).historyPrefix(found.job) + id)
    const runs = kvs.flatMap((kv) => parseRun(kv, name))
    const others =
      runs.length > 0 ? [] : [...(await this.#readLost(found)), (await this.get(name)).last]
    return [...runs, ...others].find((run) => run && toRowId(run) === id)
  }

  /** Returns a run that is active, or the last attempt of one that waits for a retry. */
  async findOpenRun(name: string, id: Pick<RunRecord, 'run' | 'lane'>) {
    const { path, job } = await this.#resolve(name)
    const { kvs } = await this.#reader.read(toKeys(path).openRun({ job, lane: id.lane }, id.run))
    const open = kvs[0]?.decode(openRunCodec)
    if (open === undefined || (open.phase === 'waiting' && open.error === undefined))
      return undefined
    const isRunning = open.phase === 'running'
    const run = { ...createOrphanRunRecord(open, 'failure'), job: name }
    return isRunning
      ? { ...run, isRunning }
      : { ...run, attempt: open.attempt - 1, error: open.error!, isRunning }
  }

  /**
   * Returns the failed, missed or skipped row with this {@link toRowId}.
   *
   * @throws {ConclaveError} `not-found`.
   */
  async getRepairable(name: string, id: string): Promise<StoredRow> {
    const found = await this.#resolve(name)
    const [run, { kvs }, dropped, { missed }] = await Promise.all([
      this.findRun(name, id),
      this.#reader.read(toKeys(found.path).historyPrefix(found.job) + id),
      this.#readDropped(found),
      this.get(name),
    ])
    // Of two series with one id, the longer one includes the other.
    dropped.sort((a, b) => b.row.count - a.row.count)
    // A failure that is not in the history stands now, so nothing has repaired it yet.
    const runs = run ? [{ row: run, revision: kvs[0]?.modRevision ?? this.#reader.revision }] : []
    const rows = [...runs, ...dropped, ...(missed ? [{ row: missed, revision: 0 }] : [])]
    const stored = rows.find(({ row }) => toRowId(row) === id)
    if (stored !== undefined && isRepairable(stored.row)) return stored
    throw new ConclaveError(
      'not-found',
      `The job '${name}' has no failed, missed or skipped run '${id}'. 'conclave cron history' lists its runs.`,
    )
  }

  /** Returns the name of a job's group, and which of the two is paused. */
  async readPauses(name: string) {
    const { path, job } = await this.#resolve(name)
    const keys = toKeys(path)
    const index = new LiveIndex(keys)
    const found = await this.#reader.readMany([[keys.pause(job)], [keys.pause(WHOLE_GROUP)]])
    for (const kv of found.flatMap(({ kvs }) => kvs)) index.put(kv)
    const isJobPaused = index.pausesFor(job)[0]?.value.paused === true
    const groupPause = findActivePause(index, WHOLE_GROUP)
    return { group: this.#catalog.toName(path), isJobPaused, groupPause }
  }

  async openGroup(name: string): Promise<Cron> {
    return this.#open(await this.#catalog.resolve(name))
  }

  async openJob(name: string) {
    const found = await this.#resolve(name)
    const [cron, job] = [this.#open(found.path), spell(found)]
    cron.knownSegments.set(job, found.job)
    return { cron, job, name: this.#toName(found) }
  }

  async #readLost(found: FoundJob): Promise<RunRecord[]> {
    const keys = toKeys(found.path)
    const ranges = [...keys.openRunsOf(found.job), ...keys.markersOf(found.job)]
    const read = await this.#reader.readMany(ranges.map((range): Read => [range, RECORDS]))
    const index = new LiveIndex(keys)
    for (const kv of [found.kv, ...read.flatMap(({ kvs }) => kvs)]) index.put(kv)
    return listLostRuns(index, found.job).map((run) => ({ ...run, job: spell(found) }))
  }

  async #readDropped({ path, job, kv }: FoundJob): Promise<StoredRow<DroppedRow>[]> {
    const keys = toKeys(path)
    const [series, ...live] = await this.#reader.readMany([
      [
        { from: keys.droppedPrefix(job), to: keys.standingOf(job).prefix },
        { ...NEWEST, limit: SERIES_MAX },
      ],
      [keys.pause(job)],
      [keys.pause(WHOLE_GROUP)],
      [keys.state({ job, lane: '' })],
    ])
    const index = new LiveIndex(keys)
    for (const one of [kv, ...live.flatMap(({ kvs }) => kvs)]) index.put(one)
    const state = index.findLane({ job, lane: '' })?.state
    const records = { job: index.jobs.get(job)!, state, pauses: index.pausesFor(job) }
    const paused = listPausedTicks(records, (await this.#reader.findNowMs()) ?? 0, true)
    // A version before 0.5 leaves these keys behind when it removes a job.
    const stored = series!.kvs
      .filter(({ modRevision }) => modRevision > kv.createRevision)
      .flatMap((one) => {
        const value = parseValue(one)
        const kept = toDroppedTicks(readProperty(value, 'paused'))
        if (kept && !paused.some(({ fromMs }) => fromMs === kept.fromMs)) paused.push(kept)
        const ticks = toDroppedTicks(value)
        const { lane } = parseLaneName(one.keyString.slice(keys.droppedPrefix(job).length))
        return ticks
          ? [{ row: { ...ticks, ...(lane && { lane }) }, revision: one.createRevision }]
          : []
      })
    return [...stored, ...paused.map((row) => ({ row, revision: 0 }))]
      .sort((a, b) => b.row.fromMs - a.row.fromMs)
      .slice(0, SERIES_MAX)
  }

  #open(path: string): Cron {
    const [prefix, group] = splitLast(path)
    return new Cron(this.#reader.client, group, { prefix })
  }

  #toName(found: FoundJob): string {
    return `${this.#catalog.toName(found.path)}/${found.hasTwin ? found.job : spell(found)}`
  }

  /** A name can contain `/`, so each one may end the group. The longest group comes first. */
  async #resolve(name: string): Promise<FoundJob> {
    const slashes = [...name.matchAll(/(?<=.)\//gs)].slice(0, GROUP_SEGMENTS_MAX)
    let matches: FoundJob[] = []
    for (const { index } of slashes.reverse()) {
      const path = await this.#catalog.resolve(name.slice(0, index)).catch((error) => {
        if (!hasCode(error, 'not-found')) throw error
      })
      if (path) matches = await this.#findIn([path], name.slice(index + 1))
      if (matches.length > 0) break
    }
    if (matches.length === 0)
      matches = await this.#findIn(await this.#catalog.listCandidates(), name)
    const toKey = ({ path, job }: FoundJob) => `${this.#catalog.toName(path)}/${job}`
    const toText = (match: FoundJob) =>
      this.#toName(match) === name ? toKey(match) : this.#toName(match)
    return pickOne(this.#reader, 'job', name, matches, toText)
  }

  /** Returns the jobs with this name in the groups, or else those with this segment. */
  async #findIn(paths: readonly string[], name: string): Promise<FoundJob[]> {
    const segments = [...new Set([...listSegments(name), name])]
    const wanted = paths.flatMap((path) => segments.map((job) => ({ path, job })))
    const read = await this.#reader.readMany(wanted.map(({ path, job }) => [toKeys(path).job(job)]))
    const found = read.flatMap(({ kvs }, i) =>
      kvs.filter(isJobRecord).map((kv) => ({ ...wanted[i]!, kv })),
    )
    const marked = await this.#markTwins(found)
    const named = marked.filter((one) => spell(one) === name && !one.hasTwin)
    return named.length > 0 ? named : marked.filter(({ job }) => job === name)
  }

  /** Both `'a,b'` and `['a', 'b']` are stored if 0.7 has declared them, or two nodes at once. */
  async #markTwins(jobs: readonly FoundJob[]): Promise<FoundJob[]> {
    const read = await this.#reader.readEach(jobs, (one) =>
      spell(one) === one.job ? [] : [[toKeys(one.path).job(spell(one))]],
    )
    return jobs.map((one, i) => {
      const [kv, job] = [read[i]![0]?.kvs[0], spell(one)]
      return { ...one, hasTwin: kv !== undefined && spell({ ...one, job, kv }) === job }
    })
  }

  async #summarize(jobs: readonly FoundJob[]): Promise<JobSummary[]> {
    const paths = [...new Set(jobs.map(({ path }) => path))]
    const [groups, records, shownMs] = await Promise.all([
      this.#reader.readEach(paths, (path) => toGroupReads(toKeys(path))),
      this.#reader.readEach(jobs, toJobReads),
      this.#reader.findNowMs(),
    ])
    const nowMs = shownMs ?? this.#reader.client.clock.wall()
    const indexes = new Map(paths.map((path) => [path, new LiveIndex(toKeys(path))]))
    for (const [i, path] of paths.entries())
      for (const { kvs } of groups[i]!) for (const kv of kvs) indexes.get(path)!.put(kv)
    return jobs.flatMap((found, i) => {
      const index = indexes.get(found.path)!
      const [stored, newest, ...live] = records[i]!
      for (const kv of [found.kv, ...live.flatMap(({ kvs }) => kvs)]) index.put(kv)
      if (!index.jobs.has(found.job)) return []
      const due = shownMs === undefined ? 0 : countDueTicks(index, found.job, nowMs)
      const info = createJobInfo(index, found.job, nowMs, due)
      const job = index.jobs.get(found.job)!
      const standing = findStanding(toKeys(found.path), index, job, stored!.kvs, newest!.kvs)
      const missed = standing.missed && { missed: standing.missed }
      const lost = listLostRuns(index, found.job).filter(isRepairable)
      const [failure] = addLostRuns(standing.failure ? [standing.failure] : [], lost)
      const run = pickLastRun(
        { ...standing, failure },
        newest!.kvs.flatMap((kv) => parseRun(kv, found.job))[0],
      )
      const last = run && { ...run, job: info.job.name }
      // Against the current time, every job of an old revision would seem late.
      const overdueMs =
        shownMs === undefined ? undefined : findOverdueTick(index, found.job, info, nowMs)
      const troubles = findTroubles(index, found.job, shownMs)
      return [{ name: this.#toName(found), ...info, last, ...missed, overdueMs, ...troubles }]
    })
  }
}

/** Returns the name of a job as the user wrote it. */
function spell({ job, kv }: FoundJob): string {
  const record = parseValue(kv) as JobRecord | undefined
  return record?.name === job ? spellJob(record) : job
}

function toGroupReads(keys: CronKeys): Read[] {
  return [...listNodeRanges(keys).map((range): Read => [range, RECORDS]), [keys.pause(WHOLE_GROUP)]]
}

function pickLastRun({ failure, success }: Standing, newest: RunRecord | undefined) {
  const isLast =
    newest && !FAILURES.includes(newest.outcome) && newest.scheduledMs > (success?.scheduledMs ?? 0)
  return failure ?? (isLast ? newest : success)
}

/** The first two reads are for the job's standing. */
function toJobReads({ path, job, kv }: FoundJob): Read[] {
  const keys = toKeys(path)
  const live = [...keys.statesOf(job), ...keys.openRunsOf(job), ...keys.markersOf(job)]
  return [
    ...listStandingReads(keys, job, readProperty(parseValue(kv), 'nodes')),
    [keys.pause(job)],
    ...live.map((range): Read => [range, RECORDS]),
  ]
}

function findOverdueTick(index: LiveIndex, name: string, info: JobInfo, nowMs: number) {
  const job = index.jobs.get(name)!
  const { sinceMs, jitterMs = 0, runsMax = Number.POSITIVE_INFINITY } = job.value
  if (info.paused || Object.values(info.counters).some(({ ticks }) => ticks >= runsMax))
    return undefined
  const pauses = index.pausesFor(name)
  const ticks = excludePeriods(job.ticks, listDroppingPeriods(job.value, pauses))
  const resumedMs = Math.max(...pauses.map((one) => one?.value.atMs ?? 0))
  const handled = index
    .lanesOf(name)
    .flatMap(({ state }) => (state ? [computeCountedUpToMs({ job, state, floorMs: sinceMs })] : []))
  const tickMs = ticks.next(Math.max(sinceMs, ...handled))
  return tickMs !== undefined && Math.max(tickMs + jitterMs, resumedMs) + OVERDUE_MS < nowMs
    ? tickMs
    : undefined
}

function isJobRecord(kv: KeyValue): boolean {
  const { path, job = '' } = parseJobKey(kv.keyString) ?? {}
  if (path === undefined) return false
  const index = new LiveIndex(toKeys(path))
  index.put(kv)
  const record = index.jobs.get(job)?.value
  return record?.name === job && Number.isFinite(record.sinceMs)
}

/** Returns the run in a key, or none if its value has another format. */
function parseRun(kv: KeyValue, job: string): RunRecord[] {
  const run = parseValue(kv) as RunRecord | undefined
  return typeof run?.outcome === 'string' ? [{ ...run, job }] : []
}

function parseValue(kv: KeyValue): unknown {
  try {
    return hideOldSecrets(kv.json())
  } catch (error) {
    if (hasCode(error, 'invalid-value')) return undefined
    throw error
  }
}

function toKeys(path: string): CronKeys {
  return new CronKeys(...splitLast(path))
}

/** Splits at the last `/`. Without one, the first part is empty. */
function splitLast(path: string): [string, string] {
  const slash = path.lastIndexOf('/')
  return [path.slice(0, Math.max(0, slash)), path.slice(slash + 1)]
}
