/** The table of RPCs agrees with the routes and the audit log. */

import { expect, test } from '@jest/globals'
import { ClusterSimulation } from '../../test/support/simulated-cluster/cluster-simulation.js'
import { describeOperation } from '../member/monitoring/audit-fields.js'
import { GATEWAY_METHODS, RPCS } from './rpc-table.js'

test('a member serves each method in the table, and no other', async () => {
  const cluster = await ClusterSimulation.start(1)
  const served = [...cluster.machines[0]!.member!.monitor.calls.methods.keys()]
  await cluster.stop()
  expect(served.sort()).toEqual(RPCS.map(({ method }) => method.path).sort())
})

test('no two methods have the same path in the gateway', () => {
  expect([...GATEWAY_METHODS.keys()]).toHaveLength(RPCS.flatMap(({ gateway }) => gateway).length)
})

test('the audit log describes the subject of each recorded method that has one', () => {
  const withoutSubject = RPCS.filter(({ access, isAudited }) => isAudited || access === 'on apply')
    .map(({ method }) => [method.path.split('/')[2]!, method.request.create() as object] as const)
    .filter(([name, request]) => Object.keys(describeOperation(name, request, {})).length === 0)
    .map(([name]) => name)
  expect(withoutSubject.sort()).toEqual([
    'AuthDisable',
    'AuthEnable',
    'Authenticate',
    'Defragment',
    'Snapshot',
  ])
})
