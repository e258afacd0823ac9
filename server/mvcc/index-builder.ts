/** Builds the key index from the stored versions, on start or while a snapshot is installed. */

import { KeyIndex } from './key-index.js'
import { decodeRecordWithoutValue } from './kv-record.js'
import { isTombstone, mainOf, subOf } from './revision.js'

/** An index, and what the store needs to know about the records in it. */
export class IndexBuilder {
  readonly index: KeyIndex
  /** Size of the largest record in bytes. */
  recordBytesMax = 0
  /** Revision of the last record; 0 before the first. */
  revision = 0

  /** @param recordHeapBytes heap bytes that the backend needs for each version. */
  constructor(recordHeapBytes?: number) {
    this.index = new KeyIndex(recordHeapBytes)
  }

  /** Adds a record of the table of versions. Must be called in key order. */
  readonly add = (key: string, record: Uint8Array): void => {
    this.recordBytesMax = Math.max(this.recordBytesMax, record.length)
    this.revision = mainOf(key)
    this.index.restore(
      decodeRecordWithoutValue(record),
      this.revision,
      subOf(key),
      isTombstone(key),
      record.length,
    )
  }
}
