/**
 * What a database must contain after one commit. Reads are compared with it.
 *
 * Each commit also writes a seal: its transaction's id, and for each table the number of records and the
 * sum of their checksums. Opening a file computes all checksums, and compares them with the seal. The
 * records have no checksums of their own, because etcd defines their bytes and members compare them.
 *
 * Versions before 0.6 leave the seal as it is. If it is not that of the last transaction, the file is
 * taken as it is, and the next commit seals it. lmdb-check.ts rules out that the seal is on an older
 * copy of its page.
 */

import { crc32 } from 'node:zlib'
import type { DatabaseWrite, KeyRange } from './database.js'
import { RecordSums, type SumCursor, sumRecord } from './record-sums.js'

/** Key of the seal in LMDB's main database, beside the names of the tables. */
export const SEAL_KEY = 'seal'

/** The seal is this as JSON, after its CRC-32 in four bytes. */
interface Seal {
  readonly transaction: number
  /** `[count, total]` of each table that has records. */
  readonly tables: Readonly<Record<string, readonly [number, number]>>
}

const NO_RECORDS = new RecordSums()
const ZEROS = new ArrayBuffer(64 * 1024)

/** The records that a scan must return. */
export class ExpectedScan {
  readonly #cursor: SumCursor
  readonly #from: string
  readonly #to: string | undefined
  readonly #step: 1 | -1

  constructor(sums: RecordSums, { from = '', to, reverse = false }: KeyRange) {
    this.#cursor = sums.seek(reverse ? to : from)
    this.#from = from
    this.#to = to
    this.#step = reverse ? -1 : 1
    if (reverse) this.#cursor.move(-1)
  }

  /** Whether this is the next record. Moves on to the one after it. */
  isNext(key: string, value: Uint8Array): boolean {
    const cursor = this.#cursor
    const isNext = cursor.compare(key) === 0 && cursor.sum === sumRecord(key, value)
    cursor.move(this.#step)
    return isNext
  }

  hasMore(): boolean {
    const cursor = this.#cursor
    if (cursor.sum === undefined) return false
    if (this.#step < 0) return cursor.compare(this.#from)! <= 0
    return this.#to === undefined || cursor.compare(this.#to)! > 0
  }

  /** Returns the next records, each with as many zeros as its value has bytes. */
  *listBlank(limit: number): Generator<readonly [string, Uint8Array]> {
    let value = new Uint8Array()
    for (let count = 0; count < limit && this.hasMore(); count++) {
      const [key, length] = this.#cursor.read()
      if (length !== value.length)
        value =
          length <= ZEROS.byteLength ? new Uint8Array(ZEROS, 0, length) : new Uint8Array(length)
      this.#cursor.move(this.#step)
      yield [key, value]
    }
  }
}

/** The checksums of all tables. They never change. */
export class Checksums {
  readonly #tables: ReadonlyMap<string, RecordSums>

  constructor(tables: ReadonlyMap<string, RecordSums> = new Map()) {
    this.#tables = tables
  }

  /** Returns the checksums after a batch. */
  apply(batch: readonly DatabaseWrite[]): Checksums {
    const changed = new Map<string, RecordSums>()
    for (const { table, key, value } of batch) {
      const sums = changed.getOrInsertComputed(table, () => this.#getTable(table).fork())
      if (value === undefined) sums.delete(key)
      else sums.set(key, sumRecord(key, value), value.length)
    }
    return new Checksums(new Map([...this.#tables, ...changed]))
  }

  /** Whether a read of a key may return this. */
  matches(table: string, key: string, value: Uint8Array | undefined): boolean {
    return this.#getTable(table).get(key) === (value && sumRecord(key, value))
  }

  startScan(table: string, range: KeyRange): ExpectedScan {
    return new ExpectedScan(this.#getTable(table), range)
  }

  encodeSeal(transaction: number): Buffer {
    const filled = [...this.#tables].filter(([, { count }]) => count > 0)
    const tables = Object.fromEntries(
      filled.map(([name, one]) => [name, [one.count, one.total] as const]),
    )
    const bytes = Buffer.from(`    ${JSON.stringify({ transaction, tables } satisfies Seal)}`)
    bytes.writeUInt32LE(crc32(bytes.subarray(4)))
    return bytes
  }

  /** Compares a file's records with its seal. Returns a description of the damage, if there is any. */
  checkSeal(bytes: Buffer, lastTransaction: number): string | undefined {
    if (bytes.length <= 4 || bytes.readUInt32LE() !== crc32(bytes.subarray(4)))
      return 'its record of checksums has changed'
    const { transaction, tables } = JSON.parse(bytes.toString('utf8', 4)) as Seal
    if (transaction !== lastTransaction) return undefined
    const differing = [...Object.keys(tables), ...this.#tables.keys()].find((name) => {
      const [{ count, total }, sealed = [0, 0]] = [this.#getTable(name), tables[name]]
      return count !== sealed[0] || total !== sealed[1]
    })
    return differing === undefined ? undefined : describeMismatch(differing)
  }

  #getTable(name: string): RecordSums {
    return this.#tables.get(name) ?? NO_RECORDS
  }
}

/** Returns the detail of the error for a table whose records do not match their checksums. */
export function describeMismatch(table: string): string {
  return `a record of its table ${JSON.stringify(table)} is missing or has changed`
}
