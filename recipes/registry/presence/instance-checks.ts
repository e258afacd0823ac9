/**
 * Finds the presence of the instances that the store does not vouch for.
 *
 * | instance | check |
 * | --- | --- |
 * | has vanished | a probe, until it has not answered for `silentMsMax` |
 * | is registered, but the store cannot be reached | a probe, which can only find that it has ended |
 * | is registered, but has ended | its lease: a renewal shows that its process is alive after all |
 * | is registered, but another service has registered its address | the same |
 * | gets requests although it is in doubt | also the addresses that others have registered |
 */

import type { Timer } from '../../../client/index.js'
import { runInCleanContext } from '../../../client/internal.js'
import { hasSameAddress, type Instance } from '../instance.js'
import type { Presence } from '../instance-rule.js'
import type { KnownInstance, KnownInstances } from '../known-instances.js'
import { waitForRenewal } from './lease-renewal.js'
import type { SharedChecks } from './shared-checks.js'

/** Time without the store after which registered instances are probed, in milliseconds. */
const OUTAGE_MS = 2_000
/** Upper bound on the instances of a service that are probed in an outage. */
const OUTAGE_PROBES_MAX = 64

/** Options for {@link InstanceChecks}. */
export interface InstanceChecksOptions {
  /** Name of the service. */
  readonly name: string
  /** Called after a check has changed the known instances. */
  onResult(): void
  /** Whether the store can be reached. */
  isConnected(): boolean
  /** For exporters, which may have no route to the instances: `unreachable` counts as `silent`. */
  readonly mayLackRoute?: boolean
}

type Stop = () => void

/** The checks for the instances of one service. */
export class InstanceChecks {
  readonly #shared: SharedChecks
  readonly #known: KnownInstances
  readonly #options: InstanceChecksOptions
  readonly #checks = new Map<string, { readonly start: unknown; readonly stop: Stop }>()
  readonly #claims = new Map<string, Stop>()
  readonly #stopFollowing: Stop | undefined
  /** A late renewal can bring back a dead instance, whose next refusal must count too. */
  readonly #haveListened = new WeakSet<Instance>()
  #outageIds: ReadonlySet<string> | undefined
  #outageTimer: Timer | undefined

  constructor(shared: SharedChecks, known: KnownInstances, options: InstanceChecksOptions) {
    this.#shared = shared
    this.#known = known
    this.#options = options
    known.onChange = (id) => this.#follow(id)
    const onTaken = (id: string) => this.#observe(id, 'taken')
    this.#stopFollowing = shared.dial && shared.claims.followService(options.name, onTaken)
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
    this.#known.onChange = () => {}
    this.#stopFollowing?.()
    this.#outageTimer?.cancel()
    for (const { stop } of this.#checks.values()) stop()
    for (const stop of this.#claims.values()) stop()
  }

  #probeRegistered(ids: readonly string[]): void {
    const before = this.#outageIds ?? []
    this.#outageIds = new Set(ids)
    for (const id of [...before, ...ids]) this.#follow(id)
  }

  /** Starts and stops the checks of an instance, according to its state. */
  #follow(id: string): void {
    const known = this.#known.find(id)
    const start = known && this.#chooseCheck(known)
    if (this.#checks.get(id)?.start !== start) {
      this.#checks.get(id)?.stop()
      if (start === undefined) this.#checks.delete(id)
      else this.#checks.set(id, { start, stop: runInCleanContext(() => start.call(this, known!)) })
    }
    if (!this.#known.isProtected(id)) {
      this.#claims.get(id)?.()
      this.#claims.delete(id)
    } else if (!this.#claims.has(id)) {
      const onTaken = () => this.#observe(id, 'taken')
      this.#claims.set(id, this.#shared.claims.followInstance(known!, onTaken))
    }
  }

  #chooseCheck({ instance, listing, presence }: KnownInstance) {
    if (listing === 'vanished') return this.#probeVanished
    if (presence === 'ended' || presence === 'taken') return this.#checkLease
    return instance.status === 'up' && this.#outageIds?.has(instance.id)
      ? this.#probeStored
      : undefined
  }

  #probeVanished({ instance }: KnownInstance): Stop {
    const { id } = instance
    const { client, dial } = this.#shared
    let timer: Timer | undefined
    const limitSilence = (ms = this.#known.protection.silentMsMax) => {
      timer?.cancel()
      // Instances cannot register again in an outage.
      timer = client.clock.after(ms, () =>
        this.#options.isConnected() ? this.#observe(id, 'unreachable') : limitSilence(OUTAGE_MS),
      )
      timer.release?.()
    }
    // Without probes, the threshold alone decides.
    if (dial === undefined) queueMicrotask(() => this.#assumeAnswering(id))
    else limitSilence()
    const stop = this.#shared.probe(instance, (presence) => {
      if (presence === 'answering') limitSilence()
      const isExcused = presence === 'unreachable' && this.#options.mayLackRoute
      this.#observe(id, isExcused ? 'silent' : presence)
    })
    return () => {
      timer?.cancel()
      stop()
    }
  }

  #assumeAnswering(id: string): void {
    if (this.#known.find(id)?.listing === 'vanished') this.#observe(id, 'answering')
  }

  #probeStored({ instance }: KnownInstance): Stop {
    return this.#shared.probe(instance, (presence) => {
      if (presence === 'ended') this.reportRefusal(instance)
    })
  }

  #checkLease({ instance, lease }: KnownInstance): Stop {
    const controller = new AbortController()
    void waitForRenewal(this.#shared.client, lease, controller.signal).then(() => {
      if (!controller.signal.aborted) this.#observe(instance.id, 'unknown')
    })
    return () => controller.abort()
  }

  #observe(id: string, presence: Presence): void {
    this.#known.observe(id, presence)
    this.#options.onResult()
  }
}
