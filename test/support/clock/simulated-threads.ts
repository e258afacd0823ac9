/** The event loop and the renewal thread of a simulated client process. */

import type { Clock, Timer } from '../../../client/host/clock.js'
import { EventLoop } from '../../../client/host/event-loop.js'
import { LeaseRenewer } from '../../../client/host/renewal/lease-renewer.js'
import type { OpenRenewer, RenewalConnection } from '../../../client/host/renewal/renewal-thread.js'
import { encodeDeletion } from '../../../client/host/renewal/thread-codec.js'
import type { Channel, Transport } from '../../../client/host/transport.js'
import { Auth, KV, Lease } from '../../../client/wire/methods.js'

interface Pausable {
  pause(): void
  resume(): void
}

/** A pause stops both threads, and a block only the event loop. The two may overlap. */
export class SimulatedThreads {
  readonly loop = new EventLoop()
  readonly #main: Pausable & Pick<Clock, 'now'>
  readonly #thread: Pausable & Clock
  readonly #transport: Transport
  readonly #state = { isPaused: false, isBlocked: false }
  /** The thread's timers wait for the first block, so that other runs do not pay for them. */
  #heldTimers: Set<() => void> | undefined = new Set()

  /** @param transport delivers its responses on `thread`. */
  constructor(main: Pausable & Pick<Clock, 'now'>, thread: Pausable & Clock, transport: Transport) {
    this.#main = main
    this.#thread = thread
    this.#transport = transport
  }

  get isBlocked(): boolean {
    return this.#state.isBlocked
  }

  readonly openRenewer: OpenRenewer = () =>
    new LeaseRenewer({
      clock: { now: () => this.#main.now(), after: (ms, run) => this.#after(ms, run) },
      loop: this.loop,
      connect: (address) => toRenewalConnection(this.#transport.connect(address)),
    })

  set(change: { isPaused: boolean } | { isBlocked: boolean }): void {
    const { isPaused, isBlocked } = Object.assign(this.#state, change)
    if (isPaused || isBlocked) {
      this.loop.blockedFromMs = Math.min(this.loop.blockedFromMs, this.#main.now())
      this.#main.pause()
    } else {
      this.loop.recordTurn(this.#main.now())
      this.#main.resume()
    }
    if (this.#state.isPaused) this.#thread.pause()
    else this.#thread.resume()
    if (!isBlocked) return
    for (const start of this.#heldTimers ?? []) start()
    this.#heldTimers = undefined
  }

  #after(ms: number, run: () => void): Timer {
    const held = this.#heldTimers
    if (held === undefined) return this.#thread.after(ms, run)
    let timer: Timer = { cancel: () => held.delete(start) }
    const start = () => {
      timer = this.#thread.after(ms, run)
    }
    held.add(start)
    return { cancel: () => timer.cancel() }
  }
}

function toRenewalConnection(channel: Channel): RenewalConnection {
  return {
    renew: (ids, metadata, onResponse) =>
      new Promise((resolve, reject) => {
        const stream = channel.stream(Lease.leaseKeepAlive, { metadata })
        let left = ids.length
        stream.receive({
          message: ({ header, ID, TTL }) => {
            onResponse({
              clusterId: header?.clusterId ?? 0n,
              revision: header?.revision ?? 0,
              id: ID,
              ttlSeconds: TTL,
            })
            if (--left === 0) resolve()
          },
          close: reject,
        })
        for (const ID of ids) stream.send({ ID })
      }),
    deleteKey: async (key, revision, metadata) => {
      const request = KV.txn.request.decode(encodeDeletion(key, revision))
      return (await channel.call(KV.txn, request, { metadata })).succeeded
    },
    authenticate: async (name, password) =>
      (await channel.call(Auth.authenticate, { name, password })).token,
    close: () => channel.close(),
  }
}
