/**
 * Keeps the records of one format in the store.
 *
 * Of several exporters, only the holder of a lock writes. It first catches up with the registry,
 * and each transaction requires the lock, so no exporter writes older data over newer. Records have
 * no lease, and only those that differ are written.
 */

import { type Cache, compare, type Op, op } from '../../../client/index.js'
import { nextTurn } from '../../../client/internal.js'
import { isRefusal } from '../../../doctor/internal.js'
import {
  encodeName,
  type Lock,
  LostError,
  Mutex,
  type SessionSource,
} from '../../../recipes/internal.js'
import { keepRunning, visitInSlices, WakeUp } from './background.js'
import type { StoreFormat } from './formats.js'
import { type DueRecord, RecordTable } from './record-table.js'
import { explainRefusal } from './registry-client.js'
import type { RegistryView } from './registry-view.js'

/** Records in a transaction. With two keys each, that is half of the default `--max-txn-ops`. */
const BATCH_RECORDS = 32

/** The export in one format. */
export class StoreExport {
  readonly #view: RegistryView
  readonly #format: StoreFormat
  readonly #locks: string
  readonly #mutex: Mutex

  /** @param locks prefix of the exporters' locks, with a final slash. */
  constructor(view: RegistryView, format: StoreFormat, sessions: SessionSource, locks: string) {
    this.#view = view
    this.#format = format
    this.#locks = locks
    this.#mutex = new Mutex(sessions, locks + encodeName(format.prefix.split('/').filter(Boolean)))
  }

  /** Exports until the signal aborts, and leaves the records. @throws {CliError} after a refusal. */
  run(signal: AbortSignal): Promise<void> {
    const { program, prefix } = this.#format
    const permission = `readwrite on the prefixes '${prefix}' and '${this.#locks}'`
    return keepRunning(this.#view.client, signal, {
      label: `The export for ${program}`,
      run: async (onWorking) => {
        await this.#checkPermissions(signal)
        const lock = await this.#acquire(signal)
        const ended = new AbortController()
        try {
          await this.#export(lock, AbortSignal.any([signal, lock.signal, ended.signal]), onWorking)
        } catch (error) {
          if (signal.aborted || (lock.held && !(error instanceof LostError))) throw error
          this.#view.client.log?.warn(`Lost the lock for '${prefix}'. The records stay.`)
        } finally {
          ended.abort()
          // At a shutdown, the end of the session releases the lock.
          if (!signal.aborted) await lock.release().catch(() => {})
        }
      },
      explain: (error) =>
        isRefusal(error) ? explainRefusal(error, `export for ${program}`, permission) : undefined,
    })
  }

  /** Lets a new exporter fail while the old one still runs. The cluster checks both branches. */
  async #checkPermissions(signal: AbortSignal): Promise<void> {
    const { prefix } = this.#format
    const unused = [op.get(prefix), op.put(prefix, '')]
    await this.#view.client
      .txn()
      .else(...unused)
      .commit({ signal })
  }

  async #acquire(signal: AbortSignal): Promise<Lock> {
    const lock = await this.#mutex.tryAcquire({ signal })
    if (lock !== undefined) return lock
    this.#view.client.log?.info(`Standing by: another exporter writes '${this.#format.prefix}'.`)
    return this.#mutex.acquire({ signal })
  }

  async #export(lock: Lock, signal: AbortSignal, onWorking: () => void): Promise<never> {
    const { client } = this.#view
    const { prefix, program } = this.#format
    const due = new WakeUp()
    const table = new RecordTable(this.#view, this.#format, due.wake)
    const stored = client.cache(prefix, { signal })
    stored.on('change', ({ keyString, type }) => table.onStoredKey(keyString, type === 'put'))
    stored.on('error', due.wake)
    await Promise.all([stored.ready(), this.#view.catchUp(signal)])
    await this.#view.subscribe(table, signal)
    await visitInSlices(client, stored.entries(), ([key]) =>
      table.onStoredKey(key, stored.has(key)),
    )
    for (let isFirst = true; ; isFirst = false) {
      await this.#writeDue(table, stored, lock, signal)
      onWorking()
      if (isFirst) client.log?.info(`Exporting for ${program} under '${prefix}'.`)
      await due.wait(signal)
      // Rejects if the cache has failed.
      await stored.ready()
    }
  }

  /** The cache may lag behind a write. That is safe: its event makes the record due again. */
  async #writeDue(table: RecordTable, stored: Cache, lock: Lock, signal: AbortSignal) {
    const { client } = this.#view
    for (;;) {
      const batch = table.takeDue(BATCH_RECORDS)
      if (batch.length === 0) return
      const writes = batch.flatMap((record) => listWrites(record, stored))
      if (writes.length === 0) await nextTurn(client.clock)
      else {
        const txn = client.txn().if(...lock.guard())
        const { succeeded } = await txn.then(...writes).commit({ signal })
        if (!succeeded) throw new LostError(`The lock '${lock.key}'`, 'deleted')
      }
    }
  }
}

function listWrites({ keys, values, ownValue }: DueRecord, stored: Cache): Op[] {
  return keys.flatMap((key, i): Op[] => {
    const value = values?.[i]
    const kv = stored.get(key)
    if (kv?.text() === value) return []
    const write = value === undefined ? op.delete(key) : op.put(key, value)
    if (ownValue === undefined) return [write]
    if (kv !== undefined && kv.text() !== ownValue) return []
    const isUnchanged = compare(key).modRevision('=', kv?.modRevision ?? 0)
    return [op.txn({ compare: [isUnchanged], success: [write] })]
  })
}
