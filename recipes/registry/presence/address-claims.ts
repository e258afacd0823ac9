/**
 * Notices when another process registers the address of an instance, for any service.
 *
 * It follows the whole registry while a view is open, or, if the registry is large, only while an instance
 * is in doubt. Without the permission to read all of it, it notices nothing.
 *
 * Two services share an address, as behind a gateway, if the one that was there first goes on renewing
 * its lease. As long as that lease lasts, neither takes the address from the other.
 */

import { EventEmitter } from 'node:events'
import type { Cache, Keyspace, KeyValue } from '../../../client/index.js'
import { runInCleanContext } from '../../../client/internal.js'
import { mayBeVirtualHost } from '../host/http-addressing.js'
import { hostPort } from '../instance.js'
import { readInstance } from '../instance-format.js'
import type { KnownInstance } from '../known-instances.js'
import { waitForRenewal } from './lease-renewal.js'

/** Upper bound on the keys of a registry that is followed all the time. */
const KEYS_MAX = 2_000
/** A process that has written its key this recently is alive, and shares its address on purpose. */
const RECENT_MS = 1_000
/** More keys than this have one address only behind a gateway. */
const ADDRESS_KEYS_MAX = 64
/** Upper bound on the pairs of services that are remembered to share an address. */
const PROOFS_MAX = 10_000

interface Claim {
  readonly service: string
  readonly id: string
  readonly address: string
  readonly lease: bigint
  readonly revision: number
  readonly isUp: boolean
}

type Holder = Pick<Claim, 'address' | 'lease' | 'service'>

/** The registered addresses of one registry. */
export class AddressClaims {
  readonly #client: Keyspace
  readonly #prefix: string
  /** For each address, its keys. `atMs` is set if the last write was seen as it happened. */
  readonly #claims = new Map<string, Map<string, Claim & { readonly atMs: number | undefined }>>()
  /** The addresses that have several keys. */
  readonly #contested = new Set<string>()
  /** The number of renewals that an instance has made beside a neighbour, by {@link toPair}, oldest first. */
  readonly #proofs = new Map<string, number>()
  /** The waits for a renewal that would show a shared address, by key. */
  readonly #renewals = new Map<string, AbortController>()
  /** Has the events `address/<address>` and `service/<name>`. */
  readonly #events = new EventEmitter().setMaxListeners(0)
  readonly #followers = { address: 0, service: 0 }
  #cache: Cache<Claim | undefined> | undefined
  /** Whether following the registry has failed, so that it is tried again only for an instance in doubt. */
  #hasFailed = false

  /** @param prefix of the registry, without a final slash. */
  constructor(client: Keyspace, prefix: string) {
    this.#client = client
    this.#prefix = `${prefix}/`
  }

  /**
   * Calls `onTaken` if any other process has registered the address of an instance that is in doubt, now or
   * later, but never synchronously. Returns a function that stops it.
   */
  followInstance({ instance, lease }: KnownInstance, onTaken: () => void): () => void {
    const address = hostPort(instance)
    const own = { address, lease, service: instance.name }
    let isStopped = false
    // One process can offer several services at one address.
    const isRival = (one: Claim) =>
      one.lease !== lease &&
      (one.service === own.service ? one.id !== instance.id : !this.#isShared(one, own))
    const check = () => {
      if (!isStopped && [...(this.#claims.get(address)?.values() ?? [])].some(isRival)) onTaken()
    }
    queueMicrotask(check)
    const stop = this.#follow('address', address, check)
    return () => {
      isStopped = true
      stop()
    }
  }

  /**
   * Calls `onTaken` with the id of a registered instance when another service newly registers an address
   * that only this service has had. Returns a function that stops it.
   */
  followService(name: string, onTaken: (id: string) => void): () => void {
    const stop = this.#follow('service', name, onTaken)
    for (const address of this.#contested) this.#findSharers(address)
    return stop
  }

  #follow(kind: 'address' | 'service', name: string, listener: (id: string) => void): () => void {
    const change = (method: 'on' | 'off') => {
      const event = `${kind}/${name}`
      this.#followers[kind] -= this.#events.listenerCount(event)
      this.#followers[kind] += this.#events[method](event, listener).listenerCount(event)
      this.#openOrClose()
    }
    change('on')
    return () => change('off')
  }

  #openOrClose(): void {
    const isNeeded =
      this.#followers.address > 0 || (this.#followers.service > 0 && !this.#hasFailed)
    if (isNeeded && !this.#client.closed) this.#cache ??= runInCleanContext(() => this.#open())
    else this.#close()
  }

  #close(): void {
    this.#cache?.close()
    this.#cache = undefined
    this.#claims.clear()
    this.#contested.clear()
    for (const key of this.#renewals.keys()) this.#stopWaiting(key)
  }

  #open(): Cache<Claim | undefined> {
    const isLimited = !this.#hasFailed
    const decode = (kv: KeyValue) => this.#decode(kv)
    const cache = this.#client.cache(this.#prefix, {
      decode,
      ...(isLimited && { keysMax: KEYS_MAX }),
    })
    return cache
      .on('synced', () => {
        for (const [key, claim] of [...cache.entries()])
          if (claim && this.#cache === cache) this.#add(key, claim)
        for (const address of this.#contested) this.#findSharers(address)
      })
      .on('change', ({ keyString, before, after }) => {
        if (before !== undefined) this.#delete(keyString, before)
        if (after === undefined) return
        if (before?.address !== after.address) this.#displaceOthers(after)
        if (this.#cache === cache) this.#add(keyString, after, this.#client.clock.now())
        if (this.#contested.has(after.address)) this.#findSharers(after.address)
      })
      .on('error', (error) => {
        this.#client.log?.debug('cannot follow the addresses', { error: error.message })
        if (!isLimited || this.#cache !== cache) return
        this.#hasFailed = true
        this.#close()
        this.#openOrClose()
      })
  }

  #add(key: string, claim: Claim, atMs?: number): void {
    const { address } = claim
    this.#claims.set(address, (this.#claims.get(address) ?? new Map()).set(key, { ...claim, atMs }))
    if (this.#claims.get(address)!.size > 1) this.#contested.add(address)
    this.#events.emit(`address/${address}`)
  }

  #delete(key: string, { address }: Claim): void {
    const keys = this.#claims.get(address)
    if (!keys?.delete(key)) return
    if (keys.size < 2) this.#contested.delete(address)
    if (keys.size === 0) this.#claims.delete(address)
    this.#stopWaiting(key)
  }

  #isShared(a: Holder, b: Holder): boolean {
    if (this.#claims.get(a.address)!.size > ADDRESS_KEYS_MAX) return true
    return [toPair(a, b.service), toPair(b, a.service)].some((pair) => this.#proofs.get(pair)! > 1)
  }

  /** Waits for the renewal of each key at an address that a later key of another service puts in doubt. */
  #findSharers(address: string): void {
    const keys = this.#claims.get(address)
    if (keys === undefined || keys.size > ADDRESS_KEYS_MAX) return
    for (const [key, first] of keys) {
      if (!first.isUp || this.#renewals.has(key)) continue
      const later = [...keys.values()].filter(
        (one) =>
          one.revision >= first.revision &&
          one.service !== first.service &&
          one.lease !== first.lease &&
          [first, one].some(
            ({ service }) => this.#events.listenerCount(`service/${service}`) > 0,
          ) &&
          !this.#isShared(one, first),
      )
      if (later.length > 0) runInCleanContext(() => void this.#awaitRenewal(key, first, later))
    }
  }

  async #awaitRenewal(key: string, first: Claim, later: readonly Claim[]): Promise<void> {
    const controller = new AbortController()
    this.#renewals.set(key, controller)
    await (first.lease === 0n || waitForRenewal(this.#client, first.lease, controller.signal))
    if (controller.signal.aborted) return
    this.#renewals.delete(key)
    for (const pair of new Set(later.map(({ service }) => toPair(first, service))))
      this.#proofs.set(pair, (this.#proofs.get(pair) ?? 0) + 1)
    for (const oldest of this.#proofs.keys()) {
      if (this.#proofs.size <= PROOFS_MAX) break
      this.#proofs.delete(oldest)
    }
    this.#findSharers(first.address)
  }

  #stopWaiting(key: string): void {
    this.#renewals.get(key)?.abort()
    this.#renewals.delete(key)
  }

  /** Several services at one address, or several processes of one, show that it is shared on purpose. */
  #displaceOthers({ address, service, lease }: Claim): void {
    const others = this.#claims.get(address)
    const [other] = others?.size === 1 ? others.values() : []
    if (other === undefined || other.service === service || [lease, 0n].includes(other.lease))
      return
    const isRecent = other.atMs !== undefined && this.#client.clock.now() - other.atMs < RECENT_MS
    // One renewal is enough here: if it was a dead instance's last, its lease ends soon.
    if (!isRecent && !this.#proofs.has(toPair(other, service)))
      this.#events.emit(`service/${other.service}`, other.id)
  }

  #decode(kv: KeyValue): Claim | undefined {
    const [service = '', ...rest] = kv.keyString.slice(this.#prefix.length).split('/')
    try {
      const instance = readInstance(service, rest.join('/'), kv.text())
      if (mayBeVirtualHost(instance)) return undefined
      const { lease, modRevision: revision } = kv
      const isUp = instance.status === 'up'
      return { service, id: instance.id, address: hostPort(instance), lease, revision, isUp }
    } catch {
      return undefined
    }
  }
}

/** Names an instance and the service that has registered its address later. */
function toPair({ address, lease, service }: Holder, neighbour: string): string {
  return `${address}/${lease}/${service}/${neighbour}`
}
