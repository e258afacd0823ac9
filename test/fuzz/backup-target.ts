/** Fuzz target: backups in etcd's format with changed bytes, or cut short. */

import { withBackupFile } from '../../server/backup/backup-file.js'
import { PAGE_BYTES } from '../../server/backup/bolt-pages.js'
import { readBackupStatus } from '../../server/backup/status.js'
import { SnapshotDamaged } from '../../server/storage/snapshot-format.js'
import {
  BACKUP_PATH,
  createRandomState,
  describeData,
  RestoreBed,
  takeBackup,
} from '../support/state/backup-bed.js'
import { defineTarget, type FuzzTarget } from './target.js'

type BackupCase = {
  /** Seed of the state in the backup. */
  readonly seed: number
  /** Bits to flip. The page is a fraction of the file. */
  readonly flips: readonly (readonly [page: number, offset: number, mask: number])[]
  /** Fraction of the file that is kept. */
  readonly length: number
}

const backups = new Map<number, Buffer>()

/** Restores damaged backups with and without the hash check. */
export const backupTarget: FuzzTarget = defineTarget<BackupCase>({
  name: 'backup',
  about: 'a damaged backup is refused; without the hash check, it is refused or a member starts',
  draw: (random) => ({
    seed: random.int(8),
    flips: Array.from({ length: random.between(1, 3) }, () => [
      random.next(),
      // Most pages use only their first bytes.
      random.int(random.pick([48, 256, PAGE_BYTES])),
      random.chance(0.7) ? 1 << random.int(8) : random.int(256),
    ]),
    length: random.chance(0.1) ? random.next() : 1,
  }),
  async run({ seed, flips, length }) {
    const intact =
      backups.get(seed) ?? (await takeBackup((await createRandomState(seed, 400)).backend))
    backups.set(seed, intact)
    const file = Buffer.from(intact.subarray(0, intact.length * length))
    for (const [page, offset, mask] of flips)
      file[Math.floor((page * intact.length) / PAGE_BYTES) * PAGE_BYTES + offset]! ^= mask
    if (file.equals(intact)) return
    const bed = new RestoreBed()
    if (await isAccepted(bed.restore(file))) throw new Error('a damaged backup was restored')
    await isAccepted(
      withBackupFile(bed.disk.mount(), BACKUP_PATH, 'skip', ({ database }) =>
        readBackupStatus(database),
      ),
    )
    if (await isAccepted(bed.restore(file, { skipHashCheck: true })))
      await bed.withMachine(describeData)
  },
})

async function isAccepted(reading: Promise<unknown>): Promise<boolean> {
  try {
    await reading
    return true
  } catch (error) {
    if (error instanceof SnapshotDamaged) return false
    throw error
  }
}
