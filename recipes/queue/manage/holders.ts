/** The workers of a queue and their claims, for reports. */

import { type Keyspace, op, type RequestOptions, type TxnResult } from '../../../client/index.js'
import { withToJson } from '../../../client/internal.js'
import { type LegacyHolders, LegacyQueue } from '../legacy/legacy-queue.js'
import { getEnding, type QueueKeys } from '../store/keys.js'
import { parseWorkerReport } from '../store/messages.js'
import type { Holder, QueueParticipant } from '../store/participants.js'
import { getKeyValues } from '../store/responses.js'
import type { StoredItem } from '../store/stored-item.js'

/** The workers of all versions at one revision. */
export class Holders {
  readonly revision: number
  readonly participants: readonly QueueParticipant[]
  readonly #workers: ReadonlyMap<string | undefined, QueueParticipant>
  readonly #legacy: LegacyHolders

  private constructor(legacy: LegacyQueue, { revision, responses }: TxnResult) {
    const [workers = [], claims = [], consumers = []] = responses.map(getKeyValues)
    this.revision = revision
    this.#legacy = legacy.parseHolders(claims, consumers)
    this.#workers = new Map(
      workers.map((kv) => {
        const { owner = '', slots = 0, held = 0 } = parseWorkerReport(kv) ?? {}
        return [getEnding(kv.keyString), { owner, leaseId: kv.lease, slots, inflight: held }]
      }),
    )
    const all = [...this.#workers.values(), ...this.#legacy.participants]
    this.participants = all.filter(({ slots }) => slots > 0).map((one) => withToJson(one))
  }

  static async read(client: Keyspace, keys: QueueKeys, options: RequestOptions): Promise<Holders> {
    const legacy = new LegacyQueue(keys)
    const { claims, consumers } = legacy.ranges
    const reads = [keys.all('status/worker'), claims, consumers].map((range) => op.get(range))
    return new Holders(
      legacy,
      await client
        .txn()
        .then(...reads)
        .commit(options),
    )
  }

  /** Returns undefined if the item is not claimed, or its worker is gone. */
  find({ id, folder, record, createRevision }: StoredItem): Holder | undefined {
    if (folder === 'legacy') return this.#legacy.claims.get(id)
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
