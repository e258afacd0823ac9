/**
 * Flips one bit in the stored data of a member that is down.
 *
 * In the last segment of the log, only records that a later record proves to be durable are
 * damaged, because a damaged last append looks like an incomplete write after a crash.
 */

import type { File } from '../../../server/host/disk/disk.js'
import { FileWindow } from '../../../server/storage/file-window.js'
import { scanSegment } from '../../../server/storage/wal-scan.js'
import { decodeSegmentHeader, SEGMENT_HEADER_BYTES } from '../../../server/storage/wal-segment.js'
import type { SeededRandom } from '../../support/random.js'
import type { ManagedMachine } from '../runs/managed-machine.js'

/**
 * Flips a random bit. Returns its location, or undefined if nothing can be damaged.
 *
 * @param options.spareLast whether to spare the last append. Default: true.
 */
export async function flipStoredBit(
  managed: ManagedMachine,
  random: SeededRandom,
  { spareLast = true }: { readonly spareLast?: boolean } = {},
): Promise<string | undefined> {
  const { disk } = managed.machine
  const paths = [...disk.names.files()].map(([path]) => path).sort()
  const segments = paths.filter((path) => path.endsWith('.log'))
  const snapshots = paths.filter((path) => path.endsWith('.snap'))
  if (segments.length === 0) return undefined
  const path = random.pick([...segments, ...snapshots, ...snapshots])
  const bytes = disk.contents(path)
  const until = spareLast && path === segments.at(-1) ? await countProvenBytes(bytes) : bytes.length
  if (until === 0) return undefined
  const offset = random.between(0, until - 1)
  disk.flipBit(path, offset, random.between(0, 7))
  return `byte ${offset} of ${path}`
}

/** Returns the length of the part of a segment that its records prove to be durable. */
async function countProvenBytes(bytes: Uint8Array): Promise<number> {
  const file = {
    size: bytes.length,
    readAt: async (offset: number, length: number) => bytes.slice(offset, offset + length),
  } as File
  const window = new FileWindow(file)
  const decoded = decodeSegmentHeader(await window.view(0, SEGMENT_HEADER_BYTES))
  if (typeof decoded === 'string') return 0
  const end = await scanSegment(window, decoded.crc, () => {})
  return end.synced
}
