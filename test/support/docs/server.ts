/**
 * Replaces `conclave/server` in documentation examples. Its clusters are stopped after the example.
 */

import {
  type Cluster,
  type ClusterOptions,
  startCluster as realStart,
} from '../../../server/index.js'
import { fixture } from './fixture.js'

export * from '../../../server/index.js'

/** Starts a cluster that is stopped after the example. */
export async function startCluster(options?: ClusterOptions): Promise<Cluster> {
  const cluster = await realStart(options)
  fixture.clusters.push(cluster)
  return cluster
}
