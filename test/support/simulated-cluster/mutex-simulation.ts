/** Fixture for mutex tests: simulated processes, each with a session and a mutex. */

import { type Lock, Mutex, type MutexOptions } from '../../../recipes/index.js'
import { type SessionHolder, SessionSimulation } from './session-simulation.js'

/** A process with a session and a mutex. */
export interface Contestant extends SessionHolder {
  readonly mutex: Mutex
}

/** A simulated cluster whose processes compete for the mutex `m`. */
export class MutexSimulation extends SessionSimulation {
  /** Creates a process that uses the mutex. */
  async createContestant(owner: string, options: MutexOptions = {}): Promise<Contestant> {
    const holder = await this.createHolder(owner)
    return { ...holder, mutex: new Mutex(holder.session, 'm', options) }
  }

  /** Creates processes whose sessions have the owners `w0`, `w1`, …. */
  async createContestants(count: number): Promise<Contestant[]> {
    const all = []
    for (let i = 0; i < count; i++) all.push(await this.createContestant(`w${i}`))
    return all
  }

  acquire(mutex: Mutex, options = {}): Promise<Lock> {
    return this.settle(mutex.acquire(options))
  }

  release(lock: Lock): Promise<void> {
    return this.settle(lock.release())
  }
}
