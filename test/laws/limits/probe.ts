/** A probe uses one limit, count or duration, and measures how much it gets. */

import { silentLog } from '../../../client/host/log.js'
import type { ConnectOptions } from '../../../client/index.js'
import { waitForAbort } from '../../../recipes/core/retry/abort.js'
import { Coordinator, type CoordinatorOptions } from '../../../recipes/index.js'
import type { Worker } from '../../support/simulated-cluster/recipe-simulation.js'
import type { Scene } from '../scene.js'

/**
 * Returns what it has got, in the unit of the option.
 *
 * @param earlier a lower value. If the option can change, the probe uses that one up first.
 */
type Measure = (s: Scene, value: number, earlier: number) => Promise<number>

export interface Probe {
  readonly measure: Measure
  /** The range of valid values. */
  readonly min: number
  readonly max: number
  /** The most that it can measure. */
  readonly demand: number
  /** The share of the value that is promised, as for a delay with jitter. */
  readonly share: number
  /** What it may get less, because of round trips and margins. */
  readonly slack: number
}

type Terms = Partial<Omit<Probe, 'measure'>>

/** Probes by the name of their option. A variant in parentheses can follow it. */
export type Probes = Record<string, Probe>

/** How long a probe waits, in milliseconds. It is more than nearly all defaults. */
export const HORIZON_MS = 70_000
/** A request gives up early if the pause before its next attempt, of up to this, would end too late. */
export const RETRY_PAUSE_MS = 2_000
/** How many things a probe wants. */
export const DEMAND = 24

/** A probe of milliseconds. Its largest value overflows Node's timers. */
export function ms(measure: Measure, terms: Terms = {}): Probe {
  return { measure, min: 100, max: 2 ** 32, demand: HORIZON_MS, share: 1, slack: 20, ...terms }
}

/** A probe of seconds, whose `measure` returns milliseconds. */
export function seconds(measure: Measure, terms: Terms = {}): Probe {
  const inSeconds: Measure = async (...args) => (await measure(...args)) / 1_000
  return ms(inSeconds, { min: 2, max: 2 ** 23, demand: HORIZON_MS / 1_000, slack: 0.1, ...terms })
}

/** A probe of a number of things. */
export function count(measure: Measure, terms: Terms = {}): Probe {
  return { measure, min: 1, max: 1_000, demand: DEMAND, share: 1, slack: 0, ...terms }
}

/** Returns how long the promise takes to settle, up to the horizon. */
export async function lasts({ bed }: Scene, promise: Promise<unknown>): Promise<number> {
  const startMs = bed.sim.now
  await Promise.race([promise.catch(() => {}), bed.sleep(HORIZON_MS)])
  return bed.sim.now - startMs
}

/** Returns for how long the condition holds. It looks less often as time passes. */
export async function holds({ bed }: Scene, isTrue: () => unknown): Promise<number> {
  const startMs = bed.sim.now
  const getMs = () => bed.sim.now - startMs
  while (getMs() < HORIZON_MS && (await isTrue())) await bed.sleep(10 + getMs() / 8)
  return getMs()
}

/** Returns for how long a callback may run, from `begin` until its signal aborts. */
export async function runsFor(
  s: Scene,
  start: (callback: (signal: AbortSignal) => Promise<void>) => unknown,
  begin?: () => unknown,
): Promise<number> {
  const signal = await new Promise<AbortSignal>((started, fail) => {
    const callback = (one: AbortSignal) => {
      started(one)
      return waitForAbort(one)
    }
    Promise.resolve(start(callback)).catch(fail)
  })
  Promise.resolve(begin?.()).catch(() => {})
  return lasts(s, waitForAbort(signal))
}

/** Returns how many callbacks that never return have started after some seconds. */
export async function countRunning(s: Scene, start: (callback: () => Promise<never>) => unknown) {
  let started = 0
  await start(() => new Promise(() => started++))
  await s.bed.sleep(6_000)
  return started
}

/** Returns the times between the first calls of a callback that fails, up to the horizon. */
export async function listPauses(s: Scene, length: number, start: (fail: () => never) => unknown) {
  const times: number[] = []
  const enough = Promise.withResolvers<void>()
  await start(() => {
    if (times.push(s.bed.sim.now) > length) enough.resolve()
    throw new Error('The callback has failed')
  })
  await s.until(() => times.length > 0)
  await lasts(s, enough.promise)
  const ends = [...times.slice(1), Number.POSITIVE_INFINITY].slice(0, length)
  return ends.map((endMs, i) => endMs - times[i]!)
}

/** Returns how many calls in a row succeed with a result other than false or undefined. */
export async function countSuccesses(call: (i: number) => unknown, demand = DEMAND) {
  const attempt = async (i: number) => call(i)
  let i = 0
  while (i < demand && ((await attempt(i).catch(() => false)) ?? false) !== false) i++
  return i
}

/** Makes concurrent calls. */
export function repeat<T>(length: number, call: (i: number) => T): Promise<Awaited<T>[]> {
  return Promise.all(Array.from({ length }, (_, i) => call(i)))
}

/** Starts another process. */
export function startWorker({ bed }: Scene, options: ConnectOptions = {}): Worker {
  return bed.sim.worker(`more${bed.sim.workers.length}`, silentLog, bed.options.pipeline, options)
}

/** Starts another instance of the service. */
export function startApp(s: Scene, options: Partial<CoordinatorOptions>) {
  const worker = startWorker(s)
  const { client, name: instance } = worker
  return { worker, app: new Coordinator({ service: 'orders', instance, client, ...options }) }
}

/** Never settles. */
export const hang = () => new Promise<never>(() => {})
