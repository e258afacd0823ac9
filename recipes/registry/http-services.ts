/**
 * The views of the services that a dispatcher uses, by the name in the URL.
 *
 * A view opens at the first request and closes when it is no longer used. Empty views, such as
 * those of mistyped names, close soon. The others stay long, because they keep requests working
 * while the store is unreachable.
 */

import { domainToUnicode } from 'node:url'
import { type Clock, ConclaveError, type Timer } from '../../client/index.js'
import { hasCode } from '../core/errors.js'
import { waitForCluster } from '../core/waiting/time-limit.js'
import { findSpellings } from './find-spellings.js'
import type { Registry } from './registry.js'
import type { Service } from './service.js'
import type { ServiceOptions } from './service-options.js'

/** How long an unused view stays open if it has no instances, in milliseconds. */
export const EMPTY_IDLE_MS = 5_000
/** How long an unused view stays open if it has instances, in milliseconds. */
export const IDLE_MS = 3_600_000
/** Upper bound on the empty views that no request waits for. */
export const EMPTY_VIEWS_MAX = 32
/** Shortest time between two searches for other spellings of one name, in milliseconds. */
const SEARCH_INTERVAL_MS = 1_000

/** The protocols of the instances that HTTP clients call. */
export const HTTP_PROTOCOLS = ['http', 'https']

/** The name of a service, as a request gives it. */
export interface RequestedName {
  readonly name: string
  /** Whether it is part of a host name, which URLs change to lower case and to Punycode. */
  readonly isHost: boolean
}

interface Entry {
  readonly service: Service
  usedAtMs: number
  /** Number of requests that wait for the view. */
  waiting: number
  /** Whether the name has had an instance, and so cannot stand for another spelling. */
  isExact: boolean
  /** The last search for the registered spelling of the name. */
  search?: { readonly result: Promise<string | undefined>; untilMs: number }
  /** The registered spelling, if it differs. */
  spelling?: string | undefined
}

/** Opens and closes views on demand. */
export class HttpServices {
  readonly #registry: Registry
  readonly #options: ServiceOptions
  readonly #readyTimeoutMs: number
  readonly #protocols: readonly string[] | undefined
  readonly #entries = new Map<string, Entry>()
  /** Entries that were empty when they were last looked at, oldest first. */
  readonly #empty = new Set<Entry>()
  #sweepTimer: Timer | undefined
  #isClosed = false

  /** @param protocols if set, only instances that have one of these or none are used. */
  constructor(
    registry: Registry,
    options: ServiceOptions,
    readyTimeoutMs: number,
    protocols?: readonly string[],
  ) {
    this.#protocols = protocols
    this.#registry = registry
    this.#options = options
    this.#readyTimeoutMs = readyTimeoutMs
  }

  get clock(): Clock {
    return this.#registry.client.clock
  }

  /** Returns the view for a name if it is loaded and has instances. */
  find({ name, isHost }: RequestedName): Service | undefined {
    let entry = this.#use(name)
    if (isHost && entry?.isExact === false && entry.spelling !== undefined)
      entry = this.#use(entry.spelling)
    return entry !== undefined && entry.service.size > 0 ? entry.service : undefined
  }

  /**
   * Loads the view for a name, and calls `use` with it while it is certain to be open.
   *
   * @param timeoutMs limits each wait for the cluster. Default: that of the constructor.
   * @throws {ConclaveError} `unavailable`: the spelling is ambiguous or cannot be looked up; the
   *   errors of `Service.ready`.
   */
  async load<T>(
    { name, isHost }: RequestedName,
    use: (service: Service) => T | Promise<T>,
    timeoutMs = this.#readyTimeoutMs,
  ): Promise<T> {
    const entry = this.#use(name) ?? this.#open(name)
    entry.waiting++
    try {
      await entry.service.ready({ timeoutMs })
      const spelling = await this.#findSpelling(entry, isHost, timeoutMs)
      if (spelling === undefined || spelling === name) return use(entry.service)
      return await this.load({ name: spelling, isHost: false }, use, timeoutMs)
    } finally {
      entry.waiting--
      this.#limitEmptyViews(entry)
    }
  }

  close(): void {
    this.#isClosed = true
    this.#sweepTimer?.cancel()
    for (const { service } of this.#entries.values()) service.close()
  }

  #use(name: string): Entry | undefined {
    const entry = this.#entries.get(name)
    if (entry !== undefined) entry.usedAtMs = this.clock.now()
    return entry
  }

  #open(name: string): Entry {
    if (this.#isClosed)
      throw new ConclaveError('closed', 'The dispatcher is closed. Create a new one.')
    const service = this.#registry.service(name, this.#options, this.#protocols)
    const usedAtMs = service.client.clock.now()
    const entry: Entry = { service, usedAtMs, waiting: 0, isExact: false }
    this.#entries.set(name, entry)
    service.on('up', () => {
      entry.isExact = true
    })
    service.on('down', () => this.#limitEmptyViews(entry))
    service.onClose(() => {
      this.#entries.delete(name)
      this.#empty.delete(entry)
    })
    this.#scheduleSweep()
    return entry
  }

  async #findSpelling(
    entry: Entry,
    isHost: boolean,
    timeoutMs: number,
  ): Promise<string | undefined> {
    const { client, name, connected } = entry.service
    if (entry.isExact) return undefined
    if (!isHost) return decodeName(name)
    if (!connected) return entry.spelling
    if (entry.search === undefined || client.clock.now() >= entry.search.untilMs) {
      const result = this.#search(name).finally(() => {
        entry.search!.untilMs = client.clock.now() + SEARCH_INTERVAL_MS
      })
      entry.search = { result, untilMs: Number.POSITIVE_INFINITY }
    }
    const message = `The cluster did not respond within ${timeoutMs} ms to the search for the service '${name}'. Check the endpoints and the cluster.`
    const { result } = entry.search
    // The search has a limit of its own, and other requests may share it.
    if (timeoutMs < this.#readyTimeoutMs && !(await waitForCluster(client, result, timeoutMs)))
      throw new ConclaveError('deadline-exceeded', message)
    entry.spelling = await result
    return entry.spelling
  }

  async #search(host: string): Promise<string | undefined> {
    const name = host.includes('xn--') ? domainToUnicode(host) || host : host
    const advice = "Register the service in lower case, or use the origin 'svc://<exact name>'."
    const found = await findSpellings(this.#registry, name, this.#readyTimeoutMs).catch((cause) => {
      if (!hasCode(cause, 'permission-denied')) throw cause
      const message = `No instance of the service '${name}' is registered, and this user may not look for the name in another case. ${advice}`
      throw new ConclaveError('unavailable', message, { cause })
    })
    if (found.length < 2) return found[0]
    throw new ConclaveError(
      'unavailable',
      `The host name '${name}' matches both services '${found[0]}' and '${found[1]}'. ${advice}`,
    )
  }

  #isEmpty({ service, spelling = '' }: Entry): boolean {
    return service.size === 0 && !this.#entries.get(spelling)?.service.size
  }

  #limitEmptyViews(entry: Entry): void {
    this.#empty.delete(entry)
    if (this.#entries.get(entry.service.name) !== entry || !this.#isEmpty(entry)) return
    this.#empty.add(entry)
    if (this.#empty.size <= EMPTY_VIEWS_MAX) return
    const oldest: Entry = this.#empty.values().next().value!
    this.#empty.delete(oldest)
    if (oldest.waiting === 0 && this.#isEmpty(oldest)) oldest.service.close()
  }

  #scheduleSweep(): void {
    const { clock } = this
    this.#sweepTimer ??= clock.after(EMPTY_IDLE_MS, () => {
      this.#sweepTimer = undefined
      for (const entry of this.#entries.values())
        if (this.#hasExpired(entry, clock.now() - entry.usedAtMs)) entry.service.close()
      if (this.#entries.size > 0) this.#scheduleSweep()
    })
  }

  #hasExpired(entry: Entry, idleMs: number): boolean {
    if (entry.waiting > 0 || idleMs < EMPTY_IDLE_MS) return false
    return this.#isEmpty(entry) || (idleMs >= IDLE_MS && entry.service.connected)
  }
}

/** Undoes the escapes that a `URL` adds to the name in `svc://<name>`. */
function decodeName(name: string): string | undefined {
  try {
    return decodeURIComponent(name)
  } catch {
    return undefined
  }
}
