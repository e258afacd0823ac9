/**
 * Keeps the late requests of a dead process from a key that its successor has resumed.
 *
 * A resumed key keeps its create revision, which is the fencing token. So the successor writes the
 * key again, and a deletion requires that the key is as its sender last saw it. If that condition
 * fails, a running process reads the key and tries again. A dead one cannot.
 */

import { type Compare, compare, type KeyValue, op, type Range } from '../../../client/index.js'
import type { SessionLease } from './session-lease.js'

/** What a second put means for the keys of a recipe. Default: nothing. */
export interface KeyTraits {
  /** Other clients put the key too, up to this version. A successor goes beyond it. */
  readonly versionMax?: number
  /**
   * Whether a key must stay at version 1, as that of a write lock must. A successor then creates a
   * marker `<key>+<number>` instead, which is deleted with the key.
   */
  readonly hasMarkers?: boolean
}

/** Returns the key to which a marker belongs. Undefined for other keys. */
export function findMarkedKey(key: string): string | undefined {
  return /^(.+)\+\d+$/s.exec(key)?.[1]
}

/** Returns the range of a key's markers. */
export function toMarkerRange(key: string): Range {
  return { prefix: `${key}+` }
}

/** What one process knows about the changes to one of its keys. */
export class KeyFence {
  /** Revision of the last known write to the key or its marker. */
  modRevision: number
  /** Create revision of the key. */
  readonly token: number
  readonly #session: SessionLease
  readonly #key: string
  readonly #traits: KeyTraits | undefined

  constructor(session: SessionLease, key: string, token: number, traits: KeyTraits | undefined) {
    this.modRevision = token
    this.token = token
    this.#session = session
    this.#key = key
    this.#traits = traits
  }

  /** The key with its markers. */
  get keys(): string | Range {
    return this.#traits?.hasMarkers ? { from: this.#key, to: `${this.#key},` } : this.#key
  }

  /** Returns one or two conditions that fail once the key has been deleted or resumed. */
  createConditions(): Compare[] {
    const { hasMarkers, versionMax } = this.#traits ?? {}
    const mayBePut = versionMax !== undefined && this.modRevision === this.token
    if (!hasMarkers && !mayBePut) return [compare(this.#key).modRevision('=', this.modRevision)]
    return [
      compare(this.#key).createRevision('=', this.token),
      mayBePut
        ? compare(this.#key).version('<', versionMax + 1)
        : compare(this.keys).modRevision('<', this.modRevision + 1),
    ]
  }

  /** Reads the key, followed by its markers. If it is gone, deletes these and returns nothing. */
  async refresh(signal?: AbortSignal): Promise<KeyValue[]> {
    const { client } = this.#session
    const { kvs } = (await client.txn().then(op.get(this.keys)).commit({ signal })).responses[0]!
    const created = kvs[0]?.keyString === this.#key ? kvs[0].createRevision : undefined
    if (created === this.token) {
      this.modRevision = Math.max(...kvs.map(({ modRevision }) => modRevision))
      return kvs
    }
    for (const { key, createRevision } of kvs)
      if (created === undefined || createRevision < created) await client.kv.delete(key, { signal })
    return []
  }

  /**
   * Makes the conditions of earlier processes fail. Idempotent.
   *
   * @param accepts whether the key is still of the kind that the caller has asked for.
   * @returns false if the key is gone, or not accepted.
   */
  async takeOver(accepts: (kv: KeyValue) => boolean, signal: AbortSignal): Promise<boolean> {
    const { client, id: lease } = this.#session
    const { hasMarkers, versionMax = 1 } = this.#traits ?? {}
    for (;;) {
      const [kv, ...markers] = await this.refresh(signal)
      if (kv === undefined || !accepts(kv)) return false
      const key = hasMarkers && kv.version === 1 ? `${this.#key}+${this.modRevision}` : this.#key
      const { succeeded, revision } = await client
        .txn()
        .if(...this.createConditions())
        .then(op.put(key, kv.value, { lease }), ...markers.map((old) => op.delete(old.key)))
        .commit({ signal })
      if (!succeeded) continue
      this.modRevision = revision
      if (kv.version >= versionMax) return true
    }
  }
}
