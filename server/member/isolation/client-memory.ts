/**
 * Limits the heap that clients make a member hold to what its data leaves.
 *
 * Near the limit, the client that holds the most gets nothing new. At the limit, which other clients
 * or new data may reach, that client loses its newest holdings. These are local decisions, and none
 * is made while a log entry is applied.
 */

import type { Clock } from '../../../client/host/clock.js'
import type { Log } from '../../../client/host/log.js'
import { CLIENT_REFUSED } from '../../../client/wire/user-limits.js'
import { RepeatedWarning } from '../../host/log/repeated-warning.js'
import { type Heap, measureHeapData } from '../../host/process/heap.js'
import { Holder } from './holders.js'

const MiB = 2 ** 20

/** Share of the heap that may be in use. Beyond it, V8 aborts a process that it collects often. */
const USABLE_SHARE = 0.8

/** Heap that an idle member uses. */
const IDLE_BYTES = 12 * MiB

/** Share of the usable heap that clients get even if data fills it, so that they can delete keys. */
const CLIENTS_SHARE_MIN = 0.1

/** Share of the limit that is kept for the clients that do not hold the most. */
const RESERVED_SHARE = 0.05

/** Share of the limit from which watches leave their events in the history instead of a queue. */
const SHORT_SHARE = 0.75

/** Upper bound on the evictions in one turn of the event loop. */
const EVICTIONS_PER_TURN = 100

/** The members in a process share its heap, so a leak at one of them counts at all. */
const clientsByHeap = new WeakMap<Heap, Holder>()

/** A client, as errors and metrics name it. */
export interface ClientName {
  /** Empty without authentication. The client is then the host in `peer`. */
  readonly user: string
  /** Address of the connection; empty for tokens, which have none. */
  readonly peer: string
}

/** Options for {@link ClientMemory}. */
export interface ClientMemoryOptions {
  readonly clock: Clock
  readonly log: Log
  /** Default: a heap without a limit. */
  readonly heap?: Heap | undefined
}

/** Something that a client holds: a connection, a stream, a waiting call, or its tokens. */
export class Holding {
  readonly memory: ClientMemory
  readonly holder: Holder<Holding> = new Holder(this)
  /** Frees some or all of the holding. It must reduce the size at once, or release the holding. */
  evict: (reason: string) => void
  #client: ClientName
  #isReleased = false

  /** @internal Created by {@link ClientMemory.hold}. */
  constructor(memory: ClientMemory, client: ClientName, evict: (reason: string) => void) {
    this.memory = memory
    this.evict = evict
    this.#client = client
    this.#attach()
  }

  get client(): ClientName {
    return this.#client
  }

  /** Counts more bytes, or fewer. */
  add(bytes: number): void {
    this.holder.add(bytes)
    if (bytes > 0) this.memory.check()
  }

  /** Counts more bytes, unless the client must be refused. Returns the reason in that case. */
  admit(bytes: number): string | undefined {
    this.holder.add(bytes)
    const reason = this.#isReleased ? undefined : this.memory.makeRoom(this)
    if (reason !== undefined) this.holder.add(-bytes)
    return reason
  }

  /** Counts the holding for a user from now on. */
  setUser(user: string): void {
    if (this.#isReleased || user === this.#client.user) return
    this.holder.detach()
    this.#client = { user, peer: this.#client.peer }
    this.#attach()
  }

  /** Stops counting. Idempotent. */
  release(): void {
    this.#isReleased = true
    this.holder.detach()
  }

  #attach(): void {
    const client = this.memory.clients.getPart(formatClient(this.#client))
    this.holder.attach(client.getPart(this.#client.peer))
  }
}

/** The heap that the clients of one member use. */
export class ClientMemory {
  /** All clients of the process. */
  readonly clients: Holder
  /** Holdings that were refused or evicted. */
  refusedCount = 0
  readonly #clock: Clock
  readonly #heap: Heap
  readonly #usableBytes: number
  readonly #warning: RepeatedWarning
  /** What the data left at the last {@link measure}. */
  #bytesMax = 0
  #isScheduled = false

  constructor({ clock, log, heap }: ClientMemoryOptions) {
    this.#clock = clock
    this.#heap = heap ?? { bytesMax: Number.POSITIVE_INFINITY, data: new Set() }
    const { bytesMax } = this.#heap
    this.#usableBytes = Math.max(USABLE_SHARE * bytesMax - IDLE_BYTES, bytesMax / 4)
    this.#warning = new RepeatedWarning(log, 'refused the client that holds the most memory')
    this.clients = clientsByHeap.getOrInsertComputed(this.#heap, () => new Holder(undefined))
    this.measure()
  }

  /** Size in bytes of all holdings at which the client that holds the most is refused. */
  get limitBytes(): number {
    return Math.floor((1 - RESERVED_SHARE) * this.#bytesMax)
  }

  /** Whether memory should be saved where that only costs time. */
  get isShort(): boolean {
    return this.clients.bytes > SHORT_SHARE * this.limitBytes
  }

  /** Returns the client that holds the most, such as `user orders` or `address 10.0.0.7`. */
  findLargest(): { name: string; bytes: number } | undefined {
    let largest: Holder | undefined
    for (const client of this.clients.parts)
      if (client.bytes > (largest?.bytes ?? 0)) largest = client
    return largest && { name: largest.key as string, bytes: largest.bytes }
  }

  /** Starts a holding of 0 bytes. */
  hold(client: ClientName, evict: (reason: string) => void): Holding {
    return new Holding(this, client, evict)
  }

  /** Adjusts the limit to the data. Call it regularly. */
  measure(): void {
    const leftBytes = this.#usableBytes - measureHeapData(this.#heap)
    this.#bytesMax = Math.max(leftBytes, CLIENTS_SHARE_MIN * this.#usableBytes)
    this.check()
  }

  /** Starts evictions in the next turn if the clients hold too much. */
  check(): void {
    if (this.clients.bytes <= this.#bytesMax || this.#isScheduled) return
    this.#isScheduled = true
    this.#clock.soon(() => {
      this.#isScheduled = false
      this.#evict()
    })
  }

  /** Makes room for a holding that has grown. Returns a reason if its own client holds the most. */
  makeRoom(holding: Holding): string | undefined {
    if (this.clients.bytes <= this.limitBytes) return undefined
    if (holding.holder.isLarge) return this.#refuse(holding)
    this.#evict(holding)
    return undefined
  }

  /** Releases the holdings of this member. */
  stop(): void {
    for (const client of this.clients.parts)
      for (const connection of client.parts)
        for (const { key } of connection.parts)
          if ((key as Holding).memory === this) (key as Holding).release()
  }

  /** @param spared a holding whose request is being handled. */
  #evict(spared?: Holding): void {
    for (let i = 0; i < EVICTIONS_PER_TURN && this.clients.bytes > this.#bytesMax; i++) {
      const holding = this.clients.findNewestLarge().key as Holding
      if (holding === spared) break
      holding.evict(holding.memory.#refuse(holding))
    }
    this.check()
  }

  #refuse({ client }: Holding): string {
    const name = formatClient(client)
    const heldMiB = Math.ceil(this.clients.getPart(name).bytes / MiB)
    this.refusedCount++
    this.#warning.report({ client: name, remote: client.peer || undefined, heldMiB })
    return `${CLIENT_REFUSED}The member is short of memory, and the ${name} holds the most: ${heldMiB} MiB in watches, streams, waiting calls and tokens. Close the watches and clients that are no longer needed, or give the members a larger heap.`
  }
}

function formatClient({ user, peer }: ClientName): string {
  return user === '' ? `address ${peer.replace(/:\d+$/, '')}` : `user ${user}`
}
