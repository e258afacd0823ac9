/** Collects the keys that a member sends ahead of the answer to a large read. */

import type { KeyValue } from '../wire/generated/kv.js'
import type { PipelineAnswer } from '../wire/generated/pipeline.js'
import { RangeResponse } from '../wire/generated/rpc.js'

/** The parts of one answer. */
export class RangeParts {
  /** Keys by the position of their range in a transaction; 0 for a plain range. */
  readonly #kvs = new Map<number, KeyValue[]>()

  /** Decodes a part. Returns false if it is malformed. */
  add(rangeIndex: number, bytes: Uint8Array): boolean {
    const kvs = this.#kvs.get(rangeIndex) ?? []
    this.#kvs.set(rangeIndex, kvs)
    try {
      for (const kv of RangeResponse.decode(bytes).kvs) kvs.push(kv)
      return true
    } catch {
      return false
    }
  }

  /** Puts the collected keys in front of those in the answer. */
  mergeInto({ range, txn }: PipelineAnswer): void {
    for (const [rangeIndex, kvs] of this.#kvs) {
      const target = range ?? txn?.responses[rangeIndex]?.responseRange
      if (target !== undefined) target.kvs = kvs.concat(target.kvs)
    }
  }
}
