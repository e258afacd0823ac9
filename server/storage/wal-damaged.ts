/** The error for a damaged write-ahead log. */

import { ConclaveError } from '../../client/errors.js'
import { DATA_LOSS_REMEDY } from '../host/disk/disk-remedy.js'

/** The log is damaged in a way that a crash cannot cause. Its files were not changed. */
export class WalDamaged extends ConclaveError {
  override readonly name = 'WalDamaged'
  declare readonly code: 'WAL_DAMAGED'

  /**
   * @param file path of the damaged segment.
   * @param offset position of the damage in bytes.
   * @param reason describes the damage. The message starts with the path and continues with this
   *   text, such as "has an invalid header".
   * @param remedy what the operator should do. Default: advice that fits any cluster.
   */
  constructor(
    readonly file: string,
    readonly offset: number,
    readonly reason: string,
    remedy: string = DATA_LOSS_REMEDY,
  ) {
    super(
      'WAL_DAMAGED',
      `${file} ${reason} (at byte ${offset}). Acknowledged entries may be lost, so this member must not start. ${remedy}.`,
    )
  }
}
