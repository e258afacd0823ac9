/** Detects and reports peers that belong to another cluster. */

import type { Clock } from '../../client/host/clock.js'
import type { Log } from '../../client/host/log.js'
import { etcdErrors } from '../../client/wire/etcd-errors.js'
import { RpcError } from '../../client/wire/status.js'
import {
  CLUSTER_MISMATCH_PEERS_MAX,
  CLUSTER_MISMATCH_WARNING_INTERVAL_MS,
} from '../config/limits.js'
import { RepeatedWarning } from '../host/log/repeated-warning.js'

const CLUSTER_ID_PATTERN = /\(cluster ([0-9a-f]{1,16})\)$/

/**
 * Creates etcd's error for a message from another cluster, and adds the id of the cluster that
 * refuses the message.
 */
export function createClusterMismatchError(clusterId: bigint): RpcError {
  const { code, text } = etcdErrors.clusterIDMismatch
  return new RpcError(code, `${text} (cluster ${clusterId.toString(16)})`)
}

/** Whether a peer refused a message because it belongs to another cluster. */
export function isClusterMismatchError(error: RpcError | undefined): error is RpcError {
  return error?.details.startsWith(etcdErrors.clusterIDMismatch.text) ?? false
}

/** Reads the peer's cluster id from its error. Returns undefined if the error has none. */
export function readMismatchedClusterId(error: RpcError): bigint | undefined {
  const [, id] = CLUSTER_ID_PATTERN.exec(error.details) ?? []
  return id === undefined ? undefined : BigInt(`0x${id}`)
}

/** A peer that belongs to another cluster. */
export interface MismatchedPeer {
  readonly id: bigint
  /** Peer URLs, or the address of its connection. */
  readonly address: string
  /** Undefined if the peer did not send it. */
  readonly clusterId: bigint | undefined
}

/** Warns about peers from other clusters, at most once every 10 minutes for each peer. */
export class ClusterMismatchWarnings {
  readonly #warning: RepeatedWarning
  readonly #clusterId: bigint

  constructor(clock: Clock, log: Log, clusterId: bigint) {
    this.#warning = new RepeatedWarning(
      log,
      'cluster ID mismatch: a peer belongs to another cluster',
      {
        clock,
        intervalMs: CLUSTER_MISMATCH_WARNING_INTERVAL_MS,
        keysMax: CLUSTER_MISMATCH_PEERS_MAX,
      },
    )
    this.#clusterId = clusterId
  }

  report({ id, address, clusterId }: MismatchedPeer): void {
    const fields = {
      peer: id.toString(16),
      peerUrls: address,
      localCluster: this.#clusterId.toString(16),
      peerCluster: clusterId?.toString(16) ?? 'unknown',
    }
    this.#warning.report(fields, fields.peer)
  }
}
