/** The contents of a cache: a range at one revision. */

import { createError } from '../errors.js'
import { toKeyText } from '../kv/key-text.js'
import { KeyValue } from '../kv/key-value.js'
import type { WatchBatch, WatchEvent } from '../watch/event.js'
import { CacheEntries } from './entries.js'

/** Change to a key. At least one of the two values is defined. */
export interface KeyChange {
  readonly before: KeyValue | undefined
  readonly after: KeyValue | undefined
}

/**
 * Key-value pairs in a range at one revision. A list replaces them, and watch events update them.
 */
export class CacheCopy {
  readonly #entries = new CacheEntries()
  #revision = 0
  #isFilled = false

  /** Revision of the contents; 0 before the first list. */
  get revision(): number {
    return this.#revision
  }

  /** Whether a list has been applied. */
  get isFilled(): boolean {
    return this.#isFilled
  }

  get size(): number {
    return this.#entries.size
  }

  get(text: string): KeyValue | undefined {
    return this.#entries.get(text)
  }

  /**
   * Returns the key-value pairs from `from` (inclusive) to `to` (exclusive), ordered by key. The
   * caller may modify the array.
   */
  list(from: string, to: string | undefined): KeyValue[] {
    return this.#entries.list(from, to)
  }

  /**
   * Replaces the contents with a list, and returns the differences.
   *
   * @param isOtherStore whether the list comes from a store that has replaced the previous one. The
   *   same key and revision may then have a different value.
   */
  replace(kvs: readonly KeyValue[], revision: number, isOtherStore: boolean): KeyChange[] {
    const differences: KeyChange[] = []
    const missing = new Set(this.#entries.keys())
    for (const kv of kvs) {
      const text = toKeyText(kv.key)
      missing.delete(text)
      const existing = this.#entries.get(text)
      if (existing?.modRevision === kv.modRevision && !(isOtherStore && isDifferent(existing, kv)))
        continue
      const after = copyKeyValue(kv)
      differences.push({ before: this.#entries.set(text, after), after })
    }
    for (const text of missing)
      differences.push({ before: this.#entries.delete(text), after: undefined })
    this.#isFilled = true
    this.#revision = revision
    return differences
  }

  /**
   * Applies events one revision at a time. Yields the changes made at each revision before it
   * applies the next one.
   *
   * @throws {ConclaveError} `too-many-keys`. The contents stay at the revision before.
   */
  *apply({ events }: WatchBatch, keysMax: number): IterableIterator<KeyChange[]> {
    for (let at = 0; at < events.length;) {
      const { modRevision } = events[at]!.kv
      const differences: KeyChange[] = []
      for (; at < events.length && events[at]!.kv.modRevision === modRevision; at++) {
        const difference = this.#applyEvent(events[at]!)
        if (difference !== undefined) differences.push(difference)
      }
      if (this.size > keysMax) {
        for (const difference of differences.reverse()) this.#undo(difference)
        throw createError('too-many-keys')
      }
      this.#revision = modRevision
      yield differences
    }
  }

  /** Advances the revision without changing any key. */
  advance(revision: number): void {
    this.#revision = Math.max(this.#revision, revision)
  }

  #undo({ before, after }: KeyChange): void {
    if (before === undefined) this.#entries.delete(toKeyText(after!.key))
    else this.#entries.set(toKeyText(before.key), before)
  }

  #applyEvent({ type, kv }: WatchEvent): KeyChange | undefined {
    const text = toKeyText(kv.key)
    if (type === 'put') {
      const after = copyKeyValue(kv)
      return { before: this.#entries.set(text, after), after }
    }
    const before = this.#entries.delete(text)
    return before && { before, after: undefined }
  }
}

/**
 * Whether two key-value pairs with the same key and mod revision differ in any other field, which
 * shows that they come from different stores.
 */
function isDifferent(a: KeyValue, b: KeyValue): boolean {
  return (
    a.createRevision !== b.createRevision ||
    a.version !== b.version ||
    a.lease !== b.lease ||
    Buffer.compare(a.value, b.value) !== 0
  )
}

/** Copies the key and value, so that the response that contains them can be freed. */
function copyKeyValue(kv: KeyValue): KeyValue {
  const { key, value, createRevision, modRevision, version, lease } = kv
  const bytes = Buffer.allocUnsafe(key.length + value.length)
  bytes.set(key)
  bytes.set(value, key.length)
  return new KeyValue({
    key: bytes.subarray(0, key.length),
    value: bytes.subarray(key.length),
    createRevision,
    modRevision,
    version,
    lease,
  })
}
