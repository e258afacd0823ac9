/** Maintenance.Downgrade. The expected responses are those of etcd 3.7. */

import { afterEach, beforeEach, expect, test } from '@jest/globals'
import { DowngradeAction } from '../../client/wire/generated/rpc.js'
import { Maintenance } from '../../client/wire/methods.js'
import { ClusterSimulation } from '../support/simulated-cluster/cluster-simulation.js'

const { VALIDATE, ENABLE, CANCEL } = DowngradeAction
const DISABLED = { storageVersion: '3.7.0', downgradeInfo: { enabled: false, targetVersion: '' } }

let sim: ClusterSimulation
beforeEach(async () => {
  sim = await ClusterSimulation.start(2)
})
afterEach(() => sim.stop())

async function call(action: DowngradeAction, version = '', through = 0): Promise<string> {
  const client = sim.client(sim.machines[through]!)
  return (await sim.runUntilSettled(client.call(Maintenance.downgrade, { action, version })))
    .version
}

const status = () => sim.runUntilSettled(sim.client(sim.machines[0]!).call(Maintenance.status, {}))

test('only the previous minor version is a valid target', async () => {
  for (const version of ['3.6', '3.6.0', '03.6', '3.6.9-a+b'])
    expect(await call(VALIDATE, version)).toBe('3.7')
  for (const version of ['3.5', '3.7', '3.8', '2.6'])
    await expect(call(ENABLE, version)).rejects.toThrow('invalid downgrade target version')
  for (const version of ['', '3', 'v3.6', '3.6-a', '3.6.0.0', '3.6\n', '9'.repeat(100_000)])
    await expect(call(ENABLE, version)).rejects.toThrow('wrong downgrade target version format')
  await expect(call(7 as DowngradeAction)).rejects.toThrow('etcdserver: unknown method')
  expect(await status()).toMatchObject(DISABLED)
})

test('a downgrade is replicated, survives restarts, and lasts until it is cancelled', async () => {
  expect(await call(ENABLE, '3.6', 1)).toBe('3.7')
  for (const machine of sim.machines) await sim.kill(machine, true)
  for (const machine of sim.machines) await sim.boot(machine)
  await sim.leader()
  for (const version of ['3.6', '3.5'])
    await expect(call(ENABLE, version)).rejects.toThrow('has a downgrade job in progress')
  expect(await status()).toMatchObject({
    version: '3.7.1',
    storageVersion: '3.6.0',
    downgradeInfo: { enabled: true, targetVersion: '3.6.0' },
  })
  expect(await call(CANCEL)).toBe('3.6')
  expect(await call(CANCEL)).toBe('3.7')
  expect(await status()).toMatchObject(DISABLED)
})
