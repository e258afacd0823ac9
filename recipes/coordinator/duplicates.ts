/** Warns of a second coordinator for one instance of a service, as a hot reload creates it. */

import type { Client } from '../../client/index.js'
import { shareWithCopies } from '../../client/internal.js'
import type { CoordinatorOptions } from './options.js'

/** The client of the latest open coordinator with each identity. A reload may load another copy. */
const open = shareWithCopies('openCoordinators', new Map<string, { readonly client: Client }>())

/** Records a new coordinator. Returns a function to call when it closes. */
export function warnOfDuplicate(client: Client, options: CoordinatorOptions): () => void {
  const { service, instance, prefix } = options
  // Tests give the same names and endpoints to the replicas of different clusters.
  if (instance !== undefined && (options.client ?? options.clientOptions?.transport))
    return () => {}
  const identity = JSON.stringify([client.endpoints, prefix, service, instance])
  if (open.get(identity)?.client.closed === false)
    client.log.warn(
      `This process already has an open Coordinator for '${service}', and both run their jobs, leaders and consumers. ` +
        'Close the first one before a hot reload creates another. If you want both, give each its own option instance.',
    )
  const entry = { client }
  open.set(identity, entry)
  return () => {
    if (open.get(identity) === entry) open.delete(identity)
  }
}
