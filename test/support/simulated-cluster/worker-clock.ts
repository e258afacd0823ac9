/** The clock of a client process in recipe tests, whose event loop can be blocked. */

import type { Clock } from '../../../client/host/clock.js'
import type { Transport } from '../../../client/host/transport.js'
import { MemberClock } from '../../../testing/member-clock.js'
import type { MemberNetwork } from '../../../testing/member-network.js'
import { SimulatedThreads } from '../clock/simulated-threads.js'

/** A {@link MemberClock} with a renewal thread. */
export class WorkerClock extends MemberClock {
  /** Holds back responses during a block, but not during a pause. */
  readonly transport: Transport
  readonly #thread: MemberClock
  readonly #threads: SimulatedThreads
  readonly #heldResponses: (() => void)[] = []

  constructor(clock: Clock, network: MemberNetwork, name: string) {
    super(clock)
    const main = { now: () => this.now(), pause: () => super.pause(), resume: () => super.resume() }
    this.#thread = new MemberClock(clock)
    const threads = new SimulatedThreads(main, this.#thread, network.createView(name, this.#thread))
    this.#threads = threads
    this.loop = threads.loop
    const view = network.createView(name, {
      get isPaused() {
        return threads.isBlocked
      },
      // As in Node, the timers that are due run before the responses are read.
      run: (work) => (threads.isBlocked ? this.#heldResponses.push(work) : work()),
    })
    this.transport = { ...view, openRenewer: threads.openRenewer }
  }

  /** Blocks the event loop: timers and responses wait, but the renewal thread goes on. */
  block(): void {
    this.#threads.set({ isBlocked: true })
  }

  unblock(): void {
    this.#threads.set({ isBlocked: false })
    for (const work of this.#heldResponses.splice(0)) this.run(work)
  }

  override pause(): void {
    this.#threads.set({ isPaused: true })
  }

  override resume(): void {
    this.#threads.set({ isPaused: false })
  }

  override end(): void {
    super.end()
    this.#thread.end()
  }
}
