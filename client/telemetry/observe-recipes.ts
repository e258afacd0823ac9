/** Turns the reports of recipes into OpenTelemetry spans and metrics. */

import type { Meter, Tracer } from '@opentelemetry/api'
import type { Clock } from '../host/clock.js'
import { ActivitySpan } from './activity-span.js'
import { MetricLabels } from './metric-labels.js'
import type { QueueTraces } from './queue-traces.js'
import { RecipeGauges } from './recipe-gauges.js'
import {
  type ActivitySubject,
  addRecipeObserver,
  type DroppedTicks,
  type LostWork,
} from './recipe-observer.js'

/** Bucket boundaries in seconds. Locks take milliseconds; jobs and terms take up to days. */
const BOUNDARIES_SECONDS = [0.001, 0.005, 0.025, 0.1, 0.5, 1, 5, 15, 60, 300, 1800, 7200, 86_400]

/** Starts recording. Returns a function that stops it; spans that have started still end. */
export function observeRecipes(
  tracer: Tracer | undefined,
  meter: Meter | undefined,
  queues: QueueTraces | undefined,
): () => void {
  const metrics = meter && new RecipeMetrics(meter)
  const remove = addRecipeObserver({
    start(clock, subject) {
      const origin = subject.type === 'queue.handler' ? queues?.findOrigin(subject) : undefined
      const span = tracer && new ActivitySpan(tracer, subject, origin)
      const record = metrics?.start(clock, subject)
      return {
        run: (work) => (span === undefined ? work() : span.run(work)),
        fail: (error) => span?.fail(error),
        end(outcome) {
          record?.(outcome)
          span?.end(outcome)
        },
      }
    },
    traceSend: (subject, send) => queues?.send(subject, send) ?? send(),
    track: (source) => metrics?.gauges.track(source),
    countDropped: (ticks) => metrics?.countDropped(ticks),
    countLoss: (loss) => metrics?.countLoss(loss),
  })
  return () => {
    remove()
    metrics?.gauges.stop()
  }
}

class RecipeMetrics {
  readonly gauges: RecipeGauges
  readonly #labels = new MetricLabels()
  readonly #instruments: ReturnType<typeof createInstruments>

  constructor(meter: Meter) {
    this.gauges = new RecipeGauges(meter, this.#labels)
    this.#instruments = createInstruments(meter)
  }

  /** Records the start of an activity. Returns a function that records its end. */
  start(clock: Clock, subject: ActivitySubject): (outcome: string) => void {
    const { durations, terms, lateness, queueWait } = this.#instruments
    const labels = this.#labels.ofActivity(subject)
    const holding = { isLock: subject.type === 'lock.hold', labels, clock, sinceMs: clock.now() }
    if (holding.isLock || subject.type === 'leader.term') this.gauges.holdings.add(holding)
    if (subject.type === 'leader.term') terms.add(1, labels)
    if (subject.type === 'job.run') lateness.record(subject.lateMs / 1000, labels)
    if (subject.type === 'queue.handler' && subject.waitedMs !== undefined)
      queueWait.record(subject.waitedMs / 1000, labels)
    return (outcome) => {
      this.gauges.holdings.delete(holding)
      const seconds = (clock.now() - holding.sinceMs) / 1000
      durations[subject.type].record(seconds, { ...labels, 'conclave.outcome': outcome })
    }
  }

  countLoss({ kind, cause, name }: LostWork): void {
    const queue = kind === 'item' && this.#labels.ofQueue(name)
    this.#instruments.lost.add(1, {
      ...queue,
      'conclave.work.kind': kind,
      'conclave.loss.cause': cause,
    })
  }

  countDropped({ group, handler, outcome, count }: DroppedTicks): void {
    const labels = this.#labels.ofJob(group, handler)
    this.#instruments.dropped.add(count, { ...labels, 'conclave.outcome': outcome })
  }
}

function createInstruments(meter: Meter) {
  const advice = { explicitBucketBoundaries: BOUNDARIES_SECONDS }
  const histogram = (name: string, description: string) =>
    meter.createHistogram(`conclave.${name}`, { unit: 's', description, advice })
  const counter = (name: string, unit: string, description: string) =>
    meter.createCounter(`conclave.${name}`, { unit, description })
  return {
    durations: {
      'lock.wait': histogram(
        'lock.wait.duration',
        'Time to acquire a lock or to give up, by conclave.outcome.',
      ),
      'lock.hold': histogram(
        'lock.hold.duration',
        'Time for which a lock was held, by conclave.outcome.',
      ),
      'leader.term': histogram(
        'leader.term.duration',
        'Time for which this process was the leader, by conclave.outcome.',
      ),
      'shard.term': histogram(
        'shard.term.duration',
        'Time for which this process owned a shard, by conclave.outcome.',
      ),
      'job.run': histogram(
        'job.run.duration',
        'Duration of an attempt of a cron job, by conclave.outcome.',
      ),
      'queue.handler': histogram(
        'queue.handler.duration',
        "Duration of a call to a queue's handler, by conclave.outcome.",
      ),
    },
    terms: counter('leader.terms', '{term}', 'Times that this process has become the leader.'),
    lateness: histogram(
      'job.lateness',
      "Time from when a job's attempt was due to its start, without the delay of jitterMs.",
    ),
    dropped: counter(
      'job.ticks.dropped',
      '{tick}',
      'Ticks of a job that did not run, by conclave.outcome: missed or skipped.',
    ),
    lost: counter(
      'work.lost',
      '{loss}',
      'Unfinished work that this process lost, by conclave.work.kind and conclave.loss.cause.',
    ),
    queueWait: histogram(
      'queue.wait.duration',
      'Time that an item waited for an attempt, without its delay or backoff.',
    ),
  }
}
