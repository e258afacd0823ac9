/** One direction of a proxied connection. It can add latency, limit the bandwidth, or stall. */

import type { Socket } from 'node:net'

/** Queued bytes at which the source is paused. */
const WAITING_BYTES_MAX = 256 * 1024

/** Speed of a pipe. */
export interface Pace {
  readonly isHeld: boolean
  readonly latencyMs: number
  readonly bytesPerSecond: number
}

interface QueuedChunk {
  readonly arrivedMs: number
  /** Undefined marks the end of the stream. */
  readonly bytes: Buffer | undefined
}

/** Copies bytes from one socket to another. */
export class Pipe {
  readonly #from: Socket
  readonly #to: Socket
  readonly #waiting: QueuedChunk[] = []
  #waitingBytes = 0
  #pace: Pace = { isHeld: false, latencyMs: 0, bytesPerSecond: Number.POSITIVE_INFINITY }
  /** When the next chunk may be written at the current bandwidth. */
  #freeMs = 0
  #timer: NodeJS.Timeout | undefined
  #hasEnded = false

  constructor(from: Socket, to: Socket) {
    this.#from = from
    this.#to = to
  }

  /** Starts reading. */
  start(): void {
    this.#from.on('data', (bytes: Buffer) => {
      this.#waitingBytes += bytes.length
      if (this.#waitingBytes >= WAITING_BYTES_MAX) this.#from.pause()
      this.#enqueue(bytes)
    })
    this.#from.once('end', () => this.#enqueue(undefined))
    this.#from.resume()
  }

  /** Sets the speed, which also applies to queued chunks. */
  setPace(pace: Pace): void {
    this.#pace = pace
    this.#pump()
  }

  /** Drops queued chunks and stops. */
  end(): void {
    this.#hasEnded = true
    clearTimeout(this.#timer)
    this.#waiting.length = 0
  }

  #enqueue(bytes: Buffer | undefined): void {
    if (this.#hasEnded) return
    this.#waiting.push({ arrivedMs: performance.now(), bytes })
    this.#pump()
  }

  #pump(): void {
    clearTimeout(this.#timer)
    const { isHeld, latencyMs, bytesPerSecond } = this.#pace
    while (!this.#hasEnded && !isHeld) {
      const [first] = this.#waiting
      if (first === undefined) return
      const nowMs = performance.now()
      const dueMs = Math.max(first.arrivedMs + latencyMs, this.#freeMs)
      if (dueMs > nowMs) {
        this.#timer = setTimeout(() => this.#pump(), Math.ceil(dueMs - nowMs))
        return
      }
      this.#waiting.shift()
      this.#freeMs = nowMs + (1000 * (first.bytes?.length ?? 0)) / bytesPerSecond
      this.#pass(first.bytes)
    }
  }

  #pass(bytes: Buffer | undefined): void {
    if (bytes === undefined) {
      this.#to.end()
      return
    }
    this.#to.write(bytes, () => {
      this.#waitingBytes -= bytes.length
      if (this.#waitingBytes < WAITING_BYTES_MAX) this.#from.resume()
    })
  }
}
