/** The cluster that documentation examples use, and everything to stop after each example. */

import type { Client, Transport } from '../../../client/index.js'
import type { Coordinator } from '../../../recipes/index.js'
import type { Cluster } from '../../../server/index.js'

/** The cluster, and the coordinators, clients and clusters that the current example has created. */
export const fixture: {
  endpoints: readonly string[]
  transport: Transport | undefined
  coordinators: Coordinator[]
  clients: Client[]
  clusters: Cluster[]
} = { endpoints: [], transport: undefined, coordinators: [], clients: [], clusters: [] }

/** Stops everything that an example left running. */
export async function resetFixture(): Promise<void> {
  await Promise.all(fixture.coordinators.splice(0).map((app) => app.close()))
  for (const client of fixture.clients.splice(0)) client.close()
  await Promise.all(fixture.clusters.splice(0).map((cluster) => cluster.stop()))
}
