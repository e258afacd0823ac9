/** "Needs attention" has the findings of `conclave doctor` about the cluster, for few requests. */

import { expect, jest, test } from '@jest/globals'
import { listServiceGrants } from '../../cli/cluster/setup/permissions.js'
import { AlarmAction, AlarmType } from '../../client/wire/generated/rpc.js'
import { Maintenance } from '../../client/wire/methods.js'
import { createDashboard } from '../../dashboard/index.js'
import type { Report } from '../../doctor/report.js'
import { Coordinator } from '../../recipes/index.js'
import { listen } from '../support/dashboard/listen.js'
import { waitFor } from '../support/processes/process-cluster.js'
import { run, startMember } from '../support/processes/tool-commands.js'
import { call } from './call.js'

async function start(advertisedUrl?: string) {
  const member = await startMember(advertisedUrl ? { advertiseClientUrls: [advertisedUrl] } : {})
  await waitFor('its URL', async () => !!(await member.client.cluster.list())[0]!.clientUrls[0])
  const url = await listen(createDashboard({ client: member.client, allowAnonymous: true }))
  const readFindings = async () => ((await call(`${url}api/checkCluster`)).data as Report).findings
  return { ...member, readFindings, dashboardUrl: url }
}

test('shows the findings of doctor', async () => {
  // The member responds at the endpoint, so nothing connects to this name.
  const { url, readFindings } = await start('http://m1.example:2379')
  const { findings } = JSON.parse((await run(url, 'doctor -w json')).stdout) as Report
  expect(findings.map(({ problem }) => problem)).toEqual(['no backups', 'no users', 'no TLS'])
  expect(await readFindings()).toEqual(findings)
})

test('shows nothing on loopback, and asks only for the status until that changes', async () => {
  const { client, server, readFindings } = await start()
  expect(await readFindings()).toEqual([])
  const probe = jest.spyOn(client.maintenance, 'probe')
  for (let i = 0; i < 5; i++) await readFindings()
  expect(probe).not.toHaveBeenCalled()
  const alarm = { action: AlarmAction.ACTIVATE, alarm: AlarmType.CORRUPT }
  await client.rpc(Maintenance.alarm, { ...alarm, memberID: server.memberId })
  await waitFor('the alarm', async () => (await readFindings()).length > 0, 20_000)
  expect(await readFindings()).toMatchObject([{ check: 'alarms', problem: 'alarm: corrupt' }])
})

test("shows a lost lock as doctor does, from a key that the service's role covers", async () => {
  const { client, url, dashboardUrl } = await start()
  const app = new Coordinator({ service: 'orders', instance: 'a', client, ttlSeconds: 120 })
  const lock = await app.lock('page')
  await client.kv.delete(lock.key)
  await waitFor('the loss', async () => lock.signal.aborted)
  await waitFor('its record', async () => (await client.kv.count({ all: true })) > 0)
  await app.close()
  const detail = expect.stringMatching(/was deleted.* a lost the lock 'conclave.locks.orders.page'/)
  const report = {
    findings: expect.arrayContaining([expect.objectContaining({ subject: 'orders', detail })]),
  }
  expect((await call(`${dashboardUrl}api/checkLosses`)).data).toMatchObject(report)
  expect(JSON.parse((await run(url, 'doctor -w json')).stdout)).toMatchObject(report)
  const [record] = (await client.kv.getAll({ all: true })).kvs
  const keys = { prefix: record!.keyString.split('@')[0] }
  expect(listServiceGrants('orders', 'conclave')).toContainEqual({ access: 'readwrite', keys })
})
