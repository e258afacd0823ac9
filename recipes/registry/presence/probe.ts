/**
 * Finds out whether one process goes on listening at an address, without knowing its protocol.
 *
 * The probe always holds a connection, which ends with the process. Every 2 s it opens the next one, and
 * then hangs up the older one. A running server of any protocol closes its end. The connections overlap,
 * so no other process can take the address unnoticed.
 */

import type { Clock, Timer } from '../../../client/index.js'
import { getRunningClock } from '../../../client/internal.js'
import type { Instance } from '../instance.js'
import type { Presence } from '../instance-rule.js'

/** Receives the events of a connection, never synchronously, and none after `destroy`. */
export interface LinkListener {
  /** The address is known, and connecting begins. */
  onDial(): void
  onConnect(ip: string | undefined): void
  /** `closed`: by the server; `reset`: refused or reset; `unreachable`: by the network. */
  onEnd(cause: 'closed' | 'reset' | 'unreachable'): void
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

/** Reports the presence at an address until it is `unreachable` or `ended`, or the probe is stopped. */
export class Probe {
  readonly #dial: Dial
  /** Has the IP address after the first connection, so that later ones need no lookup. */
  #instance: Instance
  readonly #clock: Clock
  readonly #report: (presence: Presence) => void
  /** The older connection comes first. */
  #links: Link[] = []
  #hasConnected = false
  #hasHungUp = false
  #timer: Timer | undefined

  constructor(dial: Dial, instance: Instance, clock: Clock, report: (presence: Presence) => void) {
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
        else this.#end(cause === 'unreachable' ? cause : 'ended')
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

  #end(presence: Presence): void {
    this.stop()
    this.#report(presence)
  }

  #after(ms: number, run: () => void): void {
    this.#timer?.cancel()
    this.#timer = this.#clock.after(ms, run)
    this.#timer.release?.()
  }
}
