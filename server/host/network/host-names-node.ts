/** Resolves host names with the system's resolver. */

import { lookup } from 'node:dns/promises'
import type { HostNames } from './host-names.js'

/** Implements {@link HostNames}. */
export const nodeHostNames: HostNames = {
  addressOf: async (hostname) => (await lookup(hostname)).address,
}
