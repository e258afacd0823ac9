/**
 * The instances of a service that a client uses, according to instance-rule.ts.
 *
 * An instance that the rule withholds is hidden if it has vanished, and shown as `down` if it is
 * registered. Each change costs the same, unless it starts or ends the use of a whole group.
 */

import { checkNotNegative, describeValue, invalidArgument } from '../../client/internal.js'
import { type Instance, isSameInstance } from './instance.js'
import { INSTANCE_RULE, type Listing, type Presence, type Use } from './instance-rule.js'
import type { ServiceOptions } from './service-options.js'

/** How the set of shown instances changed: an instance appeared, changed or disappeared. */
export type InstanceEvent = 'up' | 'change' | 'down'

/** When to show instances that have vanished from the store. */
export interface Protection {
  /** See {@link Use}. Undefined forgets vanished instances at once. */
  readonly threshold: number | undefined
  /** How long a vanished instance is kept, in milliseconds. */
  readonly doubtMs: number
  /** The same, counted from its last answer. */
  readonly silentMsMax: number
}

/**
 * @param canProbe whether the client can tell live instances from dead ones.
 * @throws {ConclaveError} `invalid-argument`.
 */
export function resolveProtection(
  { protectThreshold, protectMs }: Pick<ServiceOptions, 'protectThreshold' | 'protectMs'>,
  canProbe: boolean,
): Protection {
  const threshold = protectThreshold === undefined ? (canProbe ? 0.5 : 0) : protectThreshold
  if (threshold !== false && !(threshold >= 0 && threshold <= 1))
    throw invalidArgument(
      `protectThreshold must be false or a number from 0 to 1, not ${describeValue(threshold)}.`,
    )
  if (protectMs !== undefined) checkNotNegative(protectMs, 'protectMs')
  return {
    threshold: threshold === false ? undefined : threshold,
    doubtMs: protectMs ?? (canProbe ? 3_600_000 : 60_000),
    silentMsMax: protectMs ?? 60_000,
  }
}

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
  /** When each vanished instance expires. All are kept for the same time, so this is in order. */
  readonly #expiries = new Map<string, number>()
  readonly #shown = new Map<string, Instance>()
  #alwaysCount = 0
  readonly #groups = { protected: new Set<string>(), 'last-resort': new Set<string>() }
  /** The group that gets requests although its instances are in doubt. */
  #usedGroup: 'protected' | 'last-resort' | undefined

  constructor(protection: Protection, emit: (event: InstanceEvent, instance: Instance) => void) {
    this.protection = protection
    this.#emit = emit
  }

  /** Whether instances get requests although they are in doubt. */
  get isProtecting(): boolean {
    return this.#usedGroup !== undefined
  }

  /** All instances that are shown, by id. */
  get shown(): ReadonlyMap<string, Instance> {
    return this.#shown
  }

  /** Ids of the stored instances. */
  get storedIds(): readonly string[] {
    return [...this.#all.keys()].filter((id) => !this.#expiries.has(id))
  }

  /** When the next vanished instance expires; undefined if there is none. */
  get nextExpiryMs(): number | undefined {
    return this.#expiries.values().next().value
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
    const { threshold, doubtMs } = this.protection
    const hasVanished = known.instance.status === 'up' && threshold !== undefined
    if (hasVanished) this.#expiries.set(id, nowMs + doubtMs)
    this.#set(id, hasVanished ? { ...known, listing: 'vanished' } : undefined, hasVanished)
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
    for (const [id, untilMs] of other.#expiries) {
      const known = other.find(id)!
      if (this.#all.has(id) || !accepts(known.instance)) continue
      this.#expiries.set(id, untilMs)
      this.#set(id, known, other.isProtecting)
    }
  }

  /** Forgets an instance, even if it is still stored. */
  withdraw(id: string): void {
    if (this.#all.has(id)) this.#set(id, undefined)
  }

  /** Forgets the vanished instances that have expired. */
  expire(nowMs: number): void {
    for (const [id, untilMs] of this.#expiries) {
      if (untilMs > nowMs) break
      this.withdraw(id)
    }
  }

  /**
   * @param mayStart whether the change may start the protection. An instance that leaves properly
   *   shows that the store works, so it does not bring back those that crashed earlier.
   */
  #set(id: string, known: KnownInstance | undefined, mayStart = false): void {
    const [before, use] = [findUse(this.find(id)), findUse(known)]
    const isVanished = known?.listing === 'vanished'
    if (known === undefined || (isVanished && use === 'never')) this.#all.delete(id)
    else this.#all.set(id, known)
    if (!isVanished || use === 'never') this.#expiries.delete(id)
    this.#alwaysCount += Number(use === 'always') - Number(before === 'always')
    if (before === 'protected' || before === 'last-resort') this.#groups[before].delete(id)
    if (use === 'protected' || use === 'last-resort') this.#groups[use].add(id)
    const previous = this.#usedGroup
    if (mayStart || previous !== undefined) this.#usedGroup = this.#chooseGroup()
    // Instances appear before others disappear, so that listeners see no empty service in between.
    const isShown = use === 'always' || this.isProtected(id)
    if (isShown) this.#update(id)
    if (previous !== this.#usedGroup)
      for (const group of [this.#usedGroup, previous])
        for (const other of group ? this.#groups[group] : []) this.#update(other)
    if (!isShown) this.#update(id)
  }

  #chooseGroup(): 'protected' | 'last-resort' | undefined {
    const [sure, answering] = [this.#alwaysCount, this.#groups.protected.size]
    const { threshold = 0 } = this.protection
    if (answering > 0) return sure <= threshold * (sure + answering) ? 'protected' : undefined
    return sure === 0 && this.#groups['last-resort'].size > 0 ? 'last-resort' : undefined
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
    const isUsed = (findUse(known) ?? 'always') === 'always' || this.isProtected(id)
    if (isUsed) return known.instance
    return known.listing === 'registered' ? { ...known.instance, status: 'down' } : undefined
  }
}

/** Returns undefined for an instance that is not `up`. */
function findUse(known: KnownInstance | undefined): Use | undefined {
  return known?.instance.status === 'up' ? INSTANCE_RULE[known.presence][known.listing] : undefined
}
