/** Elections with campaigns, proclamations, resignations, crashed leaders and observers. */

import { ConclaveError } from '../../../client/index.js'
import {
  Election,
  ElectionObserver,
  type Leadership,
  LostError,
  type Session,
} from '../../../recipes/index.js'
import type { ObservedLeader } from '../../checkers/lock-record.js'
import type { SeededRandom } from '../random.js'
import { deleteQueueKey } from './delete-queue-key.js'
import { writeFenced } from './fenced-register.js'
import { HoldRecorder } from './hold-recorder.js'
import { SessionProvider } from './session-provider.js'
import type { Worker, Workload, WorkloadRow } from './worker.js'

const WAIT_MS_MAX = 20_000
const LEADERSHIP_MS_MAX = 2_000
const PROCLAMATIONS_MAX = 3
const OBSERVE_MS_MAX = 20_000
/** Maximum number of leaders that an observer records. */
const OBSERVED_LEADERS_MAX = 200

class Elections implements Workload {
  readonly #worker: Worker
  readonly #random: SeededRandom
  readonly #sessions: SessionProvider
  #isCampaigning = false
  #isObserving = false

  constructor(worker: Worker, random: SeededRandom) {
    this.#worker = worker
    this.#random = random
    this.#sessions = new SessionProvider(worker, random)
  }

  async step(): Promise<void> {
    const name = `elect/${this.#random.between(1, this.#worker.plan.locks)}`
    if (this.#random.chance(0.03)) await deleteQueueKey(this.#worker, this.#random, name)
    else if (this.#random.chance(0.3)) this.#startObserving(name)
    else this.#startCampaign(name)
  }

  #startCampaign(name: string): void {
    if (this.#isCampaigning) return
    this.#isCampaigning = true
    const over = () => {
      this.#isCampaigning = false
    }
    this.#worker.trackUntilStop(this.#campaign(name).finally(over))
  }

  async #campaign(name: string): Promise<void> {
    const session = await this.#sessions.get()
    if (session === undefined) return
    try {
      await this.#lead(session, name)
    } catch (error) {
      if (!(error instanceof ConclaveError || error instanceof LostError)) throw error
    }
  }

  async #lead(session: Session, name: string): Promise<void> {
    const { recorder, stopping: signal } = this.#worker
    const election = new Election(session, name)
    const asked = recorder.nextMoment()
    const options = { signal, waitMs: this.#random.between(100, WAIT_MS_MAX) }
    const leadership = await election.campaign(this.#worker.createUniqueName(), options)
    const request = { recipe: 'election' as const, name, leaseId: session.id, asked }
    const holding = new HoldRecorder(this.#worker, request, leadership)
    await this.#actAsLeader(name, leadership)
    if (this.#random.chance(0.1)) session.orphan()
    else if (!leadership.signal.aborted) await holding.release(() => leadership.resign())
  }

  async #actAsLeader(name: string, leadership: Leadership): Promise<void> {
    const proclamations = this.#random.between(0, PROCLAMATIONS_MAX)
    for (let i = 0; i < proclamations && !leadership.signal.aborted; i++) {
      await this.#worker.sleep(this.#random.between(0, LEADERSHIP_MS_MAX / PROCLAMATIONS_MAX))
      if (this.#random.chance(0.3))
        await writeFenced(this.#worker, `guarded/${name}`, leadership.fencingToken)
      await this.#proclaim(name, leadership)
    }
  }

  async #proclaim(name: string, leadership: Leadership): Promise<void> {
    const { process, recorder, material } = this.#worker
    const { fencingToken } = leadership
    const value = this.#worker.createUniqueName()
    const began = recorder.nextMoment()
    const outcome = await leadership.proclaim(value).then(
      () => 'done' as const,
      (error) => {
        if (error instanceof LostError) return 'lost' as const
        if (error instanceof ConclaveError) return 'unknown' as const
        throw error
      },
    )
    const ended = recorder.nextMoment()
    const record = { process, name, fencingToken, value, began, ended, outcome }
    material.locks.proclamations.push(record)
  }

  #startObserving(name: string): void {
    if (this.#isObserving) return
    this.#isObserving = true
    const over = () => {
      this.#isObserving = false
    }
    this.#worker.trackUntilStop(this.#recordLeaders(name).finally(over))
  }

  async #recordLeaders(name: string): Promise<void> {
    const { client, process, recorder, material, stopping } = this.#worker
    const sightings: ObservedLeader[] = []
    material.locks.observations.push({ process, name, began: recorder.nextMoment(), sightings })
    const enough = new AbortController()
    const stop = () => enough.abort()
    stopping.addEventListener('abort', stop, { once: true })
    const timer = client.clock.after(this.#random.between(1_000, OBSERVE_MS_MAX), stop)
    try {
      const observer = new ElectionObserver(client, name)
      for await (const candidate of observer.observe({ signal: enough.signal })) {
        const leader = candidate && {
          key: candidate.key,
          fencingToken: candidate.fencingToken,
          value: candidate.text(),
        }
        sightings.push({ moment: recorder.nextMoment(), leader: leader ?? undefined })
        if (sightings.length >= OBSERVED_LEADERS_MAX) return
      }
    } catch (error) {
      if (!(error instanceof ConclaveError)) throw error
    } finally {
      timer.cancel()
      stopping.removeEventListener('abort', stop)
    }
  }
}

/** Elections. */
export const election: WorkloadRow = {
  usualWeight: 3,
  make: (worker, random) => new Elections(worker, random),
}
