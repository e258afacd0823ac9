/**
 * The first items of a folder whose keys start with a number.
 *
 * Invariant: each item with a key below the cursor is in the window, or was taken from it. The
 * window may also have items that have since changed, which is harmless: moving them fails.
 *
 * A window costs a read for each page, but a new dispatcher can start without reading the backlog.
 */

import { limitToSession } from '../store/guarded.js'
import type { Prefix } from '../store/keys.js'
import { toHex } from '../store/positions.js'
import { parseItem, type StoredItem } from '../store/stored-item.js'
import type { DispatcherContext, Task } from './context.js'
import { KeyedItems } from './keyed-items.js'

/** Sorts after all keys. */
const END = '~'

/** What differs between folders. */
export interface WindowRules<Item> {
  readonly range: Prefix
  /** Length of the number at the start of each key. */
  readonly digits: number
  compare(a: Item, b: Item): number
  /** Converts an item that was read. Undefined leaves it out. */
  accept(item: StoredItem): Item | undefined
  /** Returns the cursor from which on no unread item can come before this one. */
  getCursorFor(item: Item): string
}

/** A window that reads ahead as its items are taken. */
export class KeyWindow<Item extends StoredItem> {
  readonly #context: DispatcherContext
  readonly #rules: WindowRules<Item>
  readonly #items: KeyedItems<Item>
  readonly #task: Task
  /** Without the prefix. */
  #cursor = ''
  /** Width of the next read; undefined for all that is left. */
  #span: bigint | undefined
  #sizeMax: number
  /** During a read: the items that have arrived beyond the cursor. */
  #arrived: Item[] | undefined

  constructor(context: DispatcherContext, rules: WindowRules<Item>) {
    this.#context = context
    this.#rules = rules
    this.#sizeMax = context.sizes.itemsMax
    this.#items = new KeyedItems(rules.compare)
    this.#task = context.createTask(() => this.#read())
  }

  /** Returns the first item, or `unknown` until more keys have been read. */
  peek(): Item | 'unknown' | undefined {
    if (this.#isCertain(this.#context.sizes.pageKeys / 2)) return this.#items.sorted.first
    if (this.#arrived === undefined) this.#task.request()
    return this.#isCertain(0) ? this.#items.sorted.first : 'unknown'
  }

  /** Adds an item that the watch has reported, or one that was taken and not used. */
  add(item: Item): void {
    if (item.key < this.#rules.range.prefix + this.#cursor) this.#items.add(item)
    else this.#arrived?.push(item)
    if (this.#items.sorted.size > this.#sizeMax && this.#arrived === undefined) this.#shrink()
  }

  /** Removes an item, unless the window has a version after this revision. */
  delete(key: string, revision: number): void {
    this.#items.delete(key, revision)
  }

  #isCertain(index: number): boolean {
    if (this.#cursor === END) return true
    const item = this.#items.sorted.at(index)
    return item !== undefined && this.#rules.getCursorFor(item) <= this.#cursor
  }

  #shrink(): void {
    const keys = this.#items.sorted
      .toArray()
      .map(({ key }) => key)
      .sort()
    const dropped = keys.slice(this.#sizeMax >> 1)
    for (const key of dropped) this.#items.delete(key, Number.POSITIVE_INFINITY)
    this.#cursor = dropped[0]!.slice(this.#rules.range.prefix.length)
  }

  async #read(): Promise<undefined> {
    const { pageKeys, itemsMax, countedKeysMax } = this.#context.sizes
    if (this.#isCertain(pageKeys / 2)) return
    const { client, keys, revision, session } = this.#context
    const {
      range: { prefix },
      digits,
      accept,
    } = this.#rules
    const end = this.#span && toHex(this.#toNumber(this.#cursor) + this.#span, digits)
    const to = end && end.length === digits && end > this.#cursor ? end : END
    const range = { from: prefix + this.#cursor, to: prefix + to }
    const arrived: Item[] = []
    this.#arrived = arrived
    const options = { ...limitToSession(session), limit: pageKeys }
    const { kvs, more, count } = await this.#context.retry(() => client.kv.getAll(range, options))
    for (const kv of kvs) {
      // The watch reports what is newer.
      const stored = kv.modRevision <= revision ? parseItem(keys, kv) : undefined
      const item = stored && accept(stored)
      if (item !== undefined) this.#items.add(item)
    }
    const [first, last] = [kvs[0], kvs.at(-1)].map((kv) => kv?.keyString.slice(prefix.length))
    this.#cursor = more ? `${last}\0` : to
    if (kvs.length === 0 || (to === END && count <= countedKeysMax)) this.#span = undefined
    else
      this.#span =
        2n * (more ? this.#toNumber(last!) - this.#toNumber(first!) + 16n : (this.#span ?? 0n))
    this.#sizeMax = Math.max(
      itemsMax,
      this.#isCertain(4 * pageKeys) ? 0 : 2 * this.#items.sorted.size,
    )
    this.#arrived = undefined
    for (const item of arrived) this.add(item)
  }

  #toNumber(ending: string): bigint {
    return BigInt(`0x0${/^[0-9a-f]*/.exec(ending)![0].slice(0, this.#rules.digits)}`)
  }
}
