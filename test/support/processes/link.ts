/** The proxied connections from one process to another, and the faults that affect them. */

import { connect, type Socket } from 'node:net'
import { Pipe } from './pipe.js'

/** Faults that affect the bytes in one direction. */
export interface DirectionEffect {
  /** Hold bytes back, as if every packet were lost. The connection stays open on both ends. */
  readonly hold?: boolean
  readonly latencyMs?: number
  readonly bytesPerSecond?: number
}

/** Faults on a link. Several effects on the same link add up. */
export interface Effect {
  /** Reset open and new connections. */
  readonly refuse?: boolean
  /** Accept new connections but never respond, and hold back all bytes on open connections. */
  readonly silent?: boolean
  /** Bytes to the process that accepted the connection. */
  readonly there?: DirectionEffect
  /** Bytes to the process that opened the connection. */
  readonly back?: DirectionEffect
}

interface Connection {
  readonly near: Socket
  readonly far: Socket | undefined
  readonly pipes: readonly Pipe[]
}

/** Connections from `from` to `to`. */
export class Link {
  readonly from: string
  readonly to: string
  readonly #effects = new Set<Effect>()
  readonly #open = new Set<Connection>()

  constructor(from: string, to: string) {
    this.from = from
    this.to = to
  }

  /** Number of open connections. */
  get connections(): number {
    return this.#open.size
  }

  /** Adds an effect. @returns a function that removes it. */
  addEffect(effect: Effect): () => void {
    this.#effects.add(effect)
    if (effect.refuse) this.reset()
    this.#applyEffects()
    return () => {
      if (!this.#effects.delete(effect)) return
      // Nothing will ever respond on connections that were accepted silently.
      if (effect.silent)
        for (const one of this.#open) if (one.far === undefined) closeConnection(one)
      this.#applyEffects()
    }
  }

  /** Resets all open connections. */
  reset(): void {
    for (const one of this.#open) closeConnection(one)
  }

  /** Forwards an accepted connection, which must be paused, to `port`. */
  accept(near: Socket, port: number): void {
    near.on('error', () => {})
    if (this.#hasEffect(({ refuse }) => refuse)) {
      near.resetAndDestroy()
      return
    }
    if (this.#hasEffect(({ silent }) => silent)) {
      this.#trackConnection({ near, far: undefined, pipes: [] })
      return
    }
    const far = connect({ port, host: '127.0.0.1', allowHalfOpen: true })
    far.on('error', () => {})
    const pipes = [new Pipe(near, far), new Pipe(far, near)]
    this.#trackConnection({ near, far, pipes })
    this.#applyEffects()
    for (const pipe of pipes) pipe.start()
  }

  #trackConnection(connection: Connection): void {
    this.#open.add(connection)
    const onClose = () => {
      if (this.#open.delete(connection)) closeConnection(connection)
    }
    connection.near.once('close', onClose)
    connection.far?.once('close', onClose)
  }

  #hasEffect(matches: (effect: Effect) => boolean | undefined): boolean {
    return [...this.#effects].some(matches)
  }

  #applyEffects(): void {
    const silent = this.#hasEffect((effect) => effect.silent)
    const [there, back] = (['there', 'back'] as const).map((direction) => {
      const effects = [...this.#effects].map((effect) => effect[direction] ?? {})
      const speeds = effects.map(({ bytesPerSecond }) => bytesPerSecond ?? Number.POSITIVE_INFINITY)
      return {
        isHeld: silent || effects.some(({ hold }) => hold),
        latencyMs: effects.reduce((sum, { latencyMs }) => sum + (latencyMs ?? 0), 0),
        bytesPerSecond: Math.min(Number.POSITIVE_INFINITY, ...speeds),
      }
    })
    for (const { pipes } of this.#open) {
      pipes[0]?.setPace(there!)
      pipes[1]?.setPace(back!)
    }
  }
}

function closeConnection({ near, far, pipes }: Connection): void {
  for (const pipe of pipes) pipe.end()
  resetSocket(near)
  if (far !== undefined) resetSocket(far)
}

/** Resets a connection. While Node sends a FIN, a reset fails and leaves the socket open. */
export function resetSocket(socket: Socket): void {
  if (socket.writableEnded && !socket.writableFinished) socket.destroy()
  else if (!socket.destroyed) socket.resetAndDestroy()
}
