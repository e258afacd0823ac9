/**
 * Compares the ticks that run with those that a simple model expects, while the job is changed,
 * paused and resumed, and nodes come and go.
 */

import { expect, test } from '@jest/globals'
import fc from '../../../test/support/fast-check.js'
import type { CronJob, JobRecord } from '../store/job.js'
import { createJobRecord } from '../store/job-record.js'
import { createPauseRecord } from '../store/pause-record.js'
import type { LaneState, StoredPause, StoredRecord } from '../store/records.js'
import { createTicks } from '../store/ticks.js'
import { decide } from './decide.js'
import type { LaneView } from './step.js'

const BEGIN_MS = Date.UTC(2026, 0, 1)

/**
 * One second of the test: what happens in the middle of it, and whether a node is running at its
 * end.
 */
interface Second {
  readonly put?: Omit<CronJob, 'name'>
  readonly pause?: boolean
  readonly hasNodes: boolean
}

const second = fc.integer({ min: 0, max: 40 }).map((n) => BEGIN_MS + 1_000 * n)
const times: fc.Arbitrary<Omit<CronJob, 'name'>> = fc.oneof(
  fc.record(
    {
      schedule: fc.constantFrom('@every 1s', '@every 2s', '@every 3s'),
      startMs: second,
      endMs: second.map((ms) => ms + 41_000),
      data: fc.integer({ min: 0, max: 2 }),
    },
    { requiredKeys: ['schedule'] },
  ),
  fc.record({ schedule: fc.constant('@every 1s'), endMs: second.map((ms) => ms + 1_000) }),
  fc.record({ runAtMs: second, data: fc.integer({ min: 0, max: 2 }) }),
)
const secondLists = fc.array(
  fc.record(
    { put: times, pause: fc.boolean(), hasNodes: fc.boolean() },
    { requiredKeys: ['hasNodes'] },
  ),
  { minLength: 5, maxLength: 40 },
)

/** The implementation, with a store of three records. */
class Implementation {
  readonly started: number[] = []
  readonly #policy: Partial<CronJob>
  #revision = 1
  #job: StoredRecord<JobRecord> | undefined
  #state: StoredRecord<LaneState> | undefined
  #pause: StoredRecord<StoredPause> | undefined

  constructor(policy: Partial<CronJob>) {
    this.#policy = policy
  }

  put(times: Omit<CronJob, 'name'>, wallMs: number): void {
    const value = createJobRecord({ name: 'work', ...this.#policy, ...times }, wallMs, this.#job)
    if (JSON.stringify(value) !== JSON.stringify(this.#job?.value)) this.#job = this.#store(value)
  }

  pause(paused: boolean, atMs: number): void {
    const before = this.#pause?.value
    if (paused || before?.paused)
      this.#pause = this.#store(createPauseRecord({ paused, note: '', by: '', atMs }, before))
  }

  work(wallMs: number): void {
    while (!this.#pause?.value.paused) {
      const decision = decide(this.#view(), wallMs)
      if (typeof decision === 'number') return
      for (const run of decision.buffered ?? []) this.started.push(run.scheduledMs)
      if (decision.kind === 'start') this.started.push(decision.open!.scheduledMs)
      this.#state = this.#store({ ...decision.state, by: '' })
    }
  }

  #view(): LaneView {
    const job = this.#job!
    return {
      id: { job: 'work', lane: '' },
      job: { ...job, ticks: createTicks(job.value) },
      ...{ state: this.#state, openRuns: [], markers: new Map(), pauses: [this.#pause, undefined] },
      ...{ floorMs: job.value.sinceMs, isAbandoned: false },
    }
  }

  #store<T>(value: T): StoredRecord<T> {
    const revision = ++this.#revision
    return { value, key: '', createRevision: revision, modRevision: revision, lease: 0n }
  }
}

/** The model: a list of due ticks. */
class Model {
  readonly started: number[] = []
  #times: Omit<CronJob, 'name'> = {}
  #changedMs = 0
  #isPaused = false
  #due: number[] = []

  put(times: Omit<CronJob, 'name'>, wallMs: number): void {
    const before = this.#times
    this.#times = times
    if (times.runAtMs !== undefined) {
      if (times.runAtMs === before.runAtMs) return
      this.#due = times.runAtMs <= wallMs ? [times.runAtMs] : []
    } else {
      let isSame = times.schedule === before.schedule
      for (let ms = this.#changedMs + 500; ms <= wallMs && isSame; ms += 1_000)
        isSame = isTick(times, ms) === isTick(before, ms)
      this.#due = this.#due.filter((ms) => isTick(times, ms))
      if (isSame) return
    }
    this.#changedMs = wallMs
  }

  pause(paused: boolean): void {
    this.#isPaused = paused
  }

  tick(ms: number): void {
    const isDropped = this.#isPaused && this.#times.runAtMs === undefined
    if (isTick(this.#times, ms) && !isDropped) this.#due.push(ms)
  }

  work(): void {
    if (!this.#isPaused) this.started.push(...this.#due.splice(0))
  }
}

function isTick(times: Omit<CronJob, 'name'>, ms: number): boolean {
  const { schedule, runAtMs, startMs = 0, endMs = Number.POSITIVE_INFINITY } = times
  if (ms < startMs || ms >= endMs) return false
  return schedule === undefined ? ms === runAtMs : ms % (1_000 * Number(schedule.slice(7, 8))) === 0
}

/** A put moves `startMs` across a second without a tick, so the tick at 9 s stays due. */
const BOUND_BETWEEN_TICKS: [Omit<CronJob, 'name'>, Second[]] = [
  { runAtMs: BEGIN_MS },
  [
    { hasNodes: false },
    { put: { schedule: '@every 3s', startMs: BEGIN_MS + 9_000 }, hasNodes: false },
    { hasNodes: false },
    { hasNodes: false },
    { put: { schedule: '@every 3s' }, hasNodes: true },
  ],
]

/** The second schedule lacks the single tick, so it stays dropped although the third has its time. */
const DROPPED_SINGLE_TICK: typeof BOUND_BETWEEN_TICKS = [
  { runAtMs: BEGIN_MS },
  [
    { put: { schedule: '@every 1s', startMs: BEGIN_MS + 1_000 }, hasNodes: false },
    { put: { schedule: '@every 1s' }, hasNodes: true },
  ],
]

// A run is shorter than a minute, in which the default also runs every tick.
test.each<Partial<CronJob>>([{ catchUp: 'all' }, {}])(
  'with %j, every due tick runs exactly once, and no other tick runs',
  async (policy) => {
    await fc.assert(
      fc.property(times, secondLists, (first, seconds: Second[]) => {
        const [implementation, model] = [new Implementation(policy), new Model()]
        // Ticks are at whole seconds, so the changes fall between them.
        let atMs = BEGIN_MS + 5_500
        const put = (job: Omit<CronJob, 'name'>) => {
          implementation.put(job, atMs)
          model.put(job, atMs)
        }
        put(first)
        for (const { put: next, pause, hasNodes } of seconds) {
          if (next !== undefined) put(next)
          if (pause !== undefined) {
            implementation.pause(pause, atMs + 100)
            model.pause(pause)
          }
          model.tick(atMs + 500)
          atMs += 1_000
          if (!hasNodes) continue
          implementation.work(atMs - 500)
          model.work()
          expect(implementation.started).toEqual(model.started)
        }
      }),
      { numRuns: 500, examples: [BOUND_BETWEEN_TICKS, DROPPED_SINGLE_TICK] },
    )
  },
)
