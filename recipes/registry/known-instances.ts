/**
 * The instances of a service that a client uses, with protection against losing all of them at
 * once.
 *
 * An instance that leaves properly writes `draining` or `down` first. If many instances that were
 * `up` vanish at once, the likely cause is the store or the network, for example because leases
 * could not be renewed. A vanished instance therefore stays in doubt for a while, and continues to
 * be shown as long as
 *
 *     up <= threshold * (up + in doubt)
 *
 * where `up` and `in doubt` are the numbers of instances. With threshold 0, this is the case only
 * when no instance is `up`. Showing instances that may be dead is the lesser evil: a request to a
 * dead address costs one retry, but with an empty list all requests fail.
 */

import { type Instance, isSameInstance } from './instance.js'

/** How the set of shown instances changed: an instance appeared, changed or disappeared. */
export type InstanceEvent = 'up' | 'change' | 'down'

/** When to show instances that have vanished from the store. */
export interface Protection {
  /**
   * Vanished instances are shown while at most this share of the instances is left; undefined
   * disables the protection.
   */
  readonly threshold: number | undefined
  /** How long a vanished instance may be shown, in milliseconds. */
  readonly doubtMs: number
}

interface VanishedInstance {
  readonly instance: Instance
  readonly untilMs: number
}

/** Instances of one service. */
export class KnownInstances {
  readonly #protection: Protection
  readonly #emit: (event: InstanceEvent, instance: Instance) => void
  readonly #stored = new Map<string, Instance>()
  readonly #vanished = new Map<string, VanishedInstance>()
  readonly #shown = new Map<string, Instance>()
  /** Number of stored instances that are `up`. */
  #upCount = 0
  #isProtecting = false

  constructor(protection: Protection, emit: (event: InstanceEvent, instance: Instance) => void) {
    this.#protection = protection
    this.#emit = emit
  }

  /** Whether vanished instances are shown. */
  get isProtecting(): boolean {
    return this.#isProtecting
  }

  /** All instances that are shown, by id. */
  get shown(): ReadonlyMap<string, Instance> {
    return this.#shown
  }

  /** Returns an instance if it is in the store. */
  findStored(id: string): Instance | undefined {
    return this.#stored.get(id)
  }

  /** Ids of the stored instances. */
  get storedIds(): readonly string[] {
    return [...this.#stored.keys()]
  }

  /** When the next vanished instance expires; undefined if there is none. */
  get nextExpiryMs(): number | undefined {
    // All vanished instances are kept for the same time, so the first one in the map expires first.
    return this.#vanished.values().next().value?.untilMs
  }

  /** Adds or updates a stored instance. */
  put(instance: Instance): void {
    this.#removeStored(instance.id)
    this.#vanished.delete(instance.id)
    this.#stored.set(instance.id, instance)
    if (instance.status === 'up') this.#upCount++
    this.#show(instance)
    this.#updateProtection()
  }

  /** Removes an instance that is no longer stored. */
  remove(id: string, nowMs: number): void {
    const removed = this.#removeStored(id)
    if (removed === undefined) return
    const { threshold, doubtMs } = this.#protection
    const hasVanished = removed.status === 'up' && threshold !== undefined
    if (hasVanished) this.#vanished.set(id, { instance: removed, untilMs: nowMs + doubtMs })
    this.#updateProtection(hasVanished)
    if (!(this.#isProtecting && this.#vanished.has(id))) this.#hide(id)
  }

  /** Removes an instance that is still stored but no longer belongs to the view. */
  withdraw(id: string): void {
    if (this.#removeStored(id) === undefined && !this.#vanished.delete(id)) return
    this.#hide(id)
    this.#updateProtection()
  }

  /** Drops vanished instances that have expired. */
  expire(nowMs: number): void {
    for (const [id, { untilMs }] of this.#vanished) {
      if (untilMs > nowMs) break
      this.#vanished.delete(id)
      this.#hide(id)
    }
    this.#updateProtection()
  }

  #removeStored(id: string): Instance | undefined {
    const stored = this.#stored.get(id)
    if (stored === undefined) return undefined
    this.#stored.delete(id)
    if (stored.status === 'up') this.#upCount--
    return stored
  }

  /**
   * @param mayStart whether an instance has just vanished. One that leaves properly shows that the
   *   store works, so it does not bring back those that crashed earlier.
   */
  #updateProtection(mayStart = false): void {
    if (!mayStart && !this.#isProtecting) return
    const inDoubt = this.#vanished.size
    const { threshold = 0 } = this.#protection
    const protecting = inDoubt > 0 && this.#upCount <= threshold * (this.#upCount + inDoubt)
    if (protecting === this.#isProtecting) return
    this.#isProtecting = protecting
    for (const [id, { instance }] of this.#vanished)
      if (protecting) this.#show(instance)
      else this.#hide(id)
  }

  #show(instance: Instance): void {
    const before = this.#shown.get(instance.id)
    if (before !== undefined && isSameInstance(before, instance)) return
    this.#shown.set(instance.id, instance)
    this.#emit(before === undefined ? 'up' : 'change', instance)
  }

  #hide(id: string): void {
    const before = this.#shown.get(id)
    if (before === undefined) return
    this.#shown.delete(id)
    this.#emit('down', before)
  }
}
