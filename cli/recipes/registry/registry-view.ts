/** The instances of all services of a registry, with the vanished ones as a last resort. */

import { isIP } from 'node:net'
import type { Cache, Keyspace, KeyValue } from '../../../client/index.js'
import { messageOf, sleep } from '../../../client/internal.js'
import { isRefusal } from '../../../doctor/internal.js'
import {
  FailureReporter,
  findAddressProblem,
  type Instance,
  InstanceChecks,
  KnownInstances,
  readInstance,
  resolveProtection,
  SharedChecks,
} from '../../../recipes/internal.js'
import { keepRunning, visitInSlices } from './background.js'
import { toLabel } from './names.js'
import { explainRefusal } from './registry-client.js'

/** The state of an instance. */
export interface InstanceState {
  /** The service's name in DNS and Traefik. */
  readonly label: string
  readonly instance: Instance
  /** False also if the instance has left. */
  readonly isUp: boolean
}

/** Receives the changes of a view. */
export interface ViewListener {
  onInstance(state: InstanceState): void
  /** Called once, when {@link RegistryView.isInDoubt} becomes false for all labels. */
  onDoubtEnded(): void
}

interface ViewedService {
  readonly label: string
  readonly known: KnownInstances
  readonly checks: InstanceChecks
}

/** Resolution of the protection's time limit, in milliseconds. */
const TICK_MS = 250
const HOST_NAME = /^(?=.{1,253}$)([\w-]{1,63}\.)*[\w-]{1,63}\.?$/

/** Follows all keys of a registry. Each change costs the same, however many instances there are. */
export class RegistryView {
  readonly client: Keyspace
  /** Prefix of the registry, with a final slash. */
  readonly prefix: string
  readonly #shared: SharedChecks
  readonly #protection: ReturnType<typeof resolveProtection>
  readonly #protectMs: number
  readonly #services = new Map<string, ViewedService>()
  /** Names of the services that have vanished instances. */
  readonly #expiring = new Set<string>()
  readonly #listeners = new Set<ViewListener>()
  /** Labels that have had an instance. Undefined after the first `protectMs`. */
  #seenLabels: Set<string> | undefined = new Set()
  /** Set while the view has all keys of the cache. */
  #cache: Cache | undefined
  #isConnected = false
  /** Time for which the view has been connected. Instances cannot register in an outage. */
  #connectedMs = 0

  /** @param protectMs the option of a `Service`. */
  constructor(client: Keyspace, prefix: string, protectMs: number | undefined) {
    this.client = client
    this.prefix = `${prefix}/`
    this.#shared = new SharedChecks(client, prefix)
    this.#protection = resolveProtection({ protectMs })
    this.#protectMs = this.#protection.shortMs
  }

  /** Follows the registry until the signal aborts. @throws {CliError} if the user is refused. */
  async run(signal: AbortSignal): Promise<void> {
    const permission = `read on the prefix '${this.prefix}'`
    const following = keepRunning(this.client, signal, {
      label: 'Reading the registry',
      run: (onWorking) => this.#follow(signal, onWorking),
      explain: (error) =>
        isRefusal(error) ? explainRefusal(error, 'read the registry', permission) : undefined,
    })
    try {
      await Promise.all([following, this.#expireInstances(signal)])
    } finally {
      for (const { checks } of this.#services.values()) checks.close()
      this.#shared.close()
    }
  }

  /**
   * Resolves when the view includes every write that completed before the call.
   *
   * @throws {ConclaveError} if the cluster does not respond, or the signal aborts.
   */
  async catchUp(signal: AbortSignal): Promise<void> {
    while (this.#cache === undefined) {
      await sleep(this.client.clock, TICK_MS / 5, signal)
      signal.throwIfAborted()
    }
    await this.#cache.get(this.prefix, { consistent: true, signal })
  }

  /** Reports all instances, and then each change until the signal aborts. */
  async subscribe(listener: ViewListener, signal: AbortSignal): Promise<void> {
    signal.throwIfAborted()
    this.#listeners.add(listener)
    signal.addEventListener('abort', () => this.#listeners.delete(listener), { once: true })
    await visitInSlices(this.client, this.#listInstances(), (state) => listener.onInstance(state))
  }

  /**
   * Whether the instances of a label may have vanished together just before this process started.
   * What an earlier exporter wrote for them then stays.
   */
  isInDoubt(label: string): boolean {
    return this.#protectMs > 0 && this.#seenLabels?.has(label) === false
  }

  *#listInstances(): Iterable<InstanceState> {
    for (const { label, known } of this.#services.values())
      for (const instance of known.shown.values())
        yield { label, instance, isUp: instance.status === 'up' }
  }

  /** Reads and watches the keys. Rejects when the cache ends. */
  async #follow(signal: AbortSignal, onWorking: () => void): Promise<void> {
    const { client, prefix } = this
    const reporter = new FailureReporter(client, 'Reading the registry')
    const cache = client.cache(prefix, { signal })
    const ended = new Promise<void>((resolve) => cache.on('end', () => resolve()))
    cache
      .on('change', ({ keyString, after }) => this.#apply(keyString, after))
      .on('disconnected', (error) => {
        this.#isConnected = false
        reporter.reportDisconnect(error)
      })
      .on('reconnected', () => {
        this.#isConnected = true
        reporter.reportRecovery()
      })
    try {
      await cache.ready()
      this.#isConnected = true
      // A key can change between two slices, so each one is read again.
      const refresh = (key: string) => this.#apply(key, cache.get(key))
      const earlier = [...this.#services].flatMap(([name, { known }]) =>
        known.storedIds.map((id) => `${prefix}${name}/${id}`),
      )
      await visitInSlices(client, cache.entries(), ([key]) => refresh(key))
      await visitInSlices(client, earlier, refresh)
      this.#cache = cache
      onWorking()
      await ended
      await cache.ready()
    } finally {
      this.#cache = undefined
      reporter.close()
      cache.close()
    }
  }

  #apply(key: string, kv: KeyValue | undefined): void {
    const [, name, id] = /^([^/]+)\/(.*)$/s.exec(key.slice(this.prefix.length)) ?? []
    if (name === undefined || id === undefined) return
    const instance = kv && this.#parse(name, id, kv)
    const known = this.#services.get(name)?.known
    if (instance !== undefined) (known ?? this.#addService(name)).put(instance, kv!.lease)
    else if (kv !== undefined || this.#protectMs === 0) known?.withdraw(id)
    else known?.remove(id, this.#connectedMs)
    this.#tidy(name)
  }

  #parse(name: string, id: string, kv: KeyValue): Instance | undefined {
    try {
      const instance = readInstance(name, id, kv.text())
      const { address } = instance
      const isWellFormed = isIP(address) !== 0 || HOST_NAME.test(address)
      const problem = findAddressProblem(address) ?? (isWellFormed ? '' : 'is not a host name.')
      if (problem === '') return instance
      this.client.log?.warn(`Skipped '${kv.keyString}': its address '${address}' ${problem}`)
    } catch (error) {
      this.client.log?.warn(`Skipped '${kv.keyString}': ${messageOf(error)}`)
    }
    return undefined
  }

  #addService(name: string): KnownInstances {
    const label = toLabel(name)
    const known = new KnownInstances(this.#protection, (event, instance) => {
      const state = { label, instance, isUp: event !== 'down' && instance.status === 'up' }
      for (const listener of this.#listeners) listener.onInstance(state)
    })
    const options = { onResult: () => this.#tidy(name), isConnected: () => this.#isConnected }
    const checks = new InstanceChecks(this.#shared, known, { ...options, name })
    this.#services.set(name, { label, known, checks })
    this.#seenLabels?.add(label)
    return known
  }

  /** Notes whether a service has vanished instances, and forgets it if it has none at all. */
  #tidy(name: string): void {
    const known = this.#services.get(name)?.known
    if (known?.nextExpiryMs !== undefined) this.#expiring.add(name)
    else {
      this.#expiring.delete(name)
      if (known?.shown.size !== 0) return
      this.#services.get(name)!.checks.close()
      this.#services.delete(name)
    }
  }

  async #expireInstances(signal: AbortSignal): Promise<void> {
    while (!signal.aborted) {
      await sleep(this.client.clock, TICK_MS, signal)
      if (this.#cache === undefined || !this.#isConnected) continue
      this.#connectedMs += TICK_MS
      await visitInSlices(this.client, this.#expiring, (name) => {
        this.#services.get(name)?.known.expire(this.#connectedMs)
        this.#tidy(name)
      })
      if (this.#seenLabels === undefined || this.#connectedMs < this.#protectMs) continue
      this.#seenLabels = undefined
      for (const listener of this.#listeners) listener.onDoubtEnded()
    }
  }
}
