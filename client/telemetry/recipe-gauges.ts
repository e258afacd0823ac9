/** Observable gauges for what has not ended yet: held locks, leaders, shards, overdue jobs and queues. */

import type { Attributes, BatchObservableResult, Meter, ObservableGauge } from '@opentelemetry/api'
import type { Clock } from '../host/clock.js'
import { runInCleanContext } from '../host/runtime/clean-context.js'
import { type MetricLabels, NAMES_MAX } from './metric-labels.js'
import type { JobSuccess, QueueReading, StateSource } from './recipe-observer.js'

/** A lock or a leadership that this process holds. */
export interface Holding {
  readonly isLock: boolean
  readonly labels: Attributes
  readonly clock: Clock
  readonly sinceMs: number
}

/** Upper bound on the sources that are read: cron groups, elections, consumers and producers. */
const SOURCES_MAX = 5 * NAMES_MAX

/** The values of one collection, by gauge and attributes. */
class Readings {
  readonly values = new Map<ObservableGauge, Map<Attributes, number>>()
  /** The attributes of the queues whose read has failed. */
  readonly unread = new Set<Attributes>()

  add(gauge: ObservableGauge, labels: Attributes, value: number | undefined): void {
    if (value !== undefined) this.#update(gauge, labels, (before) => before + value)
  }

  raise(gauge: ObservableGauge, labels: Attributes, value: number): void {
    this.#update(gauge, labels, (before) => Math.max(before, value))
  }

  #update(gauge: ObservableGauge, labels: Attributes, change: (before: number) => number): void {
    const series = this.values.get(gauge) ?? new Map<Attributes, number>()
    this.values.set(gauge, series.set(labels, change(series.get(labels) ?? 0)))
  }
}

/** The gauges of one meter. */
export class RecipeGauges {
  readonly holdings = new Set<Holding>()
  readonly #meter: Meter
  readonly #labels: MetricLabels
  readonly #gauges: ReturnType<typeof createGauges>
  readonly #sources = new Map<string, StateSource>()
  readonly #successes = new WeakMap<StateSource, readonly JobSuccess[]>()
  #last = new Readings()

  constructor(meter: Meter, labels: MetricLabels) {
    this.#meter = meter
    this.#labels = labels
    this.#gauges = createGauges(meter)
    meter.addBatchObservableCallback(this.#collect, Object.values(this.#gauges))
  }

  /** See `RecipeObserver.track`. */
  track(source: StateSource): void {
    const key = `${source.type} ${source.name}`
    if (this.#sources.get(key)?.isClosed() === false) return
    if (this.#sources.size >= SOURCES_MAX) this.#dropClosedSources()
    if (this.#sources.size < SOURCES_MAX) this.#sources.set(key, source)
  }

  stop(): void {
    this.#meter.removeBatchObservableCallback(this.#collect, Object.values(this.#gauges))
    this.#sources.clear()
  }

  readonly #collect = async (result: BatchObservableResult): Promise<void> => {
    const readings = new Readings()
    this.#readHoldings(readings)
    this.#dropClosedSources()
    // A source that cannot be read must not hide the others.
    const read = (source: StateSource) => runInCleanContext(() => this.#read(source, readings))
    await Promise.allSettled([...this.#sources.values()].map(read))
    // An outage must not clear the alerts of a queue.
    for (const [gauge, series] of this.#last.values)
      for (const [labels, value] of series)
        if (readings.unread.has(labels)) readings.raise(gauge, labels, value)
    // An SDK may repeat the last value of a series that is no longer observed, so alerts would stay.
    for (const [gauge, series] of this.#last.values)
      for (const labels of series.keys()) readings.add(gauge, labels, 0)
    this.#last = readings
    for (const [gauge, series] of readings.values)
      for (const [labels, value] of series) result.observe(gauge, value, labels)
  }

  #readHoldings(readings: Readings): void {
    const { locksHeld, lockAge, leading } = this.#gauges
    for (const { isLock, labels, clock, sinceMs } of this.holdings) {
      readings.add(isLock ? locksHeld : leading, labels, 1)
      if (isLock) readings.raise(lockAge, labels, (clock.now() - sinceMs) / 1000)
    }
  }

  async #read(source: StateSource, readings: Readings): Promise<void> {
    if (source.type === 'cron') {
      for (const [handler, ms] of await source.read())
        readings.raise(this.#gauges.overdue, this.#labels.ofJob(source.name, handler), ms / 1000)
      return
    }
    if (source.type === 'successes') return this.#readSuccesses(source, readings)
    if (source.type === 'election') {
      const labels = this.#labels.ofElection(source.name)
      readings.raise(this.#gauges.candidate, labels, 1)
      return readings.raise(this.#gauges.working, labels, Number((await source.read()).isWorking))
    }
    if (source.type === 'shards') {
      const [labels, { owned, size, unowned }] = [
        this.#labels.ofShards(source.name),
        await source.read(),
      ]
      readings.add(this.#gauges.shardsOwned, labels, owned)
      readings.add(this.#gauges.shardsSize, labels, size)
      return readings.add(this.#gauges.shardsUnowned, labels, unowned)
    }
    // A consumer's reading includes the depth, which must not be added twice.
    if (source.type === 'producer' && this.#sources.has(`consumer ${source.name}`)) return
    const labels = this.#labels.ofQueue(source.name)
    try {
      const reading = await source.read()
      if (reading !== undefined) this.#addQueue(readings, labels, reading)
    } catch {
      readings.unread.add(labels)
    }
  }

  async #readSuccesses(source: StateSource & { type: 'successes' }, readings: Readings) {
    const { successTime, successOverdue } = this.#gauges
    // An outage must not clear the alerts of a job.
    const successes = await source.read().catch(() => this.#successes.get(source) ?? [])
    this.#successes.set(source, successes)
    for (const { handler, atMs = 0, overdueMs } of successes) {
      const labels = this.#labels.ofJob(source.name, handler)
      readings.raise(successTime, labels, atMs / 1000)
      readings.raise(successOverdue, labels, overdueMs / 1000)
    }
  }

  #addQueue(readings: Readings, labels: Attributes, reading: QueueReading): void {
    const { depth, ready, ageMs, dead } = reading
    readings.add(this.#gauges.queueDepth, labels, depth)
    readings.add(this.#gauges.queueReady, labels, ready)
    readings.add(this.#gauges.queueDead, labels, dead)
    if (ageMs !== undefined) readings.raise(this.#gauges.queueAge, labels, ageMs / 1000)
  }

  #dropClosedSources(): void {
    for (const [key, source] of this.#sources) if (source.isClosed()) this.#sources.delete(key)
  }
}

/**
 * Creates the gauges. Every active node of a cron group reports `job.overdue` for the whole group,
 * and every consumer reports its whole queue, so a sum over processes would be too high.
 *
 * One node reads the last successes of up to 100 jobs of a group, without jobs that share a
 * handler. A collection takes up to 17 requests for each consumed queue. `queue.age` looks at the
 * front of at most 8 priorities, and so can miss older items.
 */
function createGauges(meter: Meter) {
  const gauge = (name: string, unit: string, description: string) =>
    meter.createObservableGauge(`conclave.${name}`, { unit, description })
  return {
    locksHeld: gauge(
      'lock.held',
      '{lock}',
      'Locks that this process holds. Each acquisition of a semaphore counts as one.',
    ),
    lockAge: gauge(
      'lock.held.age',
      's',
      'Time for which this process has held its oldest lock of each kind.',
    ),
    leading: gauge('leader.active', '{term}', '1 while this process is the leader.'),
    candidate: gauge(
      'leader.candidate',
      '{candidate}',
      '1 while a leader selector of this process takes part in the election.',
    ),
    working: gauge(
      'leader.working',
      '{term}',
      '1 while a leader selector leads. After a failure, a term counts only after a minute.',
    ),
    shardsOwned: gauge('shards.owned', '{shard}', 'Shards of a set that this process owns.'),
    shardsSize: gauge('shards.size', '{shard}', 'Shards of a set. Aggregate with max.'),
    shardsUnowned: gauge(
      'shards.unowned',
      '{shard}',
      'Shards without an owner. Aggregate with max.',
    ),
    successTime: gauge(
      'job.success.time',
      's',
      "Unix time of the last success in a job's history, or 0 if there is none.",
    ),
    successOverdue: gauge(
      'job.success.overdue',
      's',
      "Time since the first tick after a job's last success was due. 0 for a paused job.",
    ),
    overdue: gauge(
      'job.overdue',
      's',
      'Time for which a due run of a job has waited to start. Aggregate with max.',
    ),
    queueDepth: gauge(
      'queue.depth',
      '{item}',
      'Items of a queue that wait, are delayed or are running. Aggregate with max.',
    ),
    queueReady: gauge(
      'queue.ready',
      '{item}',
      'Items that wait for a consumer, not for a delay or their group. Aggregate with max.',
    ),
    queueDead: gauge('queue.dead', '{item}', 'Dead letters of a queue. Aggregate with max.'),
    queueAge: gauge(
      'queue.age',
      's',
      'Estimate of how long the oldest ready item has waited. Aggregate with max.',
    ),
  }
}
