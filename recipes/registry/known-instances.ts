/**
 * The instances of a service that a client uses, according to instance-rule.ts.
 *
 * An instance that the rule withholds is hidden if it has vanished, and shown as `down` if it is
 * registered. Each change costs the same, unless it starts or ends the use of a whole group.
 */

import { type Instance, isSameInstance } from './instance.js'
import { findUse, type Listing, type Presence, type Use } from './instance-rule.js'
import type { Protection } from './protection.js'

/** How the set of shown instances changed: an instance appeared, changed or disappeared. */
export type InstanceEvent = 'up' | 'change' | 'down'

/** What the store and the caller know about an instance. */
export interface KnownInstance {
  readonly instance: Instance
  /** The lease of its key; 0 if it has none. */
  readonly lease: bigint
  readonly listing: Listing
  readonly presence: Presence
}

/** Instances of one service. */
export class KnownInstances {
  /** Called when the state of an instance, or whether it is shown, may have changed. */
  onChange: (id: string) => void = () => {}
  readonly protection: Protection
  readonly #emit: (event: InstanceEvent, instance: Instance) => void
  readonly #all = new Map<string, KnownInstance>()
  /** When each instance left the store, and when it expires. The first expires first. */
  readonly #expiries = new Map<string, { readonly sinceMs: number; readonly untilMs: number }>()
  readonly #shown = new Map<string, Instance>()
  #alwaysCount = 0
  readonly #groups = { protected: new Set<string>(), 'last-resort': new Set<string>() }
  /** The group that gets requests although its instances are in doubt. */
  #usedGroup: 'protected' | 'last-resort' | undefined
  /** The vanished instances that are protected, or would be if they answered. */
  readonly #candidates = new Set<string>()
  #areCandidatesWanted = false
  /** A deleted instance only bridges the time until another one is registered. */
  readonly #deleted = new Set<string>()

  constructor(protection: Protection, emit: (event: InstanceEvent, instance: Instance) => void) {
    this.protection = protection
    this.#emit = emit
  }

  /** Whether instances get requests although they are in doubt. */
  get isProtecting(): boolean {
    return this.#usedGroup !== undefined
  }

  /** Whether any instance is registered, `up` and not in doubt. */
  get hasSureInstances(): boolean {
    return this.#alwaysCount > 0
  }

  /** All instances that are shown, by id. */
  get shown(): ReadonlyMap<string, Instance> {
    return this.#shown
  }

  /** Ids of the stored instances. */
  get storedIds(): readonly string[] {
    return [...this.#all.keys()].filter((id) => !this.#expiries.has(id))
  }

  /** Ids of the instances that are no longer stored. */
  get unregisteredIds(): readonly string[] {
    return [...this.#expiries.keys()]
  }

  /** When the next vanished instance expires; undefined if there is none. */
  get nextExpiryMs(): number | undefined {
    return this.#expiries.values().next().value?.untilMs
  }

  find(id: string): KnownInstance | undefined {
    return this.#all.get(id)
  }

  /** Returns an instance if it is in the store. */
  findStored(id: string): Instance | undefined {
    return this.#expiries.has(id) ? undefined : this.#all.get(id)?.instance
  }

  /** Whether an instance gets requests although it is in doubt. */
  isProtected(id: string): boolean {
    return this.#usedGroup !== undefined && this.#groups[this.#usedGroup].has(id)
  }

  /** Whether an instance that is in doubt gets requests, or would if it answered. */
  isWanted(id: string): boolean {
    return this.isProtected(id) || (this.#areCandidatesWanted && this.#candidates.has(id))
  }

  /** Adds or updates a stored instance. A change of its key shows that its process is alive. */
  put(instance: Instance, lease = 0n): void {
    const stored = this.findStored(instance.id)
    if (stored && this.find(instance.id)!.lease === lease && isSameInstance(stored, instance))
      return
    this.#set(instance.id, { instance, lease, listing: 'registered', presence: 'unknown' })
  }

  /** Records that an instance is no longer stored. */
  remove(id: string, nowMs: number): void {
    const known = this.find(id)
    if (known?.listing !== 'registered') return
    const { threshold, silentMsMax } = this.protection
    const isKept = known.instance.status === 'up' && threshold !== undefined
    if (isKept) this.#expiries.set(id, { sinceMs: nowMs, untilMs: nowMs + silentMsMax })
    this.#set(id, isKept ? { ...known, listing: 'missing' } : undefined, isKept)
  }

  /** Records why an instance is missing. */
  explain(id: string, listing: 'vanished' | 'deleted', presence: Presence): void {
    const known = this.find(id)
    // Instances may have left properly since, which must not bring back a last resort.
    const mayStart = listing === 'vanished' && presence === 'answering'
    if (known?.listing === 'missing') this.#set(id, { ...known, listing, presence }, mayStart)
  }

  /** Keeps a vanished instance longer, after a sign of life. */
  extend(id: string, nowMs: number): void {
    if (this.find(id)?.listing !== 'vanished') return
    const { sinceMs } = this.#expiries.get(id)!
    const untilMs = nowMs + this.protection.silentMsMax
    if (untilMs > sinceMs + this.protection.doubtMs) return
    this.#expiries.delete(id)
    this.#expiries.set(id, { sinceMs, untilMs })
  }

  /** Records what the caller has found out about an instance. */
  observe(id: string, presence: Presence): void {
    const known = this.find(id)
    if (known !== undefined) this.#set(id, { ...known, presence }, true)
  }

  /**
   * Takes over what another view of the service has found out. Call it before any instance vanishes.
   *
   * @param includesStored whether to take over stored instances that this view has not read.
   */
  adopt(other: KnownInstances, accepts: (instance: Instance) => boolean, includesStored: boolean) {
    for (const id of other.storedIds) {
      const [own, known] = [this.find(id), other.find(id)!]
      const isSame = own?.lease === known.lease && isSameInstance(own.instance, known.instance)
      if (isSame || (includesStored && accepts(known.instance)))
        this.#set(id, known, other.isProtecting)
    }
    for (const [id, expiry] of other.#expiries) {
      const known = other.find(id)!
      if (this.#all.has(id) || !accepts(known.instance)) continue
      this.#expiries.set(id, expiry)
      this.#set(id, known, other.isProtecting)
    }
  }

  /** Forgets an instance, even if it is still stored. */
  withdraw(id: string): void {
    if (this.#all.has(id)) this.#set(id, undefined)
  }

  /** Forgets the vanished instances that have expired. */
  expire(nowMs: number): void {
    for (const [id, { untilMs }] of this.#expiries) {
      if (untilMs > nowMs) break
      this.withdraw(id)
    }
  }

  /**
   * @param mayStart whether the change may start the protection. An instance that leaves properly
   *   shows that the store works, so it does not bring back those that crashed earlier.
   */
  #set(id: string, known: KnownInstance | undefined, mayStart = false): void {
    const [before, use] = [getUse(this.find(id)), getUse(known)]
    const listing = known?.listing === 'registered' || use !== 'never' ? known?.listing : undefined
    if (listing === undefined) this.#all.delete(id)
    else this.#all.set(id, known!)
    if (listing === undefined || listing === 'registered') this.#expiries.delete(id)
    this.#deleted[listing === 'deleted' ? 'add' : 'delete'](id)
    this.#candidates[listing === 'vanished' && known!.presence !== 'failing' ? 'add' : 'delete'](id)
    this.#alwaysCount += Number(use === 'always') - Number(before === 'always')
    if (before === 'protected' || before === 'last-resort') this.#groups[before].delete(id)
    if (use === 'protected' || use === 'last-resort') this.#groups[use].add(id)
    const previous = this.#usedGroup
    if (mayStart || previous !== undefined) this.#usedGroup = this.#chooseGroup()
    const wereWanted = this.#areCandidatesWanted
    this.#areCandidatesWanted = this.#isWithinThreshold(this.#candidates.size)
    // Instances appear before others disappear, so that listeners see no empty service in between.
    const isShown = use === 'always' || this.isProtected(id)
    if (isShown) this.#update(id)
    if (previous !== this.#usedGroup)
      for (const group of [this.#usedGroup, previous])
        for (const other of group ? this.#groups[group] : []) this.#update(other)
    if (!isShown) this.#update(id)
    if (wereWanted !== this.#areCandidatesWanted)
      for (const other of this.#candidates) this.onChange(other)
    if (this.hasSureInstances && this.#deleted.size > 0) this.#forgetDeleted()
  }

  #forgetDeleted(): void {
    const ids = [...this.#deleted]
    this.#deleted.clear()
    for (const id of ids) this.withdraw(id)
  }

  #isWithinThreshold(vanishedCount: number): boolean {
    const { threshold = 0 } = this.protection
    return this.#alwaysCount <= threshold * (this.#alwaysCount + vanishedCount)
  }

  #chooseGroup(): 'protected' | 'last-resort' | undefined {
    const answering = this.#groups.protected.size
    if (answering > 0) return this.#isWithinThreshold(answering) ? 'protected' : undefined
    return !this.hasSureInstances && this.#groups['last-resort'].size > 0
      ? 'last-resort'
      : undefined
  }

  #update(id: string): void {
    const [before, after] = [this.#shown.get(id), this.#chooseShown(id)]
    if (after === undefined) {
      if (this.#shown.delete(id)) this.#emit('down', before!)
    } else if (before === undefined || !isSameInstance(before, after)) {
      this.#shown.set(id, after)
      this.#emit(before === undefined ? 'up' : 'change', after)
    }
    this.onChange(id)
  }

  #chooseShown(id: string): Instance | undefined {
    const known = this.find(id)
    if (known === undefined) return undefined
    const isUsed = (getUse(known) ?? 'always') === 'always' || this.isProtected(id)
    if (isUsed) return known.instance
    return known.listing === 'registered' ? { ...known.instance, status: 'down' } : undefined
  }
}

/** Returns undefined for an instance that is not `up`. */
function getUse(known: KnownInstance | undefined): Use | undefined {
  return known?.instance.status === 'up' ? findUse(known.listing, known.presence) : undefined
}
