/**
 * Finds out whether one process goes on listening at an address, without sending a request.
 *
 * The probe always holds a connection, which ends with the process. Every 2 s it opens the next one, and
 * then hangs up the older one. A running server closes its end. The connections overlap,
 * so no other process can take the address unnoticed.
 */

import type { Clock, Timer } from '../../../client/index.js'
import { getRunningClock } from '../../../client/internal.js'
import type { Instance } from '../instance.js'

/** See `Presence`. `silent`: no answer for now; `foreign`: the server speaks neither HTTP nor gRPC. */
export type ProbeResult = 'answering' | 'silent' | 'unreachable' | 'ended' | 'foreign'

/** Receives the events of a connection, never synchronously, and none after `destroy`. */
export interface LinkListener {
  /** The address is known, and connecting begins. */
  onDial(): void
  onConnect(ip: string | undefined): void
  /** `closed`: by the server; `reset`: refused or reset; the others as in {@link ProbeResult}. */
  onEnd(cause: 'closed' | 'reset' | 'unreachable' | 'foreign'): void
}

/** A TCP connection on which nothing is sent. */
export interface Link {
  /** Closes this end only. */
  hangUp(): void
  destroy(): void
}

/** Opens a connection. */
export type Dial = (instance: Instance, events: LinkListener) => Link

/** Time between an answer and the next connection. Servers keep an idle connection for longer. */
const INTERVAL_MS = 2_000
/** Time after which an instance that has not answered is silent. */
const ANSWER_MS = 1_000
/** Time limit for the first connection. It allows for one lost packet. */
const CONNECT_MS = 2_500

/** Probes an address until it is stopped, or has a result other than `answering` and `silent`. */
export class Probe {
  readonly #dial: Dial
  /** Has the IP address after the first connection, so that later ones need no lookup. */
  #instance: Instance
  readonly #clock: Clock
  readonly #report: (result: ProbeResult) => void
  /** The older connection comes first. */
  #links: Link[] = []
  #hasConnected = false
  #hasHungUp = false
  #timer: Timer | undefined

  constructor(dial: Dial, instance: Instance, clock: Clock, report: (result: ProbeResult) => void) {
    this.#dial = dial
    this.#instance = instance
    this.#clock = getRunningClock(clock)
    this.#report = report
    this.#open()
  }

  stop(): void {
    this.#timer?.cancel()
    for (const link of this.#links.splice(0)) link.destroy()
  }

  #open(): void {
    const link: Link = this.#dial(this.#instance, {
      onDial: () => {
        if (this.#hasConnected) this.#after(ANSWER_MS, () => this.#report('silent'))
        else this.#after(CONNECT_MS, () => this.#end('unreachable'))
      },
      onConnect: (address = this.#instance.address) => {
        this.#instance = { ...this.#instance, address }
        this.#hasHungUp = this.#hasConnected
        this.#hasConnected = true
        if (this.#hasHungUp) this.#links[0]!.hangUp()
        else this.#open()
      },
      onEnd: (cause) => {
        if (cause === 'closed' && this.#hasHungUp && link === this.#links[0]) this.#onAnswer()
        else this.#end(cause === 'closed' || cause === 'reset' ? 'ended' : cause)
      },
    })
    this.#links.push(link)
  }

  #onAnswer(): void {
    this.#hasHungUp = false
    this.#links.shift()!.destroy()
    this.#after(INTERVAL_MS, () => this.#open())
    this.#report('answering')
  }

  #end(result: ProbeResult): void {
    this.stop()
    this.#report(result)
  }

  #after(ms: number, run: () => void): void {
    this.#timer?.cancel()
    this.#timer = this.#clock.after(ms, run)
    this.#timer.release?.()
  }
}
