/** Names, finds and reads snapshot files. */

import type { SnapshotMetadata } from '../../client/wire/generated/raft.js'
import type { Disk } from '../host/disk/disk.js'
import { readFully } from './file-window.js'
import { readFooter, SnapshotDecoder } from './snapshot-decoder.js'
import { FOOTER_BYTES, SnapshotDamaged } from './snapshot-format.js'

const SUFFIX = '.snap'
/** Suffix of an incomplete file. The member removes such files when it starts. */
export const PART_SUFFIX = '.part'
const READ_BYTES = 256 * 1024
/** Bytes per read while looking for the metadata. One read is enough for most snapshots. */
const HEAD_READ_BYTES = 512

/** Returns the name of a snapshot file. Names sort by index. */
export function snapshotName({ index, term }: SnapshotMetadata): string {
  const hex = (value: number) => value.toString(16).padStart(16, '0')
  return `${hex(index)}-${hex(term)}${SUFFIX}`
}

/** A complete snapshot file. */
export interface FoundSnapshot {
  readonly path: string
  readonly metadata: SnapshotMetadata
}

/**
 * Lists the complete snapshots in a directory, sorted by index, and removes incomplete ones. Must
 * not run while a snapshot is being received.
 *
 * Verifies the start and the end of each file. The rest is verified when the snapshot is received
 * and when it is installed.
 */
export async function findSnapshots(disk: Disk, directory: string): Promise<FoundSnapshot[]> {
  const found: FoundSnapshot[] = []
  for (const name of await listNames(disk, directory)) {
    const path = `${directory}/${name}`
    if (name.endsWith(PART_SUFFIX)) await disk.remove(path)
    if (!name.endsWith(SUFFIX)) continue
    const metadata = await readMetadata(disk, path)
    if (metadata && snapshotName(metadata) === name) found.push({ path, metadata })
  }
  return found
}

/** Removes all snapshots in a directory. Must not run while a snapshot is being received. */
export async function removeSnapshots(disk: Disk, directory: string): Promise<void> {
  for (const name of await listNames(disk, directory))
    if (name.endsWith(SUFFIX) || name.endsWith(PART_SUFFIX))
      await disk.remove(`${directory}/${name}`)
}

async function listNames(disk: Disk, directory: string): Promise<string[]> {
  try {
    return await disk.list(directory)
  } catch (error) {
    if ((error as { code?: string }).code === 'ENOENT') return []
    throw error
  }
}

/** Returns the metadata of a snapshot file, or undefined if the file's start or end is invalid. */
async function readMetadata(disk: Disk, path: string): Promise<SnapshotMetadata | undefined> {
  const file = await disk.open(path, 'read')
  try {
    const end = file.size - FOOTER_BYTES
    if (end <= 0) return undefined
    const footer = readFooter(await readFully(file, end, FOOTER_BYTES))
    if (footer.bytes !== end) return undefined
    let metadata: SnapshotMetadata | undefined
    const decoder = new SnapshotDecoder({
      onMetadata: (found) => {
        metadata = found
      },
    })
    for (let at = 0; at < end && !metadata;) {
      const chunk = await file.readAt(at, Math.min(HEAD_READ_BYTES, end - at))
      if (chunk.length === 0) break
      decoder.feed(chunk)
      at += chunk.length
    }
    return metadata
  } catch (error) {
    if (error instanceof SnapshotDamaged) return undefined
    throw error
  } finally {
    await file.close()
  }
}

/**
 * Feeds a whole snapshot file to `decoder`.
 *
 * @param afterChunk called after each chunk, and awaited before the next one is read.
 * @throws {SnapshotDamaged} if the file is incomplete or damaged.
 */
export async function readSnapshotFile(
  disk: Disk,
  path: string,
  decoder: SnapshotDecoder,
  afterChunk: () => Promise<void>,
): Promise<void> {
  const file = await disk.open(path, 'read')
  try {
    for (let at = 0; ;) {
      const chunk = await file.readAt(at, READ_BYTES)
      if (chunk.length === 0) break
      decoder.feed(chunk)
      at += chunk.length
      await afterChunk()
    }
    decoder.end()
  } finally {
    await file.close()
  }
}
