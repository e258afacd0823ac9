/**
 * Prepares a log for writing after it has been read.
 *
 *     truncate a torn tail -> rewrite data that may not be durable -> sync file and directory
 *
 * After a crash between a write and its sync, or after a failed sync, data may be readable from the
 * page cache and still be lost in a power failure. The operating system may even consider it
 * written and skip it in the next sync (Rebello et al., "Can Applications Recover from fsync
 * Failures?", 2020). The member relies on all data it has read, so this data is rewritten first.
 */

import { join } from 'node:path'
import type { Disk, File } from '../host/disk/disk.js'
import { readFully } from './file-window.js'
import type { FoundWal } from './wal-reader.js'
import { type OpenSegment, removeUnfinishedSegments } from './wal-segment.js'

/** Bytes per write. */
const REWRITE_BYTES = 4 * 1024 * 1024

/**
 * Opens the last segment for writing. When the promise resolves, everything in `found` is durable.
 */
export async function repairWal(
  disk: Disk,
  directory: string,
  found: FoundWal,
): Promise<OpenSegment> {
  await removeUnfinishedSegments(disk, directory)
  const segment = found.segments.at(-1)!
  const { end, crc, synced } = found.end
  const file = await disk.open(join(directory, segment.name), 'write')
  try {
    // Even if the size looks right, a failed sync may have kept an earlier truncation off the disk.
    await file.truncate(end)
    await rewrite(file, synced, end)
    await file.sync()
    await disk.syncDirectory(directory)
  } catch (error) {
    await file.close().catch(() => {})
    throw error
  }
  return { file, segment, segmentCrc: found.segmentCrc, end, crc }
}

async function rewrite(file: File, from: number, to: number): Promise<void> {
  for (let at = from; at < to;) {
    const bytes = await readFully(file, at, Math.min(REWRITE_BYTES, to - at))
    if (bytes.length === 0) throw new Error('the log became shorter while it was being opened')
    await file.writeAt(at, [bytes])
    at += bytes.length
  }
}
