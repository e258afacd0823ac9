/** Tells the operator what to do about a disk error, or about lost data. */

/** Advice for a member that has lost data, in a cluster with other voters. */
export const REPLACEMENT_REMEDY =
  'If the other members have a leader, remove this member from the cluster, move its data directory and any --wal-dir away, and add it again. If they are no majority, start one of them with --force-new-cluster first'

/** Advice for a member that has lost data, if the members of its cluster are unknown. */
export const DATA_LOSS_REMEDY: string = `${REPLACEMENT_REMEDY}. If no other member has the data, move the directories away and restore a backup with "conclave snapshot restore"`

const REMEDIES: Readonly<Record<string, string>> = {
  ENOSPC: 'The disk is full: free space on it, then restart this member.',
  EDQUOT: 'The disk quota is used up: raise it, then restart this member.',
  ENOMEM: 'Then restart this member.',
  EROFS: 'The file system is read-only, often after a disk error: check the disk.',
  EIO: 'The disk reported an error: check the disk. If it is broken, move the data directory to another disk, or replace this member if the other members have a leader.',
}

/**
 * Returns a sentence of advice for an error message.
 *
 * @param code the disk's error code, such as ENOSPC. Unknown codes get general advice.
 */
export function diskRemedy(code: string | undefined): string {
  return REMEDIES[code ?? ''] ?? 'Find the cause of the disk error, then restart this member.'
}
