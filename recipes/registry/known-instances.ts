/**
 * The instances of a service that a client uses: the registered ones, and those in doubt as a last resort.
 *
 * An instance that gets no requests is hidden if it has left the store, and shown as `down` otherwise.
 * Each change costs the same, unless it starts or ends the use of the instances in doubt.
 */

import { type Instance, isSameInstance } from './instance.js'
import type { Protection } from './protection.js'

/** How the set of shown instances changed: an instance appeared, changed or disappeared. */
export type InstanceEvent = 'up' | 'change' | 'down'

/** What the store and the caller know about an instance. */
export interface KnownInstance {
  readonly instance: Instance
  /** The lease of its key; 0 if it has none. */
  readonly lease: bigint
  /** The service of the coordinator that has registered it, if that differs from its name. */
  readonly provider?: string | undefined
  /**
   * `missing`: its key was deleted while it was `up`, and its lease has not been read yet. `vanished`: that
   * lease has ended. `deleted`: there was no lease, or it lives, so a program has deleted the key.
   */
  readonly listing: 'registered' | 'missing' | 'vanished' | 'deleted'
  /** The result of its latest probe, or `taken` if another process has registered its address. */
  readonly presence: 'unknown' | 'listening' | 'foreign' | 'failed' | 'taken'
  /** Whether its port has refused a call or a probe, and it has not renewed its lease since. */
  readonly hasRefused?: boolean
}

/** Upper bound on the instances that are kept after they have left the store. */
const UNREGISTERED_MAX = 100_000

/** Instances of one service. */
export class KnownInstances {
  /** Called when the state of an instance, or whether it is needed, may have changed. */
  onChange: (id: string) => void = () => {}
  readonly #protection: Protection
  readonly #emit: (event: InstanceEvent, instance: Instance) => void
  readonly #all = new Map<string, KnownInstance>()
  readonly #shown = new Map<string, Instance>()
  /** When each instance left the store, oldest first. */
  readonly #leftAtMs = new Map<string, number>()
  /** Those of them that left less than `shortMs` ago. */
  readonly #recent = new Set<string>()
  /** The instances that are registered, `up` and not in doubt. */
  readonly #sure = new Set<string>()
  readonly #inDoubt = new Set<string>()
  readonly #vanished = new Set<string>()
  /** The vanished instances whose latest probe has not failed. */
  readonly #usable = new Set<string>()
  /** A deleted instance only bridges the time until another one is registered. */
  readonly #deleted = new Set<string>()
  #providers: string[] | undefined

  constructor(protection: Protection, emit: (event: InstanceEvent, instance: Instance) => void) {
    this.#protection = protection
    this.#emit = emit
  }

  /** Whether instances get requests although they are in doubt. */
  get isProtecting(): boolean {
    return [...this.#inDoubt].some((id) => this.#shown.get(id)?.status === 'up')
  }

  /** All instances that are shown, by id. */
  get shown(): ReadonlyMap<string, Instance> {
    return this.#shown
  }

  /** The services that the instances belong to, sorted. */
  get providers(): readonly string[] {
    const toProvider = ({ provider, instance }: KnownInstance) => provider ?? instance.name
    this.#providers ??= [...new Set([...this.#all.values()].map(toProvider))].sort()
    return this.#providers
  }

  /** Ids of the stored instances. */
  get storedIds(): readonly string[] {
    return [...this.#all.keys()].filter((id) => !this.#leftAtMs.has(id))
  }

  /** When to call {@link expire}; undefined if all instances are stored. */
  get nextExpiryMs(): number | undefined {
    const [[oldestMs], [recent]] = [this.#leftAtMs.values(), this.#recent]
    const { longMs, shortMs } = this.#protection
    if (oldestMs === undefined) return undefined
    const recentMs = recent === undefined ? Number.POSITIVE_INFINITY : this.#leftAtMs.get(recent)!
    return Math.min(oldestMs + longMs, recentMs + shortMs)
  }

  find(id: string): KnownInstance | undefined {
    return this.#all.get(id)
  }

  /** Returns an instance if it is in the store. */
  findStored(id: string): Instance | undefined {
    return this.#leftAtMs.has(id) ? undefined : this.#all.get(id)?.instance
  }

  /** Whether an instance that is in doubt gets requests, or would if all probes connected. */
  isNeeded(id: string): boolean {
    if (this.#vanished.has(id)) return this.#isWithinThreshold(this.#vanished)
    return this.#inDoubt.has(id) && this.#sure.size === 0
  }

  /** Adds or updates a stored instance. A change of its key shows that its process is alive. */
  put(instance: Instance, lease = 0n, provider?: string): void {
    const stored = this.findStored(instance.id)
    if (stored && this.find(instance.id)!.lease === lease && isSameInstance(stored, instance))
      return
    this.#set(instance.id, {
      instance,
      lease,
      provider,
      listing: 'registered',
      presence: 'unknown',
    })
  }

  /** Records that an instance is no longer stored. One that leaves properly is not `up` by then. */
  remove(id: string, nowMs: number): void {
    const known = this.find(id)
    if (known?.listing !== 'registered') return
    const isKept = known.instance.status === 'up' && this.#protection.threshold !== false
    this.#leftAtMs.set(id, nowMs)
    this.#recent.add(id)
    const presence = known.presence === 'foreign' ? 'unknown' : known.presence
    this.#set(id, isKept ? { ...known, listing: 'missing', presence } : undefined)
    if (this.#leftAtMs.size > UNREGISTERED_MAX) this.withdraw(this.#leftAtMs.keys().next().value!)
  }

  /** Records what the caller has found out about an instance. */
  observe(
    id: string,
    facts: Partial<Pick<KnownInstance, 'listing' | 'presence' | 'hasRefused'>>,
  ): void {
    const known = this.find(id)
    if (known !== undefined) this.#set(id, { ...known, ...facts })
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
      if (isSame || (includesStored && accepts(known.instance))) this.#set(id, known)
    }
    for (const [id, leftAtMs] of other.#leftAtMs) {
      const known = other.find(id)!
      if (this.#all.has(id) || !accepts(known.instance)) continue
      this.#leftAtMs.set(id, leftAtMs)
      if (other.#recent.has(id)) this.#recent.add(id)
      this.#set(id, known)
    }
  }

  /** Forgets an instance, even if it is still stored. */
  withdraw(id: string): void {
    if (this.#all.has(id)) this.#set(id, undefined)
  }

  /** Forgets the instances that left the store too long ago. */
  expire(nowMs: number): void {
    for (const [id, leftAtMs] of this.#leftAtMs) {
      if (leftAtMs + this.#protection.longMs > nowMs) break
      this.withdraw(id)
    }
    for (const id of this.#recent) {
      if (this.#leftAtMs.get(id)! + this.#protection.shortMs > nowMs) break
      this.#recent.delete(id)
      this.#set(id, this.find(id))
    }
  }

  #set(id: string, given: KnownInstance | undefined): void {
    const before = this.#describeNeed()
    this.#providers = undefined
    const known = given && this.#mayKeep(given) ? given : undefined
    const { listing, presence, instance } = known ?? {}
    if (known === undefined) this.#all.delete(id)
    else this.#all.set(id, known)
    if (known === undefined || listing === 'registered')
      for (const ids of [this.#leftAtMs, this.#recent]) ids.delete(id)
    const isUp = instance?.status === 'up' && presence !== 'taken'
    const isSure = isUp && listing === 'registered' && presence !== 'failed'
    const mark = (ids: Set<string>, isMember: boolean) => ids[isMember ? 'add' : 'delete'](id)
    mark(this.#sure, isSure)
    mark(this.#inDoubt, isUp && !isSure)
    mark(this.#vanished, listing === 'vanished')
    mark(this.#usable, listing === 'vanished' && presence !== 'failed')
    mark(this.#deleted, listing === 'deleted')
    // Instances appear before others disappear, so that listeners see no empty service in between.
    if (isSure) this.#update(id)
    if (before !== this.#describeNeed()) for (const other of this.#inDoubt) this.#update(other)
    if (!isSure) this.#update(id)
    if (this.#sure.size === 0 || this.#deleted.size === 0) return
    const deleted = [...this.#deleted]
    this.#deleted.clear()
    for (const other of deleted) this.withdraw(other)
  }

  #mayKeep(known: KnownInstance): boolean {
    if (known.listing === 'registered') return true
    // The next program that listens on its port may be another one.
    if (known.presence === 'taken' || known.hasRefused) return false
    return this.#recent.has(known.instance.id) || (known.listing !== 'deleted' && speaksHttp(known))
  }

  /** Returns a value that changes whenever the use of the instances in doubt does. */
  #describeNeed(): string {
    const [isNeeded, isUsed] = [this.#vanished, this.#usable].map(this.#isWithinThreshold, this)
    return `${this.#sure.size === 0} ${isNeeded} ${isUsed} ${this.#sure.size + this.#usable.size === 0}`
  }

  #isWithinThreshold(vanished: ReadonlySet<string>): boolean {
    const { size } = this.#sure
    return size === 0 || size / (size + vanished.size) <= Number(this.#protection.threshold)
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
    const { instance, listing, presence } = this.find(id) ?? {}
    if (instance?.status !== 'up' || this.#sure.has(id)) return instance
    if (listing === 'registered')
      return this.isNeeded(id) && this.#usable.size === 0
        ? instance
        : { ...instance, status: 'down' }
    const isUsed = this.#usable.has(id) ? this.#isWithinThreshold(this.#usable) : this.isNeeded(id)
    return isUsed && presence !== 'failed' ? instance : undefined
  }
}

/** Whether an instance is known to speak HTTP or gRPC. One without a protocol may be a database. */
export function speaksHttp({ instance, presence }: KnownInstance): boolean {
  return presence !== 'foreign' && /^(https?|grpcs?)$/i.test(instance.protocol)
}
