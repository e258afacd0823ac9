/**
 * Schedules the faults of a run. Each kind occurs repeatedly, independently of the others:
 *
 *     wait about everyMs -> start an episode (episodes of one kind may overlap)
 *                        -> undo it after about forMs, or when the fault phase ends
 *
 * An episode is an async function that injects a fault, awaits {@link EpisodeContext.waitDuration},
 * and undoes the fault. When the fault phase ends, all waits resolve at once, so that all episodes
 * undo their faults.
 */

import type { Simulation } from '../../simulator/simulation.js'
import { exponentialMs } from '../../support/fork-random.js'
import type { SeededRandom } from '../../support/random.js'
import type { BeyondPromise, FaultKind, FaultSettings } from '../plans/fault-kinds.js'

/** Maximum duration of an episode in milliseconds. */
const EPISODE_MS_MAX = 60_000

/** Settings and functions for an episode. */
export interface EpisodeContext {
  readonly kind:
    | FaultKind
    | BeyondPromise
    | 'invalidCertificate'
    | 'queueService'
    | 'stallService'
    | 'discovery'
    | 'shards'
    | 'outage'
  readonly settings: FaultSettings
  /** Random source for this kind of fault. */
  readonly random: SeededRandom
  /** Counts and logs an injected fault. */
  recordFault(subject: string, description: string): void
  /** Logs a fault that may have no effect, without counting it. */
  log(subject: string, description: string): void
  /** Counts and logs how often a fault logged with {@link log} took effect. */
  recordHits(subject: string, times: number): void
  /** Resolves after about `forMs`, or when the fault phase ends. */
  waitDuration(): Promise<void>
  /** Draws a duration in milliseconds with this mean, at most until the end of the fault phase. */
  drawMs(mean: number): number
  /** Resolves after `ms`, or when the fault phase ends. */
  wait(ms: number): Promise<void>
  /** Remaining time of the fault phase in milliseconds. */
  readonly remainingMs: number
  /** Whether the fault phase is in progress. If not, no new faults may be injected. */
  readonly isActive: boolean
}

/** Injects and undoes one fault. If it rejects, the simulator has a bug, and the run fails. */
export type Episode = (context: EpisodeContext) => Promise<void> | void

/** Runs episodes until the end of the fault phase. */
export class Episodes {
  /** Number of faults that took effect, by kind. */
  readonly counts: Record<string, number> = {}
  readonly #simulation: Simulation
  /** True time at which the fault phase ends. */
  readonly #endMs: number
  readonly #onCrash: (error: unknown) => void
  readonly #running = new Set<Promise<void>>()
  readonly #waiting = new Set<() => void>()
  #ended = false

  /**
   * @param endMs true time at which {@link end} will be called.
   * @param onCrash called when an episode rejects.
   */
  constructor(simulation: Simulation, endMs: number, onCrash: (error: unknown) => void) {
    this.#simulation = simulation
    this.#endMs = endMs
    this.#onCrash = onCrash
  }

  /** Starts a kind of fault. There is also a wait before the first episode. */
  begin(kind: EpisodeContext['kind'], settings: FaultSettings, episode: Episode): void {
    const random = this.#simulation.fork(`fault ${kind}`)
    const wait = (ms: number) => this.#wait(ms)
    const count = (times: number) => {
      this.counts[kind] = (this.counts[kind] ?? 0) + times
    }
    const log = (subject: string, description: string) =>
      this.#simulation.log.add(subject, `${kind}: ${description}`)
    const recordFault = (subject: string, description: string) => {
      count(1)
      log(subject, description)
    }
    const recordHits = (subject: string, times: number) => {
      if (times === 0) return
      count(times)
      log(subject, `${times} faults`)
    }
    const isActive = () => !this.#ended
    const leftMs = () => Math.max(0, this.#endMs - this.#simulation.clock.now())
    const context: EpisodeContext = {
      kind,
      settings,
      random,
      recordFault,
      log,
      recordHits,
      wait,
      drawMs: (mean) => Math.min(exponentialMs(random, mean), EPISODE_MS_MAX, leftMs()),
      waitDuration: () => wait(exponentialMs(random, settings.forMs)),
      get remainingMs() {
        return leftMs()
      },
      get isActive() {
        return isActive()
      },
    }
    this.#loop(context, episode)
  }

  /** Ends the fault phase. Resolves when all episodes have undone their faults. */
  async end(): Promise<void> {
    this.#ended = true
    for (const wake of [...this.#waiting]) wake()
    while (this.#running.size > 0) await Promise.all(this.#running)
  }

  #loop(context: EpisodeContext, episode: Episode): void {
    const scheduleNext = () => {
      const waitMs = exponentialMs(context.random, context.settings.everyMs)
      this.#simulation.clock.after(waitMs, () => {
        if (this.#ended) return
        this.#start(context, episode)
        scheduleNext()
      })
    }
    scheduleNext()
  }

  #start(context: EpisodeContext, episode: Episode): void {
    const run = async () => episode(context)
    const running = run()
      .catch(this.#onCrash)
      .then(() => {
        this.#running.delete(running)
      })
    this.#running.add(running)
  }

  #wait(ms: number): Promise<void> {
    if (this.#ended || ms <= 0) return Promise.resolve()
    return new Promise((resolve) => {
      const timer = this.#simulation.clock.after(Math.min(ms, EPISODE_MS_MAX), () => wake())
      const wake = () => {
        timer.cancel()
        this.#waiting.delete(wake)
        resolve()
      }
      this.#waiting.add(wake)
    })
  }
}

/** Returns random items in random order: at least one, unless the list is empty. */
export function pickSome<T>(random: SeededRandom, list: readonly T[]): T[] {
  return shuffle(random, list).slice(0, random.between(1, Math.max(1, list.length)))
}

/** Returns the list in random order (Fisher-Yates). */
export function shuffle<T>(random: SeededRandom, list: readonly T[]): T[] {
  const out = [...list]
  for (let i = out.length - 1; i > 0; i--) {
    const j = random.between(0, i)
    const kept = out[i]!
    out[i] = out[j]!
    out[j] = kept
  }
  return out
}
