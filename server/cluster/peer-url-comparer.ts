/**
 * Compares peer URLs by address: `http://m1.example:2380` equals `http://10.0.0.1:2380` if the name
 * resolves to that address.
 */

import { sleep } from '../../client/host/clock.js'
import type { Log } from '../../client/host/log.js'
import { toError } from '../../client/thrown-value.js'
import { isIpAddress, type MemberUrl, parseMemberUrl } from '../config/urls.js'
import type { Host } from '../host/host.js'

/** Time limit in milliseconds for all lookups of one comparer, as in etcd. */
const LOOKUP_DEADLINE_MS = 30_000
const LOOKUP_RETRY_MS = 1_000

/** Compares peer URLs. Caches the addresses of host names. */
export class PeerUrlComparer {
  readonly #host: Pick<Host, 'clock' | 'names'>
  readonly #log: Log
  readonly #addresses = new Map<string, Promise<string | undefined>>()
  readonly #failures = new Map<string, string>()
  #deadlineMs: number | undefined
  #isClosed = false

  constructor(host: Pick<Host, 'clock' | 'names' | 'log'>) {
    this.#host = host
    this.#log = host.log
  }

  /** Host names that could not be resolved, each with the reason. Empty if there are none. */
  get failures(): string {
    return [...this.#failures].map(([name, reason]) => `${name}: ${reason}`).join('; ')
  }

  /** Whether both lists have the same URLs in any order, without resolving names. */
  areSameAsWritten(a: readonly string[], b: readonly string[]): boolean {
    return isSameSet(
      a.map(parseOrKeep).map(toComparisonKey),
      b.map(parseOrKeep).map(toComparisonKey),
    )
  }

  /**
   * Whether both lists have the same URLs in any order.
   *
   * Resolves host names only if the lists differ as written. A failed lookup is repeated every
   * second. After 30 s, the name counts as different from all addresses.
   */
  async areSame(a: readonly string[], b: readonly string[]): Promise<boolean> {
    if (a.length !== b.length) return false
    if (this.areSameAsWritten(a, b)) return true
    const resolve = (urls: readonly string[]) =>
      Promise.all(urls.map((url) => this.#resolveComparisonKey(parseOrKeep(url))))
    const [left, right] = await Promise.all([resolve(a), resolve(b)])
    return isSameSet(left, right)
  }

  /** Stops repeating failed lookups. */
  close(): void {
    this.#isClosed = true
  }

  async #resolveComparisonKey(url: MemberUrl): Promise<string> {
    // Like etcd, does not resolve localhost.
    if ('path' in url || isIpAddress(url.host) || url.host === 'localhost')
      return toComparisonKey(url)
    const address = await this.#resolveAddress(url.host)
    if (address === undefined) return toComparisonKey(url)
    const host = address.includes(':') ? `[${address}]` : address
    return toComparisonKey(parseMemberUrl(`${url.scheme}://${host}:${url.port}`))
  }

  #resolveAddress(name: string): Promise<string | undefined> {
    return this.#addresses.getOrInsertComputed(name, () => this.#lookUp(name))
  }

  async #lookUp(name: string): Promise<string | undefined> {
    const { clock, names } = this.#host
    if (names === undefined) return undefined
    this.#deadlineMs ??= clock.now() + LOOKUP_DEADLINE_MS
    const deadlineMs = this.#deadlineMs
    while (!this.#isClosed && clock.now() < deadlineMs) {
      const result = await this.#waitForAddress(names.addressOf(name), deadlineMs)
      if (typeof result === 'string') {
        this.#failures.delete(name)
        return result
      }
      this.#failures.set(name, result.message)
      this.#log.warn('could not resolve a host name, retrying', { name, error: result.message })
      await sleep(clock, LOOKUP_RETRY_MS)
    }
    return undefined
  }

  /** Returns the address, or an error if the lookup fails or exceeds the deadline. */
  async #waitForAddress(address: Promise<string>, deadlineMs: number): Promise<string | Error> {
    const { clock } = this.#host
    return new Promise((resolve) => {
      const timer = clock.after(Math.max(0, deadlineMs - clock.now()), () =>
        resolve(new Error('the name server did not respond in time')),
      )
      const settle = (result: string | Error) => {
        timer.cancel()
        resolve(result)
      }
      address.then(settle, (error) => settle(toError(error)))
    })
  }
}

/** Parses a URL. If it is invalid, it is compared as text. */
function parseOrKeep(text: string): MemberUrl {
  try {
    return parseMemberUrl(text)
  } catch {
    return { scheme: 'unix', path: text }
  }
}

function toComparisonKey(url: MemberUrl): string {
  return 'path' in url ? `${url.scheme}:${url.path}` : `${url.scheme}://${url.host}:${url.port}`
}

function isSameSet(a: readonly string[], b: readonly string[]): boolean {
  return [...a].sort().join() === [...b].sort().join()
}
