/** Reads work queues, their items and their dead letters, without loading a whole queue. */

import type { KeyValue } from '../../client/index.js'
import { type DeadLetter, toDeadLetter } from '../queue/manage/dead-letters.js'
import { toWaitingItem } from '../queue/manage/inspect.js'
import { Queue } from '../queue/queue.js'
import { getEnding, QueueKeys } from '../queue/store/keys.js'
import { type ItemRecord, parseDeadRecord, parseItemRecord } from '../queue/store/records.js'
import { parseItem } from '../queue/store/stored-item.js'
import { Catalog, type Listed, type Slice, toListed } from './catalog.js'
import { toSpan } from './key-spans.js'
import { type Found, OLDEST, type Read, type Reader } from './reader.js'
import { createValueTest, searchPaths } from './search.js'
import type { QueuedItem, QueueSummary } from './summaries.js'

/** A member sorts a range by visiting all its keys, so longer queues are read in key order. */
const SORTED_ITEMS_MAX = 10_000
/** The same for all queues on a page. */
const SORTED_PAGE_ITEMS_MAX = 20_000
/** Number of the oldest items among which one that is not delayed is sought. */
const OLDEST_ITEMS = 100
/** Number of those that are read first. They are enough unless all have a delay. */
const FIRST_ITEMS = 10
/** Number of items that are read of all unsorted queues on a page, as far as the two above allow. */
const SAMPLED_PAGE_ITEMS = 500
/** Upper bound on the items that one transaction enqueues, which share a create revision. */
const TIED_ITEMS_MAX = 256
const VALUE_BYTES_MAX = 16 * 1024

const COUNT = { countOnly: true } as const

const QUEUE_KEY = /^(.*[^/])\/(?:live\/(?:paused|(?:item|claim|consumer)\/[^/]+)|(dead)\/[^/]+)$/s

/** The queues. */
export class QueueReader {
  readonly #reader: Reader
  readonly #catalog: Catalog

  constructor(reader: Reader) {
    this.#reader = reader
    const hasDeadLetters = createValueTest(reader, (kv) => parseDeadRecord(kv) !== undefined)
    const recognize = async (kv: KeyValue) => {
      const [, path, dead] = QUEUE_KEY.exec(kv.keyString) ?? []
      return path && (!dead || (await hasDeadLetters(path, kv))) ? path : undefined
    }
    this.#catalog = new Catalog(reader, {
      noun: 'queue',
      folder: 'queues',
      searchOthers: (after) => searchPaths(reader, undefined, recognize, after),
      exists: async (path) => {
        const [live, dead] = [new QueueKeys(path).all('v2'), new QueueKeys(path).all('dead')]
        const first = { limit: 1, keysOnly: true }
        // A queue that has just been emptied has only the markers of its last enqueues.
        if (this.#catalog.isCoordinated(path))
          return (await reader.read({ prefix: `${path}/` }, first)).kvs.length > 0
        for (const { kvs } of await reader.readMany([live, dead].map((one) => [one, first])))
          if (kvs[0] && (await recognize(kvs[0])) === path) return true
        return false
      },
    })
  }

  async list(slice: Slice): Promise<Listed<QueueSummary>> {
    const { items: paths, next } = await this.#catalog.list(slice)
    return { items: await this.#summarize(paths), next }
  }

  async get(name: string): Promise<QueueSummary> {
    return (await this.#summarize([await this.#catalog.resolve(name)]))[0]!
  }

  async open(name: string): Promise<Queue<unknown>> {
    return new Queue(this.#reader.client, await this.#catalog.resolve(name))
  }

  async listItems(name: string, slice: Slice): Promise<Listed<QueuedItem>> {
    const keys = new QueueKeys(await this.#catalog.resolve(name))
    const { items: found, next } = await this.#findItems(keys, slice)
    const [claims, values, times, nowMs] = await Promise.all([
      this.#reader.readMany(found.map(({ id }) => [keys.in('v2/held', id)])),
      this.#readValues(keys, found),
      this.#reader.readTimes(found.map(({ revision }) => revision)),
      this.#reader.readNowMs(),
    ])
    const items = found.map(({ id, record, revision }, i): QueuedItem => {
      const [claim] = claims[i]!.kvs
      return {
        ...toWaitingItem(id, record),
        ...(claim && { attempts: record.attempts }),
        state: claim ? 'inflight' : (record.dueMs ?? 0) > nowMs ? 'delayed' : 'ready',
        enqueuedMs: times.get(revision),
        owner: claim && record.worker,
        value: values[i],
      }
    })
    return { items, next }
  }

  async listDead(name: string, { limit, after }: Slice): Promise<Listed<DeadLetter<string>>> {
    const keys = new QueueKeys(await this.#catalog.resolve(name))
    const kvs = await this.#reader.scan(toSpan(keys.all('dead').prefix, after), limit + 1)
    const all = kvs.map((kv) => ({ id: getEnding(kv.keyString), record: parseDeadRecord(kv) }))
    const { items, next } = toListed(all, limit, ({ id }) => id)
    const values = await this.#readValues(keys, items)
    return { items: items.map(({ id, record }, i) => toDeadLetter(id, record, values[i])), next }
  }

  /** A cursor is `<create revision>/<place>/<id>` in order of age, and `/<id>` in key order. */
  async #findItems(keys: QueueKeys, { limit, after }: Slice) {
    const reader = this.#reader
    const isInKeyOrder =
      after?.startsWith('/') ?? (await reader.read(keys.all('v2'), COUNT)).count > SORTED_ITEMS_MAX
    if (isInKeyOrder) {
      const kvs = await reader.scan(toSpan(keys.all('v2').prefix, after?.slice(1)), limit + 1)
      return toListed(parseItems(keys, kvs), limit, ({ id }) => `/${id}`)
    }
    const minCreateRevision = Number.parseInt(after ?? '', 10) || 0
    const options = { ...OLDEST, minCreateRevision, limit: limit + 2 * TIED_ITEMS_MAX }
    const items = parseItems(keys, (await reader.read(keys.all('v2'), options)).kvs)
      .filter(({ cursor }) => cursor > (after ?? ''))
      .sort((a, b) => (a.cursor < b.cursor ? -1 : 1))
    return toListed(items, limit, ({ cursor }) => cursor)
  }

  async #readValues(
    keys: QueueKeys,
    items: readonly { id: string; record: { readonly bytes: number } | undefined }[],
  ): Promise<(string | undefined)[]> {
    const found = await this.#reader.readEach(items, ({ id, record }) =>
      record !== undefined && record.bytes <= VALUE_BYTES_MAX ? [[keys.in('value', id)]] : [],
    )
    return found.map(([value]) => value?.kvs[0]?.text())
  }

  async #summarize(paths: readonly string[]): Promise<QueueSummary[]> {
    const reader = this.#reader
    const all = paths.map((path) => new QueueKeys(path))
    const counts = await reader.readEach(all, (keys) =>
      [
        keys.all('v2'),
        keys.all('v2/held'),
        keys.all('dead'),
        keys.all('status/worker'),
        keys.one('live/paused'),
      ].map((range): Read => [range, COUNT]),
    )
    const oldest = await this.#readOldest(all, counts)
    return paths.map((path, i) => {
      const [depth = 0, inflight = 0, dead = 0, consumers = 0, pauses = 0] = counts[i]!.map(
        ({ count }) => count,
      )
      const [name, paused] = [this.#catalog.toName(path), pauses > 0]
      return { name, path, depth, inflight, dead, consumers, paused, ...oldest[i]! }
    })
  }

  async #readOldest(all: readonly QueueKeys[], counts: readonly Found[][]) {
    let left = SORTED_PAGE_ITEMS_MAX
    const queues = all.map((keys, i) => {
      const { count } = counts[i]![0]!
      const order = count <= Math.min(left, SORTED_ITEMS_MAX) && OLDEST
      if (order) left -= count
      return { keys, order, count }
    })
    const share = Math.floor(SAMPLED_PAGE_ITEMS / queues.filter(({ order }) => !order).length)
    const sampleSize = Math.max(FIRST_ITEMS, Math.min(share, OLDEST_ITEMS))
    const first = await this.#reader.readMany(
      queues.map(({ keys, order }) => [
        keys.all('v2'),
        { ...order, limit: order ? FIRST_ITEMS : sampleSize },
      ]),
    )
    const firstItems = first.map(({ kvs }, i) => parseItems(all[i]!, kvs))
    const more = await this.#reader.readEach(
      [...queues.entries()],
      ([i, { keys, order, count }]) =>
        count > first[i]!.kvs.length && firstItems[i]!.every(({ record }) => record.dueMs)
          ? [[keys.all('v2'), { ...order, limit: OLDEST_ITEMS }]]
          : [],
    )
    const nowMs = await this.#reader.readNowMs()
    const samples = more.map(([found], i) =>
      found ? parseItems(all[i]!, found.kvs) : firstItems[i]!,
    )
    const due = samples.map((items) => items.filter(({ record }) => hasBeenDue(record, nowMs)))
    const times = await this.#reader.readTimes(due.flat().map(({ revision }) => revision))
    return due.map((items, i) => {
      const known = items.flatMap(({ record, revision }) => {
        const enqueuedMs = times.get(revision)
        // The delay of a retry does not make an item younger.
        const dueMs = record.attempts === 0 ? (record.dueMs ?? 0) : 0
        return enqueuedMs === undefined ? [] : [Math.max(enqueuedMs, dueMs)]
      })
      const isKnown = known.length > 0 && known.length === items.length
      const records = samples[i]!.map(({ record }) => record)
      return {
        oldestMs: isKnown ? Math.min(...known) : undefined,
        error: findError(records, nowMs),
      }
    })
  }
}

function hasBeenDue({ attempts, dueMs = 0 }: ItemRecord, nowMs: number): boolean {
  return attempts > 0 || dueMs <= nowMs
}

/** Returns an error if at least half of the items that have been due have failed. */
function findError(records: readonly ItemRecord[], nowMs: number): string | undefined {
  const due = records.filter((record) => hasBeenDue(record, nowMs))
  // A requeued dead letter keeps its error, but has no attempts.
  const errors = due.flatMap(({ attempts, error }) => (attempts > 0 && error) || [])
  return 2 * errors.length >= due.length ? errors[0] : undefined
}

/** Leaves out records in another format. */
function parseItems(keys: QueueKeys, kvs: readonly KeyValue[]) {
  const pad = (number: number) => String(number).padStart(16, '0')
  return kvs.flatMap((kv) => {
    const [id, record, revision] = [
      parseItem(keys, kv)?.id ?? '',
      parseItemRecord(kv),
      kv.createRevision,
    ]
    if (record === undefined) return []
    return [{ id, record, revision, cursor: `${pad(revision)}/${pad(record.place)}/${id}` }]
  })
}
