/**
 * Frees a replaced database file in steps. Freeing a gigabyte at once delays the syncs of the log
 * by hundreds of milliseconds, and unmapping it blocks the event loop.
 */

import type { FileHandle } from 'node:fs/promises'
import { syncFile } from '../../../client/host/file-system.js'

const STEP_BYTES = 16 * 2 ** 20

/** Bytes that stay. They include the meta pages, which LMDB may read until it is closed. */
const KEPT_BYTES = 2 ** 20

/** Truncates a file whose records are no longer read, unless it has a name, such as a hard link. */
export async function shrinkUnlinkedFile(file: FileHandle): Promise<void> {
  const { nlink, size } = await file.stat()
  if (nlink > 0) return
  for (let bytes = size - STEP_BYTES; bytes >= KEPT_BYTES; bytes -= STEP_BYTES) {
    await file.truncate(bytes)
    await syncFile(file)
  }
}
