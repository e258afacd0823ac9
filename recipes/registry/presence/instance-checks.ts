/**
 * Finds the listing and the presence of the instances that the store does not vouch for.
 *
 * | instance | check |
 * | --- | --- |
 * | is missing | whether its lease lives |
 * | has just vanished, and speaks HTTP | one probe, while its port is still free |
 * | is not registered, and gets requests, or would if it connected | probes; only one unless it speaks HTTP |
 * | is registered, but the store cannot be reached | probes, of which only a refusal counts |
 * | is registered, but has refused a probe or a call | its lease: renewals show that its process is alive after all |
 * | is registered, but another service has registered its address | the same |
 * | is needed although it is in doubt | also the addresses that others have registered |
 */

import type { Timer } from '../../../client/index.js'
import { runInCleanContext } from '../../../client/internal.js'
import { waitAtMost } from '../../core/waiting/time-limit.js'
import { mayBeVirtualHost } from '../host/http-addressing.js'
import { hasSameAddress, type Instance } from '../instance.js'
import { type KnownInstance, type KnownInstances, speaksHttp } from '../known-instances.js'
import { waitForRenewal } from './lease-renewal.js'
import type { SharedChecks } from './shared-checks.js'

/** Time without the store after which registered instances are probed, in milliseconds. */
const OUTAGE_MS = 2_000
/** Upper bound on the instances of a service that are probed in an outage. */
const OUTAGE_PROBES_MAX = 64
/** How long requests wait for an instance whose address may be shared, in milliseconds. */
const RETURN_MS = 6_000

/** Options for {@link InstanceChecks}. */
export interface InstanceChecksOptions {
  /** Name of the service. */
  readonly name: string
  /** Called after a check has changed the known instances. */
  onResult(): void
  /** Whether the store can be reached. */
  isConnected(): boolean
}

type Stop = () => void
type Check = (this: InstanceChecks, known: KnownInstance) => Stop

/** The checks for the instances of one service. */
export class InstanceChecks {
  readonly #shared: SharedChecks
  readonly #known: KnownInstances
  readonly #options: InstanceChecksOptions
  readonly #running = new Map<string, Map<Check, Stop>>()
  readonly #stopFollowing: Stop | undefined
  readonly #returns = new Set<Promise<unknown>>()
  #outageIds: ReadonlySet<string> | undefined
  #outageTimer: Timer | undefined
  #isClosed = false

  constructor(shared: SharedChecks, known: KnownInstances, options: InstanceChecksOptions) {
    this.#shared = shared
    this.#known = known
    this.#options = options
    known.onChange = (id) => this.#follow(id)
    const onTaken = (id: string) => this.#observe(id, { presence: 'taken' })
    this.#stopFollowing = shared.dial && shared.claims.followService(options.name, onTaken)
  }

  /** Set while an instance whose address was taken may soon show that it is alive. Never rejects. */
  get pendingReturn(): Promise<unknown> | undefined {
    return this.#returns.size > 0 ? Promise.race(this.#returns) : undefined
  }

  /** Call it when the connection to the store has broken or is back. */
  followConnection(): void {
    this.#outageTimer?.cancel()
    this.#probeRegistered([])
    if (this.#options.isConnected()) return
    this.#outageTimer = this.#shared.client.clock.after(OUTAGE_MS, () =>
      this.#probeRegistered(this.#known.storedIds.slice(0, OUTAGE_PROBES_MAX)),
    )
  }

  /** Records that an instance has refused the connection of a call. */
  recordRefusal(instance: Instance): void {
    const known = this.#known.find(instance.id)
    if (known && !known.hasRefused && hasSameAddress(known.instance, instance))
      this.#observe(instance.id, { hasRefused: true })
  }

  close(): void {
    this.#isClosed = true
    this.#known.onChange = () => {}
    this.#stopFollowing?.()
    this.#outageTimer?.cancel()
    for (const checks of this.#running.values()) for (const stop of checks.values()) stop()
  }

  #probeRegistered(ids: readonly string[]): void {
    const before = this.#outageIds ?? []
    this.#outageIds = new Set(ids)
    for (const id of [...before, ...ids]) this.#follow(id)
  }

  /** Starts and stops the checks of an instance, according to its state. */
  #follow(id: string): void {
    const known = this.#known.find(id)
    const wanted = known === undefined ? [] : this.#chooseChecks(known)
    if (wanted.length === 0 && !this.#running.has(id)) return
    const running = this.#running.get(id) ?? new Map<Check, Stop>()
    for (const [check, stop] of running)
      if (!wanted.includes(check) && running.delete(check)) stop()
    for (const check of wanted)
      if (!running.has(check))
        running.set(
          check,
          runInCleanContext(() => check.call(this, known!)),
        )
    if (running.size === 0) this.#running.delete(id)
    else this.#running.set(id, running)
  }

  #chooseChecks(known: KnownInstance): Check[] {
    const { instance, listing, presence } = known
    const isNeeded = this.#known.isNeeded(instance.id)
    const checks: Check[] = isNeeded ? [this.#followClaims] : []
    if (listing === 'missing') checks.push(this.#readLease)
    if (listing !== 'registered') {
      // Other servers can take empty connections for an attack. MySQL blocks the machine that opens them.
      if (isNeeded && (speaksHttp(known) || presence === 'unknown')) checks.push(this.#probe)
      else if (listing === 'vanished' && presence === 'unknown' && speaksHttp(known))
        checks.push(this.#probeOnce)
    } else if (presence === 'failed' || presence === 'taken') checks.push(this.#awaitRenewal)
    else if (this.#outageIds?.has(instance.id) && isWorthProbing(known))
      checks.push(this.#probeStored)
    if (known.hasRefused && known.lease !== 0n) checks.push(this.#forgetRefusal)
    return checks
  }

  #followClaims(known: KnownInstance): Stop {
    const onTaken = () => this.#observe(known.instance.id, { presence: 'taken' })
    return this.#shared.claims.followInstance(known, onTaken)
  }

  #readLease({ instance, lease }: KnownInstance): Stop {
    let isStopped = false
    void this.#shared.hasLeaseEnded(lease).then((hasEnded) => {
      if (!isStopped) this.#observe(instance.id, { listing: hasEnded ? 'vanished' : 'deleted' })
    })
    return () => {
      isStopped = true
    }
  }

  #probe({ instance }: KnownInstance): Stop {
    return this.#shared.probe(instance, (result) => {
      if (result === 'refused') this.#observe(instance.id, { hasRefused: true })
      else this.#observe(instance.id, { presence: result === 'unreachable' ? 'failed' : result })
    })
  }

  /** A check of its own, so that a probe beyond the limit is tried again when it is needed. */
  #probeOnce(known: KnownInstance): Stop {
    return this.#probe(known)
  }

  #forgetRefusal({ instance, lease }: KnownInstance): Stop {
    const controller = new AbortController()
    const renewal = () => waitForRenewal(this.#shared.client, lease, controller.signal)
    void renewal()
      .then(renewal)
      .then(() => controller.signal.aborted || this.#observe(instance.id, { hasRefused: false }))
    return () => controller.abort()
  }

  #probeStored({ instance }: KnownInstance): Stop {
    return this.#shared.probe(instance, (result) => {
      if (result === 'refused') this.#observe(instance.id, { presence: 'failed', hasRefused: true })
      if (result === 'foreign') this.#observe(instance.id, { presence: result })
    })
  }

  #awaitRenewal({ instance, lease, presence }: KnownInstance): Stop {
    const { client } = this.#shared
    const controller = new AbortController()
    const renewal = waitForRenewal(client, lease, controller.signal).then(async () => {
      if (presence === 'failed') await waitForRenewal(client, lease, controller.signal)
      if (!controller.signal.aborted) this.#observe(instance.id, { presence: 'unknown' })
    })
    if (presence === 'taken') {
      const wait: Promise<unknown> = waitAtMost(client, renewal, RETURN_MS).then(() =>
        this.#returns.delete(wait),
      )
      this.#returns.add(wait)
    }
    return () => controller.abort()
  }

  #observe(...facts: Parameters<KnownInstances['observe']>): void {
    if (this.#isClosed) return
    this.#known.observe(...facts)
    this.#options.onResult()
  }
}

/** A standby gets no requests, an ingress answers for any instance, and only a lease can show a return. */
function isWorthProbing(known: KnownInstance): boolean {
  const { instance, lease } = known
  const getsRequests = instance.status === 'up' && instance.weight > 0
  return getsRequests && lease !== 0n && speaksHttp(known) && !mayBeVirtualHost(instance)
}
