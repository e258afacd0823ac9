/** Hands a client's leases, endpoints and token to the renewal thread. */

import type { Connection } from '../connection/connection.js'
import type { Renewer } from '../host/renewal/renewal-thread.js'
import { SharedLeaseTimes } from '../host/renewal/shared-times.js'
import { WaitingKeys } from '../host/renewal/waiting-keys.js'

/** A lease as the event loop knows it. Times are in milliseconds. */
export interface LoopLease {
  readonly id: bigint
  readonly ttlMs: number
  readonly aliveUntilMs: number
  /** The namespace in which the lease is used. */
  readonly keyPrefix: Uint8Array
  /** `longest`: the longest limit that another lease of the client has had; starts no thread. */
  readonly blockedMsMax: number | 'longest'
}

interface Entry {
  readonly key: number
  lease: LoopLease
  /** Undefined until the thread has the lease. */
  times?: SharedLeaseTimes
  waiting?: WaitingKeys
}

/** The leases of one client that the thread renews, each under the object that owns it. */
export class ThreadLeases {
  readonly #connection: Connection
  readonly #entries = new Map<object, Entry>()
  #renewer: Renewer | undefined
  #keyCount = 0
  #longestMs = 0
  /** Identifies the target that the thread has. */
  #targetText = ''

  constructor(connection: Connection) {
    this.#connection = connection
  }

  /** Returns the results of the thread; undefined if it does not renew the lease. */
  getTimes(owner: object): SharedLeaseTimes | undefined {
    return this.#entries.get(owner)?.times
  }

  /** Returns the keys that the thread withdraws in a block; undefined if it does not renew the lease. */
  getWaitingKeys(owner: object): WaitingKeys | undefined {
    return this.#entries.get(owner)?.waiting
  }

  /** Adds a lease, or records that the loop has renewed it on the endpoint `address`. */
  set(owner: object, lease: LoopLease, address: string): void {
    if (lease.blockedMsMax === 0) return
    if (lease.blockedMsMax !== 'longest') this.#raiseLongest(lease.blockedMsMax)
    const entry = this.#entries.get(owner) ?? { key: this.#keyCount++, lease }
    const hasSameTtl = entry.lease.ttlMs === lease.ttlMs
    entry.lease = lease
    this.#entries.set(owner, entry)
    this.#sendTarget(address)
    if (entry.times && hasSameTtl) entry.times.loopAliveUntilMs = lease.aliveUntilMs
    else this.#sendLease(entry)
    // After a block, the next renewal is overdue.
    entry.waiting?.notify()
  }

  delete(owner: object): void {
    const entry = this.#entries.get(owner)
    this.#entries.delete(owner)
    if (entry !== undefined) this.#renewer?.setLease(entry.key, undefined)
  }

  #raiseLongest(blockedMsMax: number): void {
    if (blockedMsMax <= this.#longestMs) return
    if (this.#longestMs === 0) {
      this.#renewer = this.#connection.openRenewer?.()
      if (this.#renewer !== undefined) this.#connection.registerClosable(this.#renewer)
    }
    this.#longestMs = blockedMsMax
    for (const entry of this.#entries.values())
      if (entry.lease.blockedMsMax === 'longest') this.#sendLease(entry)
  }

  #sendLease(entry: Entry): void {
    if (this.#renewer === undefined) return
    const { id, ttlMs, aliveUntilMs, keyPrefix, blockedMsMax: limit } = entry.lease
    entry.times ??= new SharedLeaseTimes()
    entry.times.loopAliveUntilMs = aliveUntilMs
    entry.waiting ??= new WaitingKeys(() => this.#sendLease(entry))
    const blockedMsMax = limit === 'longest' ? this.#longestMs : limit
    this.#renewer.setLease(entry.key, {
      id,
      ttlMs,
      blockedMsMax,
      keyPrefix,
      memory: entry.times.memory,
      waiting: entry.waiting.pages,
    })
  }

  #sendTarget(first: string): void {
    if (this.#renewer === undefined) return
    const { endpoints, clusterGuard, tokens, fixedToken } = this.#connection
    const { clusterId } = clusterGuard
    const addresses = endpoints.all
      .filter((endpoint) => endpoint.clusterId === 0n || endpoint.clusterId === clusterId)
      .map(({ address }) => address)
      .sort((one, other) => Number(other === first) - Number(one === first))
    const token = fixedToken ?? tokens?.current?.text
    const text = `${addresses} ${clusterId} ${token}`
    if (text === this.#targetText) return
    this.#targetText = text
    this.#renewer.setTarget({ addresses, clusterId, token, credentials: tokens?.credentials })
  }
}
