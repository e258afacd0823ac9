/** Disk errors that this program throws itself, with the same codes as system errors. */

import { ConclaveError } from '../../../client/errors.js'

/** System error codes of disks. */
export type DiskErrorCode = 'ENOENT' | 'EEXIST' | 'ENOSPC' | 'EIO' | 'ELOCKED' | 'EBADF' | 'ENOTDIR'

const DESCRIPTIONS: Readonly<Record<DiskErrorCode, string>> = {
  ENOENT: 'no such file or directory',
  EEXIST: 'file already exists',
  ENOSPC: 'no space left on device',
  EIO: 'i/o error',
  ELOCKED: 'the directory is in use',
  EBADF: 'the file is closed or was opened read-only',
  ENOTDIR: 'not a directory',
}

/** A failed disk operation. */
export class DiskError extends ConclaveError {
  override readonly name = 'DiskError'
  declare readonly code: DiskErrorCode

  /** @param detail replaces the default description of the code. */
  constructor(
    code: DiskErrorCode,
    readonly path: string,
    detail?: string,
  ) {
    super(code, `${code}: ${detail ?? DESCRIPTIONS[code]}, '${path}'`)
  }
}
