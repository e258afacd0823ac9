/** A listener that belongs to one process, with its services and accepted connections. */

import type { Route, ServiceTable } from '../../client/host/calls/service.js'
import type { SimClock } from './sim-clock.js'

/** Accepts connections at one address. */
export class SimListener {
  readonly connections = new Set<{ serverLeft(): void }>()
  /** Number of unary calls in progress. */
  callsOpen = 0
  readonly #routes: ReadonlyMap<string, Route>
  #isClosing = false
  #idle: (() => void) | undefined

  constructor(
    readonly machine: string,
    readonly clock: SimClock,
    services: ServiceTable,
  ) {
    this.#routes = new Map(services.map((route) => [route.method.path, route]))
  }

  /** Whether new calls are rejected. */
  get isClosing(): boolean {
    return this.#isClosing
  }

  route(path: string): Route | undefined {
    return this.#routes.get(path)
  }

  /** Called after each unary call. */
  callEnded(): void {
    this.callsOpen--
    if (this.callsOpen === 0) this.#idle?.()
  }

  /**
   * Rejects new calls, and closes the connections once no call is in progress or after `graceMs`.
   */
  async close(graceMs: number): Promise<void> {
    this.#isClosing = true
    if (graceMs > 0 && this.callsOpen > 0)
      await new Promise<void>((resolve) => {
        const grace = this.clock.after(graceMs, resolve)
        this.#idle = () => {
          grace.cancel()
          resolve()
        }
      })
    for (const connection of [...this.connections]) connection.serverLeft()
  }
}
