/**
 * Damage to files: flipped bits, zeroed, swapped, duplicated or misdirected sectors, truncation,
 * appended garbage, and missing files.
 *
 * Positions are fractions, so a case stays valid even if earlier damage has changed the file sizes.
 */

import type { Disk } from '../../../server/host/disk/disk.js'
import type { SeededRandom } from '../random.js'
import { fromHex, toHex } from './mutate.js'

/**
 * A single piece of damage. Positions are fractions from 0 to 1 of the list of files or of a file.
 */
export type Damage = {
  readonly kind:
    | 'flip'
    | 'zero'
    | 'write'
    | 'cut'
    | 'append'
    | 'swap'
    | 'copy'
    | 'remove'
    | 'exchange'
  readonly file: number
  readonly at: number
  /** A second position, in the file `otherFile`. */
  readonly other: number
  readonly otherFile: number
  /** Length of the zeroed, swapped or copied part. */
  readonly bytes: number
  /** Written or appended bytes as hexadecimal text. */
  readonly data: string
}

const SECTOR_BYTES = [8, 32, 64, 512, 4096]

/** Generates up to `countMax` pieces of damage. */
export function drawDamage(random: SeededRandom, countMax: number): Damage[] {
  return Array.from({ length: random.between(1, countMax) }, () => ({
    kind: random.weighted({
      ...{ flip: 5, zero: 2, write: 2, cut: 3, append: 2, swap: 2, copy: 2 },
      ...{ remove: 0.7, exchange: 0.5 },
    }),
    file: random.next(),
    at: random.next(),
    other: random.next(),
    otherFile: random.chance(0.7) ? -1 : random.next(),
    bytes: random.pick(SECTOR_BYTES),
    data: toHex(random.chance(0.3) ? Buffer.alloc(64) : random.bytes(random.between(1, 80))),
  }))
}

/** Damages the files in a directory. */
export async function applyDamage(disk: Disk, directory: string, damage: Damage): Promise<void> {
  const paths = (await disk.list(directory)).sort().map((name) => `${directory}/${name}`)
  if (paths.length === 0) return
  const path = paths[Math.floor(damage.file * paths.length)]!
  const otherPath =
    damage.otherFile < 0 ? path : paths[Math.floor(damage.otherFile * paths.length)]!
  if (damage.kind === 'remove') return disk.remove(path)
  const before = await readAll(disk, path)
  const other = otherPath === path ? before : await readAll(disk, otherPath)
  if (damage.kind === 'exchange') {
    await writeAll(disk, path, other)
    await writeAll(disk, otherPath, before)
    return
  }
  await writeAll(disk, path, damageBytes(damage, before, other))
}

function damageBytes(damage: Damage, before: Buffer, other: Buffer): Buffer {
  const after = Buffer.from(before)
  const sector = (fraction: number, of: Buffer) =>
    Math.floor((fraction * of.length) / damage.bytes) * damage.bytes
  const at = sector(damage.at, before)
  const from = sector(damage.other, other)
  const copied = other.subarray(from, from + damage.bytes)
  switch (damage.kind) {
    case 'flip': {
      const place = Math.floor(damage.at * before.length)
      if (place < after.length) after[place] = after[place]! ^ (1 << Math.floor(damage.other * 8))
      return after
    }
    case 'zero':
      return after.fill(0, at, Math.min(after.length, at + damage.bytes))
    case 'write':
      fromHex(damage.data).copy(after, Math.floor(damage.at * before.length))
      return after
    case 'cut':
      return after.subarray(0, Math.floor(damage.at * before.length))
    case 'append':
      return Buffer.concat([after, fromHex(damage.data)])
    case 'swap':
      if (other === before) before.copy(after, from, at, at + damage.bytes)
      copied.copy(after, at)
      return after
    default:
      copied.copy(after, at)
      return after
  }
}

/** Reads a whole file. */
export async function readAll(disk: Disk, path: string): Promise<Buffer> {
  const file = await disk.open(path, 'read')
  try {
    return Buffer.from(await file.readAt(0, file.size))
  } finally {
    await file.close()
  }
}

/** Writes a whole file, and creates it if necessary. */
export async function writeAll(disk: Disk, path: string, bytes: Uint8Array): Promise<void> {
  const file = await disk
    .open(path, 'write')
    .catch((error: NodeJS.ErrnoException) =>
      error.code === 'ENOENT' ? disk.open(path, 'create') : Promise.reject(error),
    )
  await file.truncate(0)
  await file.writeAt(0, [bytes])
  await file.close()
}
