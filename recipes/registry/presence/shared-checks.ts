/** What the views of one registry share to check their instances. */

import type { Keyspace } from '../../../client/index.js'
import { ClientClock, getRunningClock } from '../../../client/internal.js'
import { dialTcp } from '../host/dial-tcp.js'
import type { Instance } from '../instance.js'
import { AddressClaims } from './address-claims.js'
import { type Dial, keepProbing, type ProbeResult } from './probe.js'

/** Upper bound on the instances that are probed at a time. */
const PROBES_MAX = 1_000
/** Upper bound on the leases that are read at a time. */
const READS_MAX = 16

/** The probes, the reads of leases and the address claims of one registry. */
export class SharedChecks {
  readonly client: Keyspace
  readonly claims: AddressClaims
  /** Undefined with a virtual clock, where connections would make tests depend on real time. */
  dial: Dial | undefined
  readonly #probes = new Set<() => void>()
  readonly #reads = new Map<bigint, Promise<boolean>>()
  /** The latest reads, oldest first. A new one starts when the oldest has ended. */
  readonly #latestReads: Promise<unknown>[] = Array(READS_MAX).fill(Promise.resolve())
  #isClosed = false

  /** @param prefix of the registry, without a final slash. */
  constructor(client: Keyspace, prefix: string) {
    this.client = client
    this.claims = new AddressClaims(client, prefix)
    this.dial = client.clock instanceof ClientClock ? dialTcp : undefined
  }

  /** Probes an instance, unless there are too many probes. Returns a function that must be called to stop. */
  probe(instance: Instance, report: (result: ProbeResult) => void): () => void {
    if (this.dial === undefined || this.#probes.size >= PROBES_MAX) return () => {}
    const clock = getRunningClock(this.client.clock)
    const stop: () => void = keepProbing(this.dial, instance, clock, (result) =>
      this.client.closed ? stop() : report(result),
    )
    this.#probes.add(stop)
    return () => this.#probes.delete(stop) && stop()
  }

  /** Finds out whether the lease of a deleted key has ended. One that cannot be read counts as ended. */
  async hasLeaseEnded(lease: bigint): Promise<boolean> {
    if (lease === 0n) return false
    if (!this.#reads.has(lease)) {
      const read = this.#latestReads
        .shift()!
        .then(
          async () => this.#isClosed || (await this.client.lease.timeToLive(lease)).ttlSeconds <= 0,
        )
        .catch(() => true)
        .finally(() => this.#reads.delete(lease))
      this.#reads.set(lease, read)
      this.#latestReads.push(read)
    }
    return this.#reads.get(lease)!
  }

  /** Drops the reads that have not started. */
  close(): void {
    this.#isClosed = true
  }
}
