/**
 * Samples the past of a queue for its charts. Samples are taken at round times, or on etcd near
 * round revisions, so that all visitors need the same ones.
 */

import { ConclaveError } from '../../../client/index.js'
import { invalidArgument } from '../../../client/internal.js'
import { hasCode } from '../../../recipes/core/errors.js'
import { findRevisionAt, readKeptHistory } from '../../../recipes/inspect/kept-history.js'
import {
  findDatedWrite,
  type Moment,
  type QueueSample,
  readLastCounts,
  readSample,
} from '../../../recipes/inspect/queue/samples.js'
import { Reader } from '../../../recipes/inspect/reader.js'
import type { QueueKeys } from '../../../recipes/queue/store/keys.js'
import type { Context } from '../context.js'
import { LATER } from './shared-reads.js'
import { SPANS_MS } from './spans.js'

const SAMPLES_MAX = 60
/** Members know the time of a revision to about a second. */
const STEP_MS_MIN = 1_000
/** A call starts no read after this time, and returns what it has. */
const CALL_MS_MAX = 750

/** The past of a queue. */
export interface QueueHistory {
  readonly spanMs: number
  /** Oldest first; the last is of the shown moment. Each also has the workers that have just left. */
  readonly samples: readonly QueueSample[]
  /** The times whose state is unknown. */
  readonly gapsMs: readonly number[]
  /** False if a later call will have more samples. */
  readonly isComplete: boolean
}

/**
 * Returns the states of a queue up to the shown moment. A visitor who may not read all of its
 * figures gets none.
 *
 * @param spanMs one of `SPANS_MS`. Default: the shortest in which the queue has changed.
 * @throws {ConclaveError} `invalid-argument`.
 */
export async function readQueueHistory(
  context: Context,
  keys: QueueKeys,
  spanMs?: number,
): Promise<QueueHistory> {
  if (spanMs !== undefined && !SPANS_MS.includes(spanMs))
    throw invalidArgument(`span must be one of ${SPANS_MS.join(', ')}, not ${spanMs}.`)
  const { client, prefix, request, read, nowMs } = context
  const reader = new Reader(client, prefix, { ...read, atMs: nowMs })
  const last = await readSample(reader, keys)
  const { earliestMs, firstRevision } = await readKeptHistory(
    client,
    keys.one('live/paused'),
    request,
  )
  // Other visitors have read the shared samples, so `isPartial` is the check of this one's rights.
  if (reader.isPartial || (earliestMs === undefined && read.revision !== undefined))
    return { spanMs: spanMs ?? SPANS_MS[0]!, samples: [], gapsMs: [], isComplete: true }
  const sampler = new Sampler(context, keys, last)
  return earliestMs === undefined
    ? sampler.sampleRevisions(firstRevision, spanMs)
    : sampler.sampleTimes(earliestMs, spanMs ?? (await sampler.chooseSpan(earliestMs)))
}

/** Collects the samples of one call. */
class Sampler {
  readonly #endMs: number
  #isComplete = true

  constructor(
    readonly context: Context,
    readonly keys: QueueKeys,
    readonly last: QueueSample,
  ) {
    this.#endMs = context.sharedReads.clock.now() + CALL_MS_MAX
  }

  async chooseSpan(earliestMs: number): Promise<number> {
    const describe = ({ depth, dead, workers }: QueueSample) =>
      JSON.stringify([depth, dead, workers.filter(({ acked, failed }) => acked + failed > 0)])
    for (const spanMs of SPANS_MS) {
      if (earliestMs >= this.last.atMs - spanMs) return spanMs
      const first = await this.#readAt(listTimes(earliestMs, this.last.atMs, spanMs)[0]!)
      if (first === undefined || first === LATER || describe(first) !== describe(this.last))
        return spanMs
    }
    return SPANS_MS.at(-1)!
  }

  async sampleTimes(earliestMs: number, spanMs: number): Promise<QueueHistory> {
    const [samples, gapsMs] = [[this.last], [] as number[]]
    for (const atMs of listTimes(earliestMs, this.last.atMs, spanMs)) {
      const sample = await this.#readAt(atMs)
      if (sample === undefined) gapsMs.push(atMs)
      else if (sample !== LATER) samples.push(sample)
    }
    return this.#finish(spanMs, samples, gapsMs)
  }

  /** Goes back through the revisions, and samples those that the queue's own records date. */
  async sampleRevisions(firstRevision: number, spanMs: number | undefined): Promise<QueueHistory> {
    const { last } = this
    const samples = [last]
    for (const revision of listRevisions(firstRevision, last.revision)) {
      const moment = await this.#share(`date ${revision}`, () =>
        this.#read({ revision }, findDatedWrite),
      )
      if (moment === LATER) break
      if (moment === undefined || last.atMs - moment.atMs > (spanMs ?? SPANS_MS.at(-1)!)) continue
      // This also drops a time that contradicts the order of revisions, as from a wrong clock.
      const isApart = ({ revision, atMs }: Moment) =>
        (revision < moment.revision ? moment.atMs - atMs : atMs - moment.atMs) >= STEP_MS_MIN
      if (!samples.every(isApart)) continue
      const sample = await this.#share(`revision ${moment.revision}`, () =>
        this.#read(moment, readSample),
      )
      if (sample === LATER) break
      if (sample !== undefined) samples.push(sample)
    }
    const listWithin = (ms: number) => samples.filter(({ atMs }) => atMs >= last.atMs - ms)
    const shownMs = spanMs ?? SPANS_MS.find((ms) => listWithin(ms).length > 1) ?? SPANS_MS[0]!
    return this.#finish(shownMs, listWithin(shownMs), [])
  }

  /** Sorts the samples, and adds the work that a worker did between its last sample and its end. */
  async #finish(spanMs: number, found: QueueSample[], gapsMs: number[]): Promise<QueueHistory> {
    const samples = [...found.sort((a, b) => a.atMs - b.atMs)]
    for (let i = 1; i < found.length && this.#isComplete; i++) {
      const [before, after] = [found[i - 1]!, found[i]!]
      const stayed = new Set(after.workers.map(({ id }) => id))
      const left = before.workers.filter(({ id }) => !stayed.has(id))
      if (left.length === 0) continue
      const departed = await this.#share(
        `left ${before.revision} ${left.map(({ id }) => id)}`,
        () =>
          this.#read({}, (reader, keys) =>
            readLastCounts(reader, keys, left, before.revision, after.revision),
          ),
      )
      if (departed !== undefined && departed !== LATER)
        samples[i] = { ...after, workers: [...after.workers, ...departed] }
    }
    return { spanMs, samples, gapsMs, isComplete: this.#isComplete }
  }

  #readAt(atMs: number) {
    const { client, request } = this.context
    return this.#share(`time ${atMs}`, async () =>
      this.#read({ atMs, revision: await findRevisionAt(client, atMs, request) }, readSample),
    )
  }

  /** A result with missing keys would look like an empty queue, to other visitors too. */
  async #read<T>(moment: Partial<Moment>, read: (reader: Reader, keys: QueueKeys) => Promise<T>) {
    const { client, prefix, request } = this.context
    const reader = new Reader(client, prefix, { ...request, ...moment })
    const result = await read(reader, this.keys)
    if (!reader.isPartial) return result
    throw new ConclaveError(
      'permission-denied',
      `Cannot read the history of the queue '${this.keys.name}'. Ask for read permission on its keys.`,
    )
  }

  /** Returns undefined for a moment that the history lacks. */
  async #share<T>(name: string, read: () => Promise<T>): Promise<T | undefined | typeof LATER> {
    const key = JSON.stringify([this.keys.name, name])
    const result = await this.context.sharedReads.get(key, this.#endMs, () =>
      read().catch((error: unknown) => {
        if (hasCode(error, 'compacted')) return undefined
        throw error
      }),
    )
    if (result === LATER) this.#isComplete = false
    return result
  }
}

/** Lists the earliest time first. The others halve the gaps, so an early end leaves an even spread. */
function listTimes(earliestMs: number, nowMs: number, spanMs: number): number[] {
  const fromMs = Math.max(earliestMs, nowMs - spanMs)
  let stepMs = STEP_MS_MIN
  while ((nowMs - fromMs) / stepMs >= SAMPLES_MAX - 1) stepMs *= 2
  const times = fromMs === earliestMs && fromMs < nowMs ? [fromMs] : []
  const firstMs = Math.ceil((fromMs + STEP_MS_MIN) / stepMs) * stepMs
  for (let atMs = firstMs; atMs <= nowMs - STEP_MS_MIN; atMs += stepMs) times.push(atMs)
  const spread = new Set<number>()
  for (let stride = 2 ** Math.ceil(Math.log2(SAMPLES_MAX)); stride >= 1; stride /= 2)
    for (let i = 0; i < times.length; i += stride) spread.add(times[i]!)
  return [...spread]
}

/** Lists round revisions, newest first. Their rate is unknown, so the steps grow with the distance. */
function listRevisions(first: number, last: number): number[] {
  const stepsPerSize = Math.max(2, Math.floor(SAMPLES_MAX / Math.log2(last - first + 2)))
  const revisions: number[] = []
  for (let revision = last; revision >= first && revisions.length < SAMPLES_MAX;) {
    revisions.push(revision)
    const step = 2 ** Math.floor(revisions.length / stepsPerSize)
    revision = Math.floor((revision - 1) / step) * step
  }
  return revisions
}
