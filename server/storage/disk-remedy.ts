/** Tells the operator what to do about a disk error. */

const REMEDIES: Readonly<Record<string, string>> = {
  ENOSPC: 'The disk is full: free space on it, then restart this member.',
  EDQUOT: 'The disk quota is used up: raise it, then restart this member.',
  ENOMEM: 'Then restart this member.',
  EROFS: 'The file system is read-only, often after a disk error: check the disk.',
  EIO: 'The disk reported an error: check the disk, and replace this member if the disk is broken.',
}

/**
 * Returns a sentence of advice for an error message.
 *
 * @param code the disk's error code, such as ENOSPC. Unknown codes get general advice.
 */
export function diskRemedy(code: string | undefined): string {
  return REMEDIES[code ?? ''] ?? 'Find the cause of the disk error, then restart this member.'
}
