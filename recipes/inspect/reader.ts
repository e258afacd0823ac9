/** Makes the reads of one question: at one revision, and leaving out what the user may not read. */

import {
  type Client,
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
import { listReadableSpans, type Span, toKeyRange } from './key-spans.js'

/** A key, or a range, and how to read it. */
export type Read = readonly [keys: string | Range, options?: RangeOptions]

/** The result of a {@link Read}. */
export interface Found {
  readonly kvs: readonly KeyValue[]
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
    return (await this.#commit([read]))?.[0] ?? { kvs: [], count: 0 }
  }

  /** Makes many reads with few requests. */
  async readMany(reads: readonly Read[]): Promise<Found[]> {
    const batches = toBatches(reads, READS_MAX).map(
      async (batch) =>
        (await this.#commit(batch)) ?? Promise.all(batch.map((one) => this.read(...one))),
    )
    return (await Promise.all(batches)).flat()
  }

  /** Makes the reads of several subjects, and returns the results for each. */
  async readEach<T>(subjects: readonly T[], toReads: (subject: T) => Read[]): Promise<Found[][]> {
    const reads = subjects.map(toReads)
    const found = await this.readMany(reads.flat())
    return reads.map(({ length }) => found.splice(0, length))
  }

  /** Returns the first keys in a span that the user may read. */
  async scan(span: Span, limit: number, keysOnly = false): Promise<readonly KeyValue[]> {
    const [from, to] = span
    if (from >= to) return []
    const whole = await this.#commit([[toKeyRange(span), { limit, keysOnly }]])
    if (whole !== undefined) return whole[0]!.kvs
    this.#readable ??= listReadableSpans(this.client, this.request)
    const kvs: KeyValue[] = []
    for (const [first, end] of await this.#readable) {
      const part: Span = [first > from ? first : from, end < to ? end : to]
      if (part[0] >= part[1] || kvs.length === limit) continue
      kvs.push(...(await this.read(toKeyRange(part), { limit: limit - kvs.length, keysOnly })).kvs)
    }
    return kvs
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

  /** Returns undefined if the user may not make one of the reads. */
  async #commit(reads: readonly Read[]): Promise<Found[] | undefined> {
    try {
      const { found, revision } = await this.#send(reads)
      this.revision ||= revision
      this.latestRevision = Math.max(this.latestRevision, revision)
      return found
    } catch (error) {
      if (!hasCode(error, 'permission-denied')) throw error
      this.isPartial = true
      return undefined
    }
  }

  /** A single range needs no transaction. */
  async #send(reads: readonly Read[]): Promise<{ found: Found[]; revision: number }> {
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
