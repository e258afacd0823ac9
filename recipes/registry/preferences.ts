/** The option `prefer`, which narrows a pick to the instances with a version or with metadata. */

import {
  checkObject,
  checkOptions,
  checkString,
  describeValue,
  invalidArgument,
} from '../../client/internal.js'
import { checkChange, type Instance, type InstanceMetadata } from './instance.js'

/** An entry of `prefer`. An instance matches if it has all the values that the entry names. */
export interface InstancePreference {
  readonly version?: string | undefined
  readonly metadata?: InstanceMetadata | undefined
}

/** The entries of `prefer`, the most wanted one first. */
export type Preferences = readonly InstancePreference[]

/** @throws {ConclaveError} `invalid-argument`. */
export function checkPreferences(prefer: unknown): void {
  if (!Array.isArray(prefer))
    throw invalidArgument(
      `prefer must be a list such as [{ version: 'canary' }], not ${describeValue(prefer)}.`,
    )
  for (const entry of prefer) {
    checkObject(entry, 'An entry of prefer', "{ metadata: { zone: 'a' } }")
    checkOptions(entry, { version: checkString, metadata: true })
    checkChange({ metadata: entry.metadata })
  }
}

/** Whether an instance has all the values that an entry names. */
export function matches(
  instance: Instance,
  { version, metadata = {} }: InstancePreference,
): boolean {
  if (version !== undefined && version !== instance.version) return false
  return Object.entries(metadata).every(([name, value]) => instance.metadata[name] === value)
}
