/**
 * Lock holders with `releaseOn` that are killed, paused, and whose lifelines get forged hang-ups.
 * The forgeries stay within the guarantees, so no lock may be released under a running holder.
 */

import { ConclaveError } from '../../../client/index.js'
import { sleep } from '../../../client/internal.js'
import { Mutex, type Session, SessionSource } from '../../../recipes/index.js'
import type { ClientProcess, Simulation } from '../../simulator/simulation.js'
import { exponentialMs } from '../../support/fork-random.js'
import type { SeededRandom } from '../../support/random.js'
import { HoldRecorder } from '../../support/workloads/hold-recorder.js'
import type { Workloads } from '../../support/workloads/workloads.js'

/** Holders that compete for one mutex, and how often something happens to each. */
export interface HangUpPlan {
  readonly holders: number
  /** Probability that a process connects through a proxy. */
  readonly proxiedShare: number
  /** Mean time between two events for one holder, in milliseconds. */
  readonly everyMs: number
}

/** Draws the settings. */
export function drawHangUps(random: SeededRandom): HangUpPlan {
  return {
    holders: random.between(2, 3),
    proxiedShare: random.pick([0, 0.5, 0.5, 1]),
    everyMs: random.pick([700, 2_000, 5_000]),
  }
}

/** Dependencies of {@link runHangUps}. */
export interface HangUpEnvironment {
  readonly simulation: Simulation
  readonly workloads: Workloads
  readonly ttlSeconds: number
  readonly endpoints: readonly string[]
  /** Creates a process with the latencies and clocks of the plan. */
  createProcess(name: string): ClientProcess
  /** Ends all holders. */
  readonly signal: AbortSignal
}

const LOCK = 'hang-ups/lock'
const HOLD_MS_MAX = 3_000
const PAUSE_MS_MAX = 3_000
const RETRY_MS = 200
const EVENTS = { kill: 2, pause: 1, reset: 2, closeOne: 2, closeAll: 1, closeUnnoticed: 1 }

/** Runs the holders until the signal is aborted. Each one that is killed has a successor. */
export async function runHangUps(plan: HangUpPlan, environment: HangUpEnvironment): Promise<void> {
  const run = async (name: string) => {
    const random = environment.simulation.fork(`hang-ups ${name}`)
    for (let i = 1; !environment.signal.aborted; i++)
      await new Holder(`${name}.${i}`, plan, environment, random).run()
  }
  await Promise.all(Array.from({ length: plan.holders }, (_, i) => run(`h${i + 1}`)))
}

/** One process. */
class Holder {
  readonly #plan: HangUpPlan
  readonly #environment: HangUpEnvironment
  readonly #random: SeededRandom
  readonly #process: ClientProcess
  readonly #isProxied: boolean
  readonly #sessions: SessionSource
  #hold: HoldRecorder | undefined
  /** After a FIN that the holder has not noticed, another one would break the guarantee. */
  #isMisled = false

  constructor(
    name: string,
    plan: HangUpPlan,
    environment: HangUpEnvironment,
    random: SeededRandom,
  ) {
    this.#plan = plan
    this.#environment = environment
    this.#random = random
    this.#process = environment.createProcess(name)
    this.#isProxied = random.chance(plan.proxiedShare)
    if (this.#isProxied) environment.simulation.network.proxied.add(name)
    this.#sessions = new SessionSource(this.#process.connect(environment.endpoints), {
      ttlSeconds: environment.ttlSeconds,
      releaseOn: random.chance(0.7) === this.#isProxied ? 'disconnect' : 'exit',
    })
  }

  /** Resolves when the process has been killed. */
  async run(): Promise<void> {
    const { simulation, signal } = this.#environment
    this.#contend().catch((error) => simulation.reportCrash(error))
    for (;;) {
      await sleep(simulation.clock, exponentialMs(this.#random, this.#plan.everyMs), signal)
      const event = this.#random.weighted(EVENTS)
      if (event === 'kill' || signal.aborted) break
      if (event === 'pause') await this.#pause()
      else this.#forge(event)
    }
    this.#hold?.recordKill()
    this.#process.kill()
  }

  async #pause(): Promise<void> {
    const { simulation, signal } = this.#environment
    this.#process.pause()
    await sleep(simulation.clock, this.#random.between(0, PAUSE_MS_MAX), signal)
    this.#process.resume()
  }

  #forge(event: 'reset' | 'closeOne' | 'closeAll' | 'closeUnnoticed'): void {
    const lifelines = [...this.#environment.simulation.network.connections].filter(
      ({ client, isLifeline }) => isLifeline && client.name === this.#process.name,
    )
    if (lifelines.length === 0) return
    // Anybody can send a RST, but only a proxy can send a FIN.
    if (event === 'reset') for (const lifeline of lifelines) lifeline.breakOff()
    // The guarantee excludes a holder that cannot notice the FIN, as when another fault pauses it.
    else if (!this.#isProxied || this.#isMisled || this.#process.isPaused) return
    else if (event === 'closeAll') for (const lifeline of lifelines) lifeline.forgeFin(true)
    else if (event === 'closeOne') this.#random.pick(lifelines).forgeFin(true)
    else if (lifelines.length === 2 && this.#sessions.current?.releaseOn === 'disconnect') {
      this.#isMisled = true
      this.#random.pick(lifelines).forgeFin(false)
    }
  }

  async #contend(): Promise<void> {
    for (;;) {
      try {
        await this.#holdOnce(await this.#sessions.get())
      } catch (error) {
        if (!(error instanceof ConclaveError)) throw error
      }
      await this.#process.sleep(RETRY_MS)
    }
  }

  async #holdOnce(session: Session): Promise<void> {
    const { simulation, workloads } = this.#environment
    const { recorder, material } = workloads
    const { name: process, clock, random } = this.#process
    const asked = recorder.nextMoment()
    const lock = await new Mutex(session, LOCK).acquire()
    const log = (event: string) => simulation.log.add(process, event)
    const request = { recipe: 'mutex', name: LOCK, leaseId: session.id, asked } as const
    this.#hold = new HoldRecorder({ process, recorder, material, log }, request, lock)
    await sleep(clock, random.between(0, HOLD_MS_MAX), lock.signal)
    if (!lock.signal.aborted) await this.#hold.release(() => lock.release())
  }
}
