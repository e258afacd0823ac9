/** The interface for looking up DNS SRV records, which name the members of a cluster. */

import { recognizeCopies } from '../copies.js'
import { ConclaveError } from '../errors.js'

/** SRV record. */
export interface ServiceRecord {
  readonly host: string
  readonly port: number
  /** Lower values are used first. */
  readonly priority: number
  /** Among records with the same priority, higher values are preferred. */
  readonly weight: number
}

/** All records for a name. */
export type FoundRecords = readonly ServiceRecord[]

/**
 * Failure of an SRV lookup.
 *
 * @example
 * const records: ServiceRecords = {
 *   async find(name) {
 *     throw new ServiceRecordsError(`${name} is not in our table`, true)
 *   },
 *   close() {},
 * }
 */
export class ServiceRecordsError extends ConclaveError {
  override readonly name = 'ServiceRecordsError'

  /** @param isLasting whether the name has no such records, so another lookup would not help. */
  constructor(
    message: string,
    readonly isLasting: boolean,
    options?: ErrorOptions,
  ) {
    super('unavailable', message, options)
  }

  override get transient(): boolean {
    return !this.isLasting
  }
}
recognizeCopies({ ServiceRecordsError })

/** Looks up SRV records. */
export interface ServiceRecords {
  /** @throws {ServiceRecordsError} */
  find(name: string): Promise<FoundRecords>
  /** Cancels pending lookups. */
  close(): void
}
