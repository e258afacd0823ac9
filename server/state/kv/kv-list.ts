/**
 * Collects the versions that a write returns. They need more heap than their keys, so a
 * long list keeps them encoded, outside the heap, and decodes one run of them at a time.
 */

import { encodeBytes } from '../../../client/wire/codec.js'
import type { KeyValue } from '../../../client/wire/generated/kv.js'
import { DeleteRangeResponse } from '../../../client/wire/generated/rpc.js'

/** Number of versions that are encoded together. */
const RUN_KVS = 128

/** A list of key-value pairs that needs about 50 bytes of heap for each. */
export class KvList {
  /** Read them in order, and do not spread one: its fields may be getters. */
  readonly kvs: KeyValue[] = []
  readonly #runs: Uint8Array[] = []
  #decoded: { readonly run: number; readonly kvs: KeyValue[] } | undefined
  readonly #plainKvs: number

  /** @param plainKvs number of versions at the start that stay plain objects. */
  constructor(plainKvs: number) {
    this.#plainKvs = plainKvs
  }

  add(kv: KeyValue): void {
    const first = this.#runs.length * RUN_KVS
    if (this.kvs.push(kv) < this.#plainKvs + first + RUN_KVS) return
    const prevKvs = this.kvs.splice(this.#plainKvs + first)
    this.#runs.push(encodeBytes(DeleteRangeResponse, { prevKvs }))
    for (let i = 0; i < RUN_KVS; i++) this.kvs.push(new EncodedKv(this, first + i))
  }

  /** Decodes a version. @param index its position among the encoded ones. */
  decode(index: number): KeyValue {
    const run = Math.floor(index / RUN_KVS)
    if (this.#decoded?.run !== run)
      this.#decoded = { run, kvs: DeleteRangeResponse.decode(this.#runs[run]!).prevKvs }
    return this.#decoded.kvs[index % RUN_KVS]!
  }
}

class EncodedKv implements KeyValue {
  readonly #list: KvList
  readonly #index: number

  constructor(list: KvList, index: number) {
    this.#list = list
    this.#index = index
  }

  get key(): Uint8Array {
    return this.#list.decode(this.#index).key
  }

  get value(): Uint8Array {
    return this.#list.decode(this.#index).value
  }

  get createRevision(): number {
    return this.#list.decode(this.#index).createRevision
  }

  get modRevision(): number {
    return this.#list.decode(this.#index).modRevision
  }

  get version(): number {
    return this.#list.decode(this.#index).version
  }

  get lease(): bigint {
    return this.#list.decode(this.#index).lease
  }
}
