/**
 * Notices when another process has registered the address of an instance, for any service.
 *
 * It follows the whole registry, but only while a caller asks. Without the permission to read that,
 * it notices nothing.
 */

import type { Cache, Keyspace, KeyValue } from '../../../client/index.js'
import { hostPort } from '../instance.js'
import { readInstance } from '../instance-format.js'
import type { KnownInstance } from '../known-instances.js'

interface Claim {
  readonly address: string
  readonly lease: bigint
}

/** The registered addresses of one registry. */
export class AddressClaims {
  readonly #client: Keyspace
  readonly #prefix: string
  /** For each address, its keys with their leases. */
  readonly #leases = new Map<string, Map<string, bigint>>()
  readonly #listeners = new Map<string, Set<() => void>>()
  #cache: Cache<Claim | undefined> | undefined

  /** @param prefix of the registry, without a final slash. */
  constructor(client: Keyspace, prefix: string) {
    this.#client = client
    this.#prefix = `${prefix}/`
  }

  /** Calls `onTaken`, never synchronously. Returns a function that stops it. */
  follow({ instance, lease }: KnownInstance, onTaken: () => void): () => void {
    const [address, ownKey] = [hostPort(instance), `${this.#prefix}${instance.name}/${instance.id}`]
    const listeners = this.#listeners.get(address) ?? new Set()
    const check = () => {
      // One process can offer several services at one address.
      const others = [...(this.#leases.get(address) ?? [])].filter(([key]) => key !== ownKey)
      if (listeners.has(check) && others.some(([, other]) => other !== lease)) onTaken()
    }
    this.#listeners.set(address, listeners.add(check))
    this.#cache ??= this.#open()
    queueMicrotask(check)
    return () => {
      if (listeners.delete(check) && listeners.size === 0) this.#listeners.delete(address)
      if (this.#listeners.size > 0) return
      this.#cache?.close()
      this.#cache = undefined
      this.#leases.clear()
    }
  }

  #open(): Cache<Claim | undefined> | undefined {
    if (this.#client.closed) return undefined
    const cache = this.#client.cache(this.#prefix, { decode: readClaim })
    const add = (key: string, claim: Claim | undefined) => {
      if (claim === undefined || this.#cache !== cache) return
      const { address, lease } = claim
      this.#leases.set(address, (this.#leases.get(address) ?? new Map()).set(key, lease))
      for (const check of this.#listeners.get(address) ?? []) check()
    }
    return cache
      .on('synced', () => {
        for (const [key, claim] of [...cache.entries()]) add(key, claim)
      })
      .on('change', ({ keyString, before, after }) => {
        const keys = before && this.#leases.get(before.address)
        if (keys?.delete(keyString) && keys.size === 0) this.#leases.delete(before!.address)
        add(keyString, after)
      })
      .on('error', (error) => {
        this.#client.log?.debug('cannot follow the addresses', { error: error.message })
      })
  }
}

function readClaim(kv: KeyValue): Claim | undefined {
  try {
    return { address: hostPort(readInstance('', '', kv.text())), lease: kv.lease }
  } catch {
    return undefined
  }
}
