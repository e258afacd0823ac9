/**
 * A member in this process for the tests in one file. They share a client, and each test starts
 * with an empty key space.
 */

import { afterAll, afterEach, beforeAll } from '@jest/globals'
import type { Client } from '../../../client/index.js'
import { type Cluster, startCluster } from '../../../server/index.js'
import { connectPatiently } from './patient.js'

/**
 * Starts the member before the tests and stops it after them. @param take receives the client and
 * the cluster before the first test.
 */
export function useSingleMember(take: (client: Client, cluster: Cluster) => void): void {
  let [client, cluster]: [Client | undefined, Cluster | undefined] = [undefined, undefined]
  beforeAll(async () => {
    cluster = await startCluster({ size: 1, storage: 'memory', sockets: false })
    client = connectPatiently({ endpoints: cluster.endpoints, transport: cluster.transport })
    take(client, cluster)
  })
  afterEach(() => client?.kv.delete({ all: true }))
  afterAll(async () => {
    client?.close()
    await cluster?.stop()
  })
}
