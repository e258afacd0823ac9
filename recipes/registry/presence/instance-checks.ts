/**
 * Finds the listing and the presence of the instances that the store does not vouch for.
 *
 * | instance | check |
 * | --- | --- |
 * | is missing | whether its lease lives |
 * | is not registered, and gets requests, or would if it answered | a probe, and the outcomes of requests |
 * | is registered, but the store cannot be reached | a probe, which can only find that it has ended |
 * | is registered, but has ended | its lease: renewals show that its process is alive after all |
 * | is registered, but another service has registered its address | the same |
 * | gets requests although it is in doubt | also the addresses that others have registered |
 */

import type { Timer } from '../../../client/index.js'
import { runInCleanContext } from '../../../client/internal.js'
import { waitAtMost } from '../../core/waiting/time-limit.js'
import { mayBeVirtualHost } from '../host/http-addressing.js'
import { hasSameAddress, type Instance } from '../instance.js'
import type { Presence } from '../instance-rule.js'
import type { KnownInstance, KnownInstances } from '../known-instances.js'
import { CallEvidence } from './call-evidence.js'
import { waitForRenewal } from './lease-renewal.js'
import type { ProbeResult } from './probe.js'
import type { SharedChecks } from './shared-checks.js'

/** Time without the store after which registered instances are probed, in milliseconds. */
const OUTAGE_MS = 2_000
/** Upper bound on the instances of a service that are probed in an outage. */
const OUTAGE_PROBES_MAX = 64
/** How long requests wait for an instance whose address may be shared, in milliseconds. */
const RETURN_MS = 6_000
/** Other servers can take empty connections for an attack. MySQL blocks the machine that opens them. */
const PROBED_PROTOCOL = /^(https?|grpcs?)$/i

/** Options for {@link InstanceChecks}. */
export interface InstanceChecksOptions {
  /** Name of the service. */
  readonly name: string
  /** Called after a check has changed the known instances. */
  onResult(): void
  /** Whether the store can be reached. */
  isConnected(): boolean
  /** For exporters, which may have no route to the instances: `unreachable` counts as `unknown`. */
  readonly mayLackRoute?: boolean
}

type Stop = () => void
type Check = (this: InstanceChecks, known: KnownInstance) => Stop

/** The checks for the instances of one service. */
export class InstanceChecks {
  readonly evidence: CallEvidence
  readonly #shared: SharedChecks
  readonly #known: KnownInstances
  readonly #options: InstanceChecksOptions
  readonly #running = new Map<string, Map<Check, Stop>>()
  readonly #stopFollowing: Stop | undefined
  /** A late renewal can bring back a dead instance, whose next refusal must count too. */
  readonly #haveListened = new WeakSet<Instance>()
  /** The instances whose probe has last found them answering. */
  readonly #answering = new WeakSet<Instance>()
  /** The instances that have greeted a probe in another protocol than they have registered. */
  readonly #foreign = new WeakSet<Instance>()
  readonly #returns = new Set<Promise<unknown>>()
  #outageIds: ReadonlySet<string> | undefined
  #outageTimer: Timer | undefined
  #isClosed = false

  constructor(shared: SharedChecks, known: KnownInstances, options: InstanceChecksOptions) {
    this.#shared = shared
    this.#known = known
    this.#options = options
    const { seesResponses } = known.protection
    this.evidence = new CallEvidence(known, seesResponses, {
      onResponse: (id) => {
        // A program may report a proxy's error page as a success. That must not cost other requests.
        if (seesResponses || !known.hasSureInstances) known.extend(id, shared.client.clock.now())
      },
      onChange: (id) => this.#reassess(id),
    })
    known.onChange = (id) => this.#follow(id)
    const onTaken = (id: string) => this.#observe(id, 'taken')
    this.#stopFollowing = shared.dial && shared.claims.followService(options.name, onTaken)
  }

  /** Set while an instance whose address was taken may soon show that it is alive. Never rejects. */
  get pendingReturn(): Promise<unknown> | undefined {
    return this.#returns.size > 0 ? Promise.race(this.#returns) : undefined
  }

  /** Records that an instance accepts no connection. */
  reportRefusal(instance: Instance, hasResponded = true): void {
    const known = this.#known.find(instance.id)
    if (known === undefined || !hasSameAddress(known.instance, instance)) return
    // An instance that has never responded may have registered before it listens.
    if (hasResponded) this.#haveListened.add(known.instance)
    if (!this.#haveListened.has(known.instance)) return
    // Without a lease, nothing could show that the instance is back.
    if (known.presence !== 'taken' && known.lease !== 0n) this.#observe(instance.id, 'ended')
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

  #chooseChecks({ instance, listing, presence }: KnownInstance): Check[] {
    const { id } = instance
    const checks: Check[] = this.#known.isProtected(id) ? [this.#followClaims] : []
    if (listing === 'missing') checks.push(this.#readLease)
    if (listing !== 'registered') {
      const isForgiven = presence === 'failing' && !this.evidence.hasFailed(instance)
      if ((this.#known.isWanted(id) || isForgiven) && this.#canProbe(instance))
        checks.push(this.#probeUnregistered)
    } else if (presence === 'ended' || presence === 'taken') checks.push(this.#awaitRenewal)
    else if (instance.status === 'up' && this.#outageIds?.has(id) && this.#canProbe(instance))
      checks.push(this.#probeStored)
    return checks
  }

  #canProbe(instance: Instance): boolean {
    const isHttp = this.#known.protection.seesResponses || PROBED_PROTOCOL.test(instance.protocol)
    // A standby gets no requests, and an ingress answers for any instance.
    const isUseful = instance.weight > 0 && !mayBeVirtualHost(instance)
    return this.#shared.dial !== undefined && isHttp && isUseful && !this.#foreign.has(instance)
  }

  #followClaims(known: KnownInstance): Stop {
    return this.#shared.claims.followInstance(known, () =>
      this.#observe(known.instance.id, 'taken'),
    )
  }

  #readLease({ instance, lease }: KnownInstance): Stop {
    let isStopped = false
    void this.#shared.hasLeaseEnded(lease).then((hasEnded) => {
      if (isStopped) return
      this.#known.explain(instance.id, hasEnded ? 'vanished' : 'deleted', this.#assess(instance))
      this.#options.onResult()
    })
    return () => {
      isStopped = true
    }
  }

  #probeUnregistered({ instance }: KnownInstance): Stop {
    const { id } = instance
    const stop = this.#probe(instance, (result) => {
      if (result === 'ended' || (result === 'unreachable' && !this.#options.mayLackRoute))
        return this.#observe(id, result)
      this.#answering[result === 'answering' ? 'add' : 'delete'](instance)
      this.#reassess(id)
      // Only a caller that would see the errors of a proxy may keep an instance for its open port.
      const isAlive = result === 'answering' && !this.evidence.seemsDead(instance)
      if (isAlive && this.#known.protection.seesResponses)
        this.#known.extend(id, this.#shared.client.clock.now())
    })
    return () => {
      stop()
      this.evidence.distrust(instance)
      if (this.#answering.delete(instance)) queueMicrotask(() => this.#reassess(id))
    }
  }

  #probeStored({ instance }: KnownInstance): Stop {
    return this.#probe(instance, (result) => {
      if (result === 'ended') this.reportRefusal(instance)
    })
  }

  #probe(instance: Instance, report: (result: ProbeResult) => void): Stop {
    return this.#shared.probe(instance, (result) => {
      if (result === 'foreign') this.#foreign.add(instance)
      report(result)
    })
  }

  #awaitRenewal({ instance, lease, presence }: KnownInstance): Stop {
    const { client } = this.#shared
    const controller = new AbortController()
    const renewal = waitForRenewal(client, lease, controller.signal).then(async () => {
      if (presence === 'ended') await waitForRenewal(client, lease, controller.signal)
      if (!controller.signal.aborted) this.#observe(instance.id, 'unknown')
    })
    if (presence === 'taken') {
      const wait: Promise<unknown> = waitAtMost(client, renewal, RETURN_MS).then(() =>
        this.#returns.delete(wait),
      )
      this.#returns.add(wait)
    }
    return () => controller.abort()
  }

  /** Returns the presence of an instance that is not registered. */
  #assess(instance: Instance): Presence {
    if (this.evidence.hasFailed(instance)) return 'failing'
    const isAssumed = this.#known.protection.isThresholdChosen && !this.#canProbe(instance)
    return isAssumed || this.#answering.has(instance) ? 'answering' : 'unknown'
  }

  #reassess(id: string): void {
    const known = this.#known.find(id)
    if (known === undefined || known.listing === 'registered') return
    const presence = this.#assess(known.instance)
    if (presence !== known.presence) this.#observe(id, presence)
  }

  #observe(id: string, presence: Presence): void {
    if (this.#isClosed) return
    this.#known.observe(id, presence)
    this.#options.onResult()
  }
}
