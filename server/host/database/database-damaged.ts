/** The error for a database that does not contain what was written to it. */

import { ConclaveError } from '../../../client/errors.js'
import { DATA_LOSS_REMEDY } from '../disk/disk-remedy.js'

/** A database file is incomplete, unreadable, or has changed on the disk. */
export class DatabaseDamaged extends ConclaveError {
  override readonly name = 'DatabaseDamaged'
  declare readonly code: 'DATABASE_DAMAGED'

  constructor(
    readonly path: string,
    readonly detail: string,
  ) {
    super(
      'DATABASE_DAMAGED',
      `The database ${path} is damaged: ${detail}. Check the disk. ${DATA_LOSS_REMEDY}.`,
    )
  }
}
