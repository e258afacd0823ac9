/**
 * Notices when another process registers the address of an instance, for any service.
 *
 * It follows the whole registry while a view is open, or, if the registry is large, only while an instance
 * is in doubt. Without the permission to read all of it, it notices nothing.
 */

import type { Cache, Keyspace, KeyValue } from '../../../client/index.js'
import { runInCleanContext } from '../../../client/internal.js'
import { mayBeVirtualHost } from '../host/http-addressing.js'
import { hostPort } from '../instance.js'
import { readInstance } from '../instance-format.js'
import type { KnownInstance } from '../known-instances.js'

/** Upper bound on the keys of a registry that is followed all the time. */
const KEYS_MAX = 2_000
/** A process that has written its key this recently is alive, and shares its address on purpose. */
const RECENT_MS = 1_000

interface Claim {
  readonly service: string
  readonly id: string
  readonly address: string
  readonly lease: bigint
}

/** The registered addresses of one registry. */
export class AddressClaims {
  readonly #client: Keyspace
  readonly #prefix: string
  /** For each address, its keys. `atMs` is set if the last write was seen as it happened. */
  readonly #claims = new Map<string, Map<string, Claim & { readonly atMs: number | undefined }>>()
  readonly #byAddress = new Listeners<void>()
  readonly #byService = new Listeners<string>()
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
    let isStopped = false
    // One process can offer several services at one address.
    const isRival = (one: Claim) =>
      one.lease !== lease && (one.service !== instance.name || one.id !== instance.id)
    const check = () => {
      if (!isStopped && [...(this.#claims.get(address)?.values() ?? [])].some(isRival)) onTaken()
    }
    queueMicrotask(check)
    const stop = this.#follow(this.#byAddress, address, check)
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
    return this.#follow(this.#byService, name, onTaken)
  }

  #follow<T>(listeners: Listeners<T>, name: string, listener: (value: T) => void): () => void {
    listeners.add(name, listener)
    this.#openOrClose()
    return () => {
      listeners.delete(name, listener)
      this.#openOrClose()
    }
  }

  #openOrClose(): void {
    const isNeeded = !this.#byAddress.isEmpty || (!this.#byService.isEmpty && !this.#hasFailed)
    if (isNeeded && !this.#client.closed) this.#cache ??= runInCleanContext(() => this.#open())
    else this.#close()
  }

  #close(): void {
    this.#cache?.close()
    this.#cache = undefined
    this.#claims.clear()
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
      })
      .on('change', ({ keyString, before, after }) => {
        const keys = before && this.#claims.get(before.address)
        if (keys?.delete(keyString) && keys.size === 0) this.#claims.delete(before!.address)
        if (after === undefined) return
        if (before?.address !== after.address) this.#displaceOthers(after)
        if (this.#cache === cache) this.#add(keyString, after, this.#client.clock.now())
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
    this.#byAddress.emit(address, undefined)
  }

  /** Several services at one address, or several processes of one, show that it is shared on purpose. */
  #displaceOthers({ address, service, lease }: Claim): void {
    const others = this.#claims.get(address)
    const [other] = others?.size === 1 ? others.values() : []
    if (other === undefined || other.service === service || [lease, 0n].includes(other.lease))
      return
    const isRecent = other.atMs !== undefined && this.#client.clock.now() - other.atMs < RECENT_MS
    if (!isRecent) this.#byService.emit(other.service, other.id)
  }

  #decode(kv: KeyValue): Claim | undefined {
    const [service = '', ...rest] = kv.keyString.slice(this.#prefix.length).split('/')
    try {
      const instance = readInstance(service, rest.join('/'), kv.text())
      if (mayBeVirtualHost(instance)) return undefined
      return { service, id: instance.id, address: hostPort(instance), lease: kv.lease }
    } catch {
      return undefined
    }
  }
}

/** Listeners by name. */
class Listeners<T> {
  readonly #all = new Map<string, Set<(value: T) => void>>()

  get isEmpty(): boolean {
    return this.#all.size === 0
  }

  add(name: string, listener: (value: T) => void): void {
    this.#all.set(name, (this.#all.get(name) ?? new Set<typeof listener>()).add(listener))
  }

  delete(name: string, listener: (value: T) => void): void {
    const listeners = this.#all.get(name)
    if (listeners?.delete(listener) && listeners.size === 0) this.#all.delete(name)
  }

  emit(name: string, value: T): void {
    for (const listener of this.#all.get(name) ?? []) listener(value)
  }
}
