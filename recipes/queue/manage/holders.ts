/** The workers of a queue and their claims, for reports. */

import {
  type Keyspace,
  type KeyValue,
  op,
  type RequestOptions,
  type TxnResult,
} from '../../../client/index.js'
import { withToJson } from '../../../client/internal.js'
import { describeLegacyClaim, LegacyKeys, listLegacyConsumers } from '../legacy/layout.js'
import { getEnding, type QueueKeys } from '../store/keys.js'
import { parseWorkerReport } from '../store/messages.js'
import { getKeyValues } from '../store/responses.js'
import type { StoredItem } from '../store/stored-item.js'
import type { InflightItem } from './inspect.js'
/** A process that consumes the queue. */
export interface QueueParticipant {
  readonly owner: string
  readonly leaseId: bigint
  /** Number of items that the process holds or is ready to take. */
  readonly slots: number
  /** Number of items that the process holds. */
  readonly inflight: number
}

/** Who has claimed an item. */
export type Holder = Omit<InflightItem, 'id' | 'priority' | 'attempt'>

/** The workers of all versions at one revision. */
export class Holders {
  readonly revision: number
  readonly participants: readonly QueueParticipant[]
  readonly #workers: ReadonlyMap<string | undefined, QueueParticipant>
  readonly #legacyClaims: ReadonlyMap<string, KeyValue>

  private constructor({ revision, responses }: TxnResult) {
    const [workers = [], claims = [], consumers = []] = responses.map(getKeyValues)
    this.revision = revision
    this.#legacyClaims = new Map(claims.map((kv) => [getEnding(kv.keyString), kv]))
    this.#workers = new Map(
      workers.map((kv) => {
        const { owner = '', slots = 0, held = 0 } = parseWorkerReport(kv) ?? {}
        return [getEnding(kv.keyString), { owner, leaseId: kv.lease, slots, inflight: held }]
      }),
    )
    const all = [...this.#workers.values(), ...listLegacyConsumers(consumers, claims)]
    this.participants = all.filter(({ slots }) => slots > 0).map((one) => withToJson(one))
  }

  static async read(client: Keyspace, keys: QueueKeys, options: RequestOptions): Promise<Holders> {
    const { claims, consumers } = new LegacyKeys(keys)
    const reads = [keys.all('status/worker'), claims, consumers].map((range) => op.get(range))
    return new Holders(
      await client
        .txn()
        .then(...reads)
        .commit(options),
    )
  }

  /** Returns undefined if the item is not claimed, or its worker is gone. */
  find({ id, folder, record, createRevision }: StoredItem): Holder | undefined {
    if (folder === 'legacy') return describeLegacyClaim(this.#legacyClaims.get(id))
    const worker = this.#workers.get(record.worker)
    return (
      worker && {
        owner: worker.owner,
        leaseId: worker.leaseId,
        fencingToken: createRevision,
        sinceMs: record.sinceMs ?? 0,
      }
    )
  }
}
