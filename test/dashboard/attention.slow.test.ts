/** "Needs attention" has the findings of `conclave doctor` about the cluster, for few requests. */

import { expect, jest, test } from '@jest/globals'
import { AlarmAction, AlarmType } from '../../client/wire/generated/rpc.js'
import { Maintenance } from '../../client/wire/methods.js'
import { createDashboard } from '../../dashboard/index.js'
import type { Report } from '../../recipes/inspect/checks/report.js'
import { waitFor } from '../support/processes/process-cluster.js'
import { run, startMember } from '../support/processes/tool-commands.js'
import { call, listen } from './call.js'

async function start(advertisedUrl?: string) {
  const member = await startMember(advertisedUrl ? { advertiseClientUrls: [advertisedUrl] } : {})
  await waitFor('its URL', async () => !!(await member.client.cluster.list())[0]!.clientUrls[0])
  const url = await listen(createDashboard({ client: member.client }))
  const readFindings = async () => ((await call(`${url}api/checkCluster`)).data as Report).findings
  return { ...member, readFindings }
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
