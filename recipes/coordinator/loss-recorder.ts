/** Stores the losses of a coordinator for the dashboard and `conclave doctor`, once the cluster responds. */

import { type Keyspace, op } from '../../client/index.js'
import { LeasePool } from '../../client/internal.js'
import { hasCode, isTransient } from '../core/errors.js'
import type { Loss } from '../core/losses/loss.js'
import { onLoss } from '../core/losses/loss-reports.js'
import { encodeLossRecord, type LossRecord, toLossFolder, toLossSegment } from './loss-record.js'
import { RecordWriter } from './record-writer.js'

/** A record expires after 60 to 65 minutes. */
const LEASE_TERMS = { keepMs: 3_600_000, openMs: 300_000 }
/** Minimum time between two transactions, in milliseconds. */
const INTERVAL_MS = 2_000
const RECORDS_PER_TXN = 64

/** Sends nothing until there is a loss. Drops records that the cluster refuses: the log has them. */
export class LossRecorder {
  readonly #client: Keyspace
  readonly #folder: string
  readonly #leases: LeasePool
  readonly #unsent = new Map<string, LossRecord>()
  readonly #stopListening: () => void
  readonly #writer: RecordWriter

  /** @param scope `<prefix>/once/<service>`. @param owner only its losses are stored. */
  constructor(client: Keyspace, scope: string, owner: string) {
    this.#client = client
    this.#folder = toLossFolder(scope)
    this.#leases = new LeasePool(client, LEASE_TERMS)
    this.#writer = new RecordWriter(client, async (closed) => {
      if (this.#unsent.size === 0) return undefined
      await this.#send(closed)
      return INTERVAL_MS
    })
    this.#stopListening = onLoss(client, (loss) => loss.owner === owner && this.#add(loss))
  }

  /** Makes a last attempt, for at most 500 ms and `leftMs` milliseconds. Never rejects. */
  close(leftMs: number): Promise<void> {
    this.#stopListening()
    return this.#writer.close(leftMs, async (closed) => this.#unsent.size > 0 && this.#send(closed))
  }

  #add(loss: Loss): void {
    const key = this.#folder + toLossSegment(loss)
    const last = this.#unsent.get(key)
    const count = last?.name === loss.name ? last.count + 1 : 1
    this.#unsent.set(key, { ...loss, count, atMs: this.#client.clock.wall() })
    this.#writer.writeAfter(0)
  }

  /** An outage goes on after the loss, until about now. */
  #addWait(record: LossRecord): LossRecord {
    if (record.cause !== 'silent') return record
    const waitedMs = Math.max(0, this.#client.clock.wall() - record.atMs)
    return { ...record, durationMs: record.durationMs + waitedMs }
  }

  async #send(signal: AbortSignal): Promise<void> {
    const records = [...this.#unsent].slice(0, RECORDS_PER_TXN)
    try {
      const lease = await this.#leases.get(0)
      const puts = records.map(([key, record]) =>
        op.put(key, encodeLossRecord(this.#addWait(record)), { lease }),
      )
      await this.#client
        .txn()
        .then(...puts)
        .commit({ signal })
    } catch (error) {
      if (hasCode(error, 'lease-not-found')) return this.#leases.reset()
      if (isTransient(error)) return
    }
    for (const [key, record] of records)
      if (this.#unsent.get(key) === record) this.#unsent.delete(key)
  }
}
