/** The file of an audit log. */

import type { Log } from '../../../client/host/log.js'
import { ConfigError } from '../../config/config.js'
import { RepeatedWarning } from './repeated-warning.js'
import { RotatingFile } from './rotating-file.js'

const ROTATION = { fileBytesMax: 100 * 2 ** 20, backupsMax: 9 }

/** Lines are written as soon as they have this many characters. */
const BATCH_LENGTH_MAX = 64 * 1024

type Output = Pick<RotatingFile, 'write' | 'close'>

/**
 * Appends records as lines of JSON, with the time. Lines reach the operating system before the turn
 * of the event loop ends, and so before the database commits the writes that they describe.
 *
 * Lines that cannot be written are dropped, and the next successful write reports their number.
 */
export class AuditFile {
  writtenCount = 0
  droppedCount = 0
  readonly #output: Output
  readonly #warning: RepeatedWarning
  #batch = ''
  #batchCount = 0
  #batchTime = ''
  /** Dropped records that the file does not mention yet. */
  #unreportedCount = 0

  /** Opens or creates the file and its directory. @throws {ConfigError} if that fails. */
  static open(path: string, log: Log): AuditFile {
    try {
      return new AuditFile(new RotatingFile(path, ROTATION), log)
    } catch (cause) {
      throw new ConfigError(
        `could not open the audit log ${path}: ${(cause as Error).message}. Set --audit-log to a file that this user may write`,
        { cause },
      )
    }
  }

  constructor(output: Output, log: Log) {
    this.#output = output
    this.#warning = new RepeatedWarning(log, 'dropped records of the audit log; check its disk')
  }

  /** Appends a record, which must have at least one field. */
  append(record: object): void {
    if (this.#batchCount++ === 0) {
      this.#batchTime = new Date().toISOString()
      queueMicrotask(() => this.#flush())
    }
    this.#batch += this.#format(record)
    if (this.#batch.length >= BATCH_LENGTH_MAX) this.#flush()
  }

  close(): Promise<void> {
    this.#flush(this.#unreportedCount > 0)
    return this.#output.close()
  }

  #format(record: object): string {
    return `{"time":"${this.#batchTime}",${JSON.stringify(record).slice(1)}\n`
  }

  #flush(evenIfEmpty = false): void {
    if (this.#batchCount === 0 && !evenIfEmpty) return
    const count = this.#unreportedCount
    const gap = count > 0 ? this.#format({ operation: 'RecordsDropped', count }) : ''
    const error = this.#output.write(gap + this.#batch)
    if (error === undefined) {
      this.writtenCount += this.#batchCount
      this.#unreportedCount = 0
    } else {
      this.droppedCount += this.#batchCount
      this.#unreportedCount += this.#batchCount
      this.#warning.report({ reason: error.message, dropped: this.droppedCount })
    }
    this.#batch = ''
    this.#batchCount = 0
  }
}
