/** Makes the reads of one question: at one revision, and leaving out what the user may not read. */

import {
  type Client,
  compare,
  type Keyspace,
  type KeyValue,
  op,
  type Range,
  type RangeOptions,
  type RequestOptions,
} from '../../client/index.js'
import { pickRequestOptions } from '../../client/internal.js'
import { CoordinatorKeys } from '../coordinator/keys.js'
import { hasCode } from '../core/errors.js'
import { listReadableSpans, type Span, toKeyRange, toPosition, toSpan } from './key-spans.js'

/** A key, or a range, and how to read it. {@link Reader.listKeys} leaves out the values. */
export type Read = readonly [keys: string | Range, options?: RangeOptions & { keysOnly?: never }]

type AnyRead = readonly [keys: string | Range, options?: RangeOptions]

/** A key that was read without its value. It has no lease either, which etcd 3.7 leaves out. */
export type ListedKey = Pick<
  KeyValue,
  'key' | 'keyString' | 'createRevision' | 'modRevision' | 'version'
>

/** The result of a {@link Read}. */
export interface Found<T = KeyValue> {
  readonly kvs: readonly T[]
  /** Number of all keys in the range. */
  readonly count: number
}

/** Options that read the oldest keys first. */
export const OLDEST = { sort: 'createRevision', order: 'ascending' } as const

/** Options that only count keys. */
export const COUNT = { countOnly: true } as const

/** Reads per transaction. etcd allows 128. */
const READS_MAX = 100

/** Reads for one call of an `Inspector`. */
export class Reader {
  readonly client: Keyspace
  /** Prefix of the Coordinator's keys. */
  readonly prefix: string
  readonly coordinatorKeys: CoordinatorKeys
  readonly request: RequestOptions
  /** Undefined for the current state. */
  readonly pastRevision: number | undefined
  /** The requested revision, or else that of the first read. */
  revision: number
  /** The highest revision that a response has shown. */
  latestRevision = 0
  isPartial = false
  /** Number of requests that the user was not allowed to make. */
  refusals = 0
  readonly #atMs: number | undefined
  #readable: Promise<Span[]> | undefined

  /** @param options.atMs the time to show, in milliseconds since 1970. Default: that of the revision. */
  constructor(
    client: Keyspace,
    prefix: string,
    options: RequestOptions & { readonly revision?: number | undefined; readonly atMs?: number },
  ) {
    this.client = client
    this.prefix = prefix
    this.coordinatorKeys = new CoordinatorKeys(prefix)
    this.request = pickRequestOptions(options)
    this.#atMs = options.atMs
    this.pastRevision = options.revision
    this.revision = options.revision ?? 0
  }

  /** Makes one read. It finds nothing if the user may not read all of its keys. */
  async read(...read: Read): Promise<Found> {
    return (await this.#readMany([read]))[0]!
  }

  /** Makes many reads with few requests. */
  readMany(reads: readonly Read[]): Promise<Found[]> {
    return this.#readMany(reads)
  }

  /** Like {@link read}, without values and leases. */
  async listKeys(...read: Read): Promise<Found<ListedKey>> {
    return (await this.listManyKeys([read]))[0]!
  }

  /** Like {@link readMany}, without values and leases. */
  listManyKeys(reads: readonly Read[]): Promise<Found<ListedKey>[]> {
    return this.#readMany(reads.map(([keys, options]) => [keys, { ...options, keysOnly: true }]))
  }

  /** Returns all keys with each prefix. @param pageKeys upper bound on the keys of one read. */
  readFolders(prefixes: readonly string[], pageKeys: number): Promise<KeyValue[][]> {
    return this.#readFolders(prefixes, { limit: pageKeys })
  }

  /** Like {@link readFolders}, without values and leases. */
  listFolders(prefixes: readonly string[], pageKeys: number): Promise<ListedKey[][]> {
    return this.#readFolders(prefixes, { limit: pageKeys, keysOnly: true })
  }

  /** Returns the lease of each key that has just been listed; 0n for none. */
  async readLeases(keys: readonly ListedKey[]): Promise<bigint[]> {
    const { client, request } = this
    const listed = (keys as readonly KeyValue[]).map(({ lease }) => lease)
    // Only conclave has the pipeline, and it lists leases.
    if (client.guarantees.transport === 'pipeline' || listed.some(Boolean)) return listed
    const revision = this.pastRevision ?? this.latestRevision
    const batches = toBatches(keys, READS_MAX / 2).map(async (batch) => {
      // Values can be large, so they are read only if one of these keys may have a lease.
      const areWithoutLease = batch.flatMap(({ key, modRevision }) => [
        compare(key).modRevision('=', modRevision),
        compare(key).lease('=', 0n),
      ])
      const result = await client
        .txn()
        .if(...areWithoutLease)
        .else(...batch.map(({ key }) => op.get(key, { revision })))
        .commit(request)
      return batch.map((_, i) =>
        result.succeeded ? 0n : (result.responses[i]!.kvs[0]?.lease ?? 0n),
      )
    })
    return (await Promise.all(batches)).flat()
  }

  /** Makes the reads of several subjects, and returns the results for each. */
  async readEach<T>(subjects: readonly T[], toReads: (subject: T) => Read[]): Promise<Found[][]> {
    const reads = subjects.map(toReads)
    const found = await this.readMany(reads.flat())
    return reads.map(({ length }) => found.splice(0, length))
  }

  /** Returns the first keys in a span that the user may read. */
  scan(span: Span, limit: number): Promise<readonly KeyValue[]> {
    return this.#scan(span, limit, false)
  }

  /** Like {@link scan}, without values and leases. */
  scanKeys(span: Span, limit: number): Promise<readonly ListedKey[]> {
    return this.#scan(span, limit, true)
  }

  /** Returns when the revisions were written, as far as the cluster knows it. */
  async readTimes(revisions: readonly number[]): Promise<Map<number, number | undefined>> {
    const { maintenance } = this.client as Partial<Client>
    const distinct = [...new Set(revisions)]
    const times = await maintenance?.revisionTimes(distinct, this.request)
    return new Map(distinct.map((revision, i) => [revision, times?.[i]]))
  }

  /** Returns the time of the requested revision if it is known, or else the current time. */
  async readNowMs(): Promise<number> {
    return (await this.findNowMs()) ?? this.client.clock.wall()
  }

  /** Like {@link readNowMs}, but undefined if the time of the requested revision is unknown. */
  async findNowMs(): Promise<number | undefined> {
    if (this.#atMs !== undefined) return this.#atMs
    const past = this.pastRevision
    return past === undefined ? this.client.clock.wall() : (await this.readTimes([past])).get(past)
  }

  async #readFolders(prefixes: readonly string[], options: RangeOptions): Promise<KeyValue[][]> {
    const found = await this.#readMany(prefixes.map((prefix) => [{ prefix }, options]))
    const folders: KeyValue[][] = []
    for (let [i, page] of found.entries()) {
      const pages = [page.kvs]
      while (page.count > page.kvs.length) {
        const rest: Span = [`${toPosition(page.kvs.at(-1)!.key)}\0`, toSpan(prefixes[i]!)[1]]
        page = (await this.#readMany([[toKeyRange(rest), options]]))[0]!
        pages.push(page.kvs)
      }
      folders.push(pages.flat())
    }
    return folders
  }

  async #scan(span: Span, limit: number, keysOnly: boolean): Promise<readonly KeyValue[]> {
    const [from, to] = span
    if (from >= to) return []
    const whole = await this.#commit([[toKeyRange(span), { limit, keysOnly }]])
    if (whole !== undefined) return whole[0]!.kvs
    this.#readable ??= listReadableSpans(this.client, this.request)
    const kvs: KeyValue[] = []
    for (const [first, end] of await this.#readable) {
      const part: Span = [first > from ? first : from, end < to ? end : to]
      if (part[0] >= part[1] || kvs.length === limit) continue
      const [found] = await this.#readMany([
        [toKeyRange(part), { limit: limit - kvs.length, keysOnly }],
      ])
      kvs.push(...found!.kvs)
    }
    return kvs
  }

  async #readMany(reads: readonly AnyRead[]): Promise<Found[]> {
    const batches = toBatches(reads, READS_MAX).map(async (batch) => {
      const found = await this.#commit(batch)
      if (found !== undefined || batch.length === 1) return found ?? [{ kvs: [], count: 0 }]
      return (await Promise.all(batch.map((one) => this.#readMany([one])))).flat()
    })
    return (await Promise.all(batches)).flat()
  }

  /** Returns undefined if the user may not make one of the reads. */
  async #commit(reads: readonly AnyRead[]): Promise<Found[] | undefined> {
    try {
      const { found, revision } = await this.#send(reads)
      this.revision ||= revision
      this.latestRevision = Math.max(this.latestRevision, revision)
      return found
    } catch (error) {
      if (!hasCode(error, 'permission-denied')) throw error
      this.isPartial = true
      this.refusals++
      return undefined
    }
  }

  /** A single range needs no transaction. */
  async #send(reads: readonly AnyRead[]): Promise<{ found: Found[]; revision: number }> {
    const { client, request, pastRevision } = this
    const at = pastRevision === undefined ? {} : { revision: pastRevision }
    const [keys, options] = reads[0]!
    if (reads.length === 1 && typeof keys !== 'string') {
      const result = await client.kv.getAll(keys, { ...request, ...at, ...options })
      return { found: [result], revision: result.revision }
    }
    const gets = reads.map(([keys, options]) => op.get(keys, { ...at, ...options }))
    const txn = client.txn().then(...gets)
    const { responses, revision } = await txn.commit(request)
    return { found: [...responses], revision }
  }
}

/** Splits a list into parts of at most `size` items. */
export function toBatches<T>(all: readonly T[], size: number): T[][] {
  return Array.from({ length: Math.ceil(all.length / size) }, (_, i) =>
    all.slice(i * size, (i + 1) * size),
  )
}
