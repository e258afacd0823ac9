/**
 * The keys of a queue.
 *
 *     <name>/live/item/<id>         record of an item that is ready, delayed or claimed
 *     <name>/live/claim/<id>        claim of an item, on the lease of the worker
 *     <name>/live/consumer/<lease>  number of items that a consumer would take, on the same lease
 *     <name>/live/paused            exists while the queue is paused
 *     <name>/value/<id>             value of an item or a dead letter
 *     <name>/dead/<id>              record of a dead letter
 *     <name>/seen/<id>              marker of a recent enqueue, on a lease that is not renewed
 *     <name>/seen/<id>/<nonce>      receipt: the call with this nonce was applied; on such a lease
 *     <name>/seen/<id>/batch        receipt for a transaction that starts with this generated id
 *     <name>/tail                   written by each enqueue with `lengthMax`; on such a lease
 *
 * Consumers keep a copy of `live/`, so values are stored elsewhere.
 */

import type { KeyValue } from '../../client/index.js'
import { toText } from '../../client/internal.js'
import { checkName } from '../core/checks/names.js'

/** A parsed key under `live/`. */
export interface LiveKey {
  readonly kind: 'item' | 'claim' | 'consumer'
  /** Id of an item, or of a lease in lower-case hex. */
  readonly id: string
}

const LIVE_KINDS = ['item', 'claim', 'consumer'] as const
const SLASH = 0x2f

/** Names and parses the keys of one queue. */
export class QueueKeys {
  readonly name: string
  /** The keys that every consumer keeps a copy of. */
  readonly live: { readonly prefix: string }
  readonly items: { readonly prefix: string }
  readonly claims: { readonly prefix: string }
  readonly consumers: { readonly prefix: string }
  readonly values: { readonly prefix: string }
  readonly dead: { readonly prefix: string }
  readonly paused: string
  readonly tail: string
  /** Size of the prefix of {@link live} in bytes. */
  readonly #liveBytes: number

  /** @throws {ConclaveError} `invalid-argument`: the name is empty or ends in `/`. */
  constructor(name: string) {
    checkName(name)
    this.name = name
    this.live = { prefix: `${name}/live/` }
    this.items = { prefix: `${name}/live/item/` }
    this.claims = { prefix: `${name}/live/claim/` }
    this.consumers = { prefix: `${name}/live/consumer/` }
    this.values = { prefix: `${name}/value/` }
    this.dead = { prefix: `${name}/dead/` }
    this.paused = `${name}/live/paused`
    this.tail = `${name}/tail`
    this.#liveBytes = Buffer.byteLength(this.live.prefix)
  }

  item(id: string): string {
    return `${this.items.prefix}${id}`
  }

  claim(id: string): string {
    return `${this.claims.prefix}${id}`
  }

  consumer(leaseId: bigint): string {
    return `${this.consumers.prefix}${leaseId.toString(16)}`
  }

  value(id: string): string {
    return `${this.values.prefix}${id}`
  }

  deadItem(id: string): string {
    return `${this.dead.prefix}${id}`
  }

  seen(id: string): string {
    return `${this.name}/seen/${id}`
  }

  receipt(id: string, nonce: string): string {
    return `${this.name}/seen/${id}/${nonce}`
  }

  /** Parses a key under `live/`. Returns undefined for a key in any other format. */
  parse({ key }: KeyValue): LiveKey | undefined {
    for (const kind of LIVE_KINDS) {
      if (!hasSegment(key, this.#liveBytes, kind)) continue
      // A slice of the key's text would keep all of it in memory, and is slow to look up in a map.
      const id = toText(key, this.#liveBytes + kind.length + 1)
      return id === '' || id.includes('/') ? undefined : { kind, id }
    }
    return undefined
  }
}

/** Whether a key has an ASCII word and a slash at an offset. */
function hasSegment(key: Uint8Array, from: number, word: string): boolean {
  for (let i = 0; i < word.length; i++) if (key[from + i] !== word.charCodeAt(i)) return false
  return key[from + word.length] === SLASH
}

/** Returns the id at the end of the key of an item or a dead letter. */
export function parseId(range: { readonly prefix: string }, { keyString }: KeyValue): string {
  return keyString.slice(range.prefix.length)
}
