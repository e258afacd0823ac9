/** The error that peers from another cluster receive, and the warnings about them. */

import { expect, test } from '@jest/globals'
import { silentLog } from '../../client/host/log.js'
import { etcdErrors } from '../../client/wire/etcd-errors.js'
import { VirtualClock } from '../../test/support/clock/virtual-clock.js'
import { CLUSTER_MISMATCH_PEERS_MAX } from '../config/limits.js'
import {
  ClusterMismatchWarnings,
  createClusterMismatchError,
  isClusterMismatchError,
  readMismatchedClusterId,
} from './cluster-mismatch.js'

test('the error contains the cluster id, and errors from the first release, which have none, are also recognized', () => {
  const error = createClusterMismatchError(0xabcn)
  expect([isClusterMismatchError(error), readMismatchedClusterId(error)]).toEqual([true, 0xabcn])
  const old = etcdErrors.clusterIDMismatch.error()
  expect([isClusterMismatchError(old), readMismatchedClusterId(old)]).toEqual([true, undefined])
})

test('each peer is reported at most once in ten minutes, and the number of reported peers is limited', async () => {
  const clock = new VirtualClock()
  const reported: unknown[] = []
  const log = { ...silentLog, warn: (_: string, fields = {}) => reported.push(fields) }
  const warnings = new ClusterMismatchWarnings(clock, log, 1n)
  const report = (id: number) =>
    warnings.report({ id: BigInt(id), address: 'http://h:1', clusterId: 2n })
  report(0)
  report(0)
  expect(reported).toEqual([
    { peer: '0', peerUrls: 'http://h:1', localCluster: '1', peerCluster: '2', count: 1 },
  ])
  for (let id = 1; id < 2 * CLUSTER_MISMATCH_PEERS_MAX; id++) report(id)
  // The other peers share one line.
  expect(reported).toHaveLength(CLUSTER_MISMATCH_PEERS_MAX + 1)
  await clock.run(600_000)
  report(0)
  expect(reported).toHaveLength(CLUSTER_MISMATCH_PEERS_MAX + 2)
})
