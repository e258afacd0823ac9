/** Copies a range of keys as of one revision, and then each later change in order. */

import type { Client, Range, WatchEvent } from '../../../client/index.js'
import { toRange } from '../../../client/kv/range.js'
import { KV } from '../../../client/wire/methods.js'
import type { Progress } from '../../core/output/progress.js'

/** Size at which a transaction is split. Servers accept 1.5 MiB by default. */
const TXN_BYTES_MAX = 1024 * 1024

type Change = Pick<WatchEvent, 'type' | 'kv'>

/** Options for {@link Mirror}. */
export interface MirrorOptions {
  readonly source: Client
  readonly destination: Client
  readonly prefix: string
  /** Replaces `prefix` in each key. */
  readonly destPrefix: string
  /** Upper bound on the changes in one transaction. */
  readonly maxTxnOps: number
  readonly signal: AbortSignal
}

/** A one-way mirror. Its methods throw the errors of both clients. */
export class Mirror {
  readonly #range: Range
  /** Number of puts and deletes that the destination has confirmed. */
  count = 0
  /** First revision that may be missing at the destination; 0 if unknown. */
  nextRevision = 0
  readonly #options: MirrorOptions

  constructor(options: MirrorOptions) {
    this.#options = options
    this.#range = options.prefix === '' ? { all: true } : { prefix: options.prefix }
  }

  /** Copies the current keys. Returns their revision. */
  async copy(progress: Progress): Promise<number> {
    const { source, signal } = this.#options
    const request = { ...toRange(this.#range), countOnly: true }
    const { header, count } = await source.rpc(KV.range, request, { intent: 'read', signal })
    const { revision } = header!
    for await (const { kvs } of source.kv.pages(this.#range, { revision, signal })) {
      await this.#write(kvs.map((kv) => ({ type: 'put', kv })))
      progress.update(this.count, count)
    }
    return revision
  }

  /** Copies changes until the signal aborts, with one transaction for each revision. */
  async follow(startRevision: number): Promise<void> {
    const { source, signal } = this.#options
    this.nextRevision = startRevision
    for await (const { events } of source.watch(this.#range, { startRevision, signal }).batches()) {
      let first = 0
      for (const [i, { kv }] of events.entries()) {
        if (events[i + 1]?.kv.modRevision === kv.modRevision) continue
        await this.#write(events.slice(first, i + 1))
        this.nextRevision = kv.modRevision + 1
        first = i + 1
      }
    }
  }

  async #write(changes: readonly Change[]): Promise<void> {
    const { maxTxnOps, destPrefix } = this.#options
    const batch: Change[] = []
    let bytes = 0
    for (const change of changes) {
      const size = destPrefix.length + change.kv.key.length + change.kv.value.length
      if (batch.length === maxTxnOps || bytes + size > TXN_BYTES_MAX) {
        await this.#commit(batch.splice(0))
        bytes = 0
      }
      batch.push(change)
      bytes += size
    }
    await this.#commit(batch)
  }

  async #commit(changes: readonly Change[]): Promise<void> {
    if (changes.length === 0) return
    const { destination, prefix, destPrefix, signal } = this.#options
    const success = changes.map(({ type, kv }) => {
      const key = Buffer.concat([
        Buffer.from(destPrefix),
        kv.key.subarray(Buffer.byteLength(prefix)),
      ])
      return type === 'put'
        ? { requestPut: { key, value: kv.value } }
        : { requestDeleteRange: { key } }
    })
    await destination.rpc(KV.txn, { success }, { signal })
    this.count += changes.length
  }
}
