/**
 * Tells pending requests when their instance has frozen or become unreachable.
 *
 * A missing registration does not prove that: the instance may be closing, or be cut off from the
 * store only. So the monitor connects to it and hangs up. A running server of any protocol then
 * closes its end, and a closing one refuses the connection. If the connection only stays open, the host
 * is alive and the process is blocked, and its requests wait for `blockedMsMax`. TCP keepalives show if the
 * host dies meanwhile.
 */

import { connect, isIP, type Socket } from 'node:net'
import type { Timer } from '../../../client/index.js'
import { hasSameAddress, hostPort, type Instance } from '../instance.js'
import type { Service } from '../service.js'

const CHECK_INTERVAL_MS = 250
/** Idle time before TCP keepalives begin. Ten more seconds without a reply end the connection. */
const KEEP_ALIVE_MS = 1_000
/** How long an instance may be silent once its key has vanished, in milliseconds. */
const VANISHED_SILENCE_MS = 2_000
/** The same if it has left on purpose, or if the store cannot be reached. */
const SILENCE_MS = 10_000

/** Silence after which the requests to a vanished instance move. It allows for one lost packet. */
const MOVE_MS = 1_750

/** A request that waits for an instance. */
export interface PendingRequest {
  /** Called repeatedly while the instance has vanished, and its host accepts no connection. */
  onVanished?(): void
  /** Must end the request. */
  onSilent(): void
}

/** The monitors that have requests, by view and instance. */
const monitors = new WeakMap<Service, Map<string, SilenceMonitor>>()

/** Watches one instance while requests to it are pending. */
export class SilenceMonitor {
  readonly #service: Service
  readonly #instance: Instance
  readonly #requests = new Set<PendingRequest>()
  #hasLeftOnPurpose = false
  /** Counted in checks, so that a pause of this process is not taken for silence. */
  #silentMs = 0
  #silentMsMax = 0
  #probe: Socket | undefined
  #isHostAlive = false
  #hasRefused = false
  #isLookingUp = false
  #timer: Timer

  private constructor(service: Service, instance: Instance) {
    this.#service = service
    this.#instance = instance
    this.#timer = this.#scheduleCheck()
  }

  /** Adds a request to the monitor of its instance. Call {@link remove} when it has ended. */
  static add(service: Service, instance: Instance, request: PendingRequest): SilenceMonitor {
    const byInstance = monitors.get(service) ?? SilenceMonitor.#follow(service)
    const key = toKey(instance)
    const monitor = byInstance.get(key) ?? new SilenceMonitor(service, instance)
    byInstance.set(key, monitor)
    monitor.#requests.add(request)
    return monitor
  }

  static #follow(service: Service): Map<string, SilenceMonitor> {
    const byInstance = new Map<string, SilenceMonitor>()
    monitors.set(service, byInstance)
    service.on('down', (instance) => {
      const monitor = byInstance.get(toKey(instance))
      if (monitor !== undefined) monitor.#hasLeftOnPurpose = instance.status === 'down'
    })
    return byInstance
  }

  /** Idempotent. */
  remove(request: PendingRequest): void {
    if (!this.#requests.delete(request) || this.#requests.size > 0) return
    this.#timer.cancel()
    this.reset()
    monitors.get(this.#service)!.delete(toKey(this.#instance))
  }

  /** Starts to measure the silence again. Call it when the instance has sent something. */
  reset(): void {
    this.#silentMs = 0
    this.#isHostAlive = false
    this.#probe?.destroy()
    this.#probe = undefined
  }

  #scheduleCheck(): Timer {
    return this.#service.client.clock.after(CHECK_INTERVAL_MS, () => {
      this.#timer = this.#scheduleCheck()
      this.#check()
    })
  }

  #check(): void {
    const stored = this.#service.findStored(this.#instance.id)
    const isStored = stored !== undefined && hasSameAddress(stored, this.#instance)
    const hasVanished = !isStored && !this.#hasLeftOnPurpose
    const silentMsMax = hasVanished ? VANISHED_SILENCE_MS : SILENCE_MS
    if (silentMsMax !== this.#silentMsMax || (isStored && this.#service.connected)) this.reset()
    this.#silentMsMax = silentMsMax
    this.#silentMs += CHECK_INTERVAL_MS
    if (this.#silentMs >= silentMsMax / 4) this.#probe ??= this.#startProbe(hasVanished)
    // The lookup of a host name has its own time limit.
    if (this.#isLookingUp && this.#probe !== undefined) this.#silentMs -= CHECK_INTERVAL_MS
    if (this.#isHostAlive && this.#silentMs < this.#service.blockedMsMax) return
    if (this.#silentMs >= silentMsMax) {
      this.reset()
      for (const request of [...this.#requests]) request.onSilent()
    } else if (hasVanished && (this.#hasRefused || this.#silentMs >= MOVE_MS))
      for (const request of [...this.#requests]) request.onVanished?.()
  }

  #startProbe(hasVanished: boolean): Socket {
    const { address: host, port } = this.#instance
    this.#isLookingUp = isIP(host) === 0
    return connect({ host, port, keepAlive: true, keepAliveInitialDelay: KEEP_ALIVE_MS })
      .on('lookup', () => {
        this.#isLookingUp = false
      })
      .on('connect', () => {
        this.#isHostAlive = true
        this.#hasRefused = false
      })
      .on('data', () => this.reset())
      .on('end', () => this.reset())
      .on('error', ({ code = '' }: NodeJS.ErrnoException) => {
        this.#isHostAlive = false
        this.#hasRefused = code === 'ECONNREFUSED'
        // An instance can lose its DNS name while it is still closing.
        const isUnreachable = /UNREACH|TIMEDOUT/.test(code) || (hasVanished && code === 'ENOTFOUND')
        if (!isUnreachable) this.reset()
      })
      .end()
  }
}

/** Returns the message for a request that was given up. */
export function describeSilence(instance: Instance): string {
  return `The instance '${instance.id}' of the service '${instance.name}' at ${hostPort(instance)} has stopped responding. Check whether the request had an effect before you repeat it.`
}

function toKey(instance: Instance): string {
  return `${instance.id}/${hostPort(instance)}`
}
