/** Stores the losses of a coordinator for the dashboard and `conclave doctor`, once the cluster responds. */

import { type Keyspace, op } from '../../client/index.js'
import { LeasePool, nextTurn, runInCleanContext, sleep } from '../../client/internal.js'
import { hasCode, isTransient } from '../core/errors.js'
import type { Loss } from '../core/losses/loss.js'
import { onLoss } from '../core/losses/loss-reports.js'
import { waitAtMost } from '../core/waiting/time-limit.js'
import { encodeLossRecord, type LossRecord, toLossFolder, toLossSegment } from './loss-record.js'

/** A record expires after 60 to 65 minutes. */
const LEASE_TERMS = { keepMs: 3_600_000, openMs: 300_000 }
/** Minimum time between two transactions, in milliseconds. */
const INTERVAL_MS = 2_000
const RECORDS_PER_TXN = 64
/** Upper bound on the time that closing waits for the last records, in milliseconds. */
const CLOSE_MS_MAX = 500

/** Sends nothing until there is a loss. Drops records that the cluster refuses: the log has them. */
export class LossRecorder {
  readonly #client: Keyspace
  readonly #folder: string
  readonly #leases: LeasePool
  readonly #unsent = new Map<string, LossRecord>()
  readonly #stopListening: () => void
  readonly #closing = new AbortController()
  readonly #closed = new AbortController()
  #sending: Promise<void> | undefined

  /** @param scope `<prefix>/once/<service>`. @param owner only its losses are stored. */
  constructor(client: Keyspace, scope: string, owner: string) {
    this.#client = client
    this.#folder = toLossFolder(scope)
    this.#leases = new LeasePool(client, LEASE_TERMS)
    this.#stopListening = onLoss(client, (loss) => loss.owner === owner && this.#add(loss))
  }

  /** Makes a last attempt, for at most 500 ms and `leftMs` milliseconds. Never rejects. */
  async close(leftMs: number): Promise<void> {
    this.#stopListening()
    this.#closing.abort()
    if (this.#sending && leftMs > 0 && !this.#client.closed)
      await waitAtMost(this.#client, this.#sending, Math.min(leftMs, CLOSE_MS_MAX))
    this.#closed.abort()
  }

  #add(loss: Loss): void {
    const key = this.#folder + toLossSegment(loss)
    const last = this.#unsent.get(key)
    const count = last?.name === loss.name ? last.count + 1 : 1
    this.#unsent.set(key, { ...loss, count, atMs: this.#client.clock.wall() })
    this.#sending ??= runInCleanContext(() => this.#sendAll())
  }

  async #sendAll(): Promise<void> {
    const { clock } = this.#client
    await nextTurn(clock)
    for (let isLast = false; this.#unsent.size > 0 && !isLast && !this.#closed.signal.aborted;) {
      isLast = this.#closing.signal.aborted
      await this.#send([...this.#unsent].slice(0, RECORDS_PER_TXN))
      await sleep(clock, INTERVAL_MS, this.#closing.signal)
    }
    this.#sending = undefined
  }

  /** An outage goes on after the loss, until about now. */
  #addWait(record: LossRecord): LossRecord {
    if (record.cause !== 'silent') return record
    const waitedMs = Math.max(0, this.#client.clock.wall() - record.atMs)
    return { ...record, durationMs: record.durationMs + waitedMs }
  }

  async #send(records: readonly [key: string, LossRecord][]): Promise<void> {
    try {
      const lease = await this.#leases.get(0)
      const puts = records.map(([key, record]) =>
        op.put(key, encodeLossRecord(this.#addWait(record)), { lease }),
      )
      await this.#client
        .txn()
        .then(...puts)
        .commit({ signal: this.#closed.signal })
    } catch (error) {
      if (hasCode(error, 'lease-not-found')) return this.#leases.reset()
      if (isTransient(error)) return
    }
    for (const [key, record] of records)
      if (this.#unsent.get(key) === record) this.#unsent.delete(key)
  }
}
