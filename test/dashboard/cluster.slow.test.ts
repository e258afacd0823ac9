/** Tests the view of the cluster in a browser. */

import { expect, test } from '@jest/globals'
import { GrpcTransport } from '../../client/host/transport-grpc.js'
import { type ConnectOptions, connect } from '../../client/index.js'
import { AlarmAction, AlarmType } from '../../client/wire/generated/rpc.js'
import { Maintenance } from '../../client/wire/methods.js'
import { CONCLAVE_VERSION } from '../../server/config/version.js'
import { cleanups } from '../support/cleanups.js'
import { confirm, findDefects, findRow } from '../support/dashboard/browser.js'
import { waitFor } from '../support/processes/process-cluster.js'
import { start } from '../support/processes/tool-commands.js'
import { call } from './call.js'
import { serveDashboard } from './serve.js'
import { describeShop, type ShopBed } from './use-shop.js'

async function openWith({ open }: ShopBed, options: ConnectOptions) {
  const client = connect({ ...options, env: {} })
  const { url, stop } = await serveDashboard({ client })
  cleanups.push(() => stop().then(() => client.close()))
  return open('cluster', { url })
}

function declareCommon({ shop, open, isEtcd }: ShopBed): void {
  test('shows sizes against their limits, and charts the puts', async () => {
    const page = await open('cluster')
    const memory = isEtcd ? /process [\d.]+ MiB/ : /of [\d.,]+ [MG]iB\s*process/
    await findRow(page, 'Members', 'leader', 'of 2 GiB', memory).first().waitFor()
    await findRow(page, 'Members', isEtcd ? /3\.\d+\.\d/ : `conclave ${CONCLAVE_VERSION}`)
      .first()
      .waitFor()
    const chart = page.getByRole('img', { name: /^Requests per second.*Puts [1-9]/ })
    await waitFor('puts in the chart', async () => {
      await shop().client.kv.put('load', '')
      return chart.isVisible()
    })
  })

  test('disarms an alarm', async () => {
    const { client, cluster } = shop()
    const memberID = await (await cluster.leader()).id()
    const alarm = { action: AlarmAction.ACTIVATE, alarm: AlarmType.CORRUPT, memberID }
    await client.rpc(Maintenance.alarm, alarm)
    const page = await open('cluster')
    await findRow(page, 'Alarms', 'corrupt').getByRole('button', { name: 'Disarm' }).click()
    await confirm(page, 'Disarm')
    expect(await client.maintenance.alarms()).toEqual([])
  })
}

describeShop('the cluster on etcd', { isEtcd: true, hasWorkers: false }, declareCommon)

describeShop('the cluster on conclave', { members: 3, hasWorkers: false }, (bed) => {
  const { shop, open } = bed
  declareCommon(bed)

  test.each([
    ['light', {}],
    ['dark', { colorScheme: 'dark' }],
    ['narrow', { viewport: { width: 390, height: 800 } }],
  ] as const)('has no defects: %s', async (_, options) => {
    expect(await findDefects(await open('cluster', options))).toEqual([])
  })

  test('moves the leader', async () => {
    const { cluster } = shop()
    const leader = await cluster.leader()
    const { name, endpoint } = cluster.members.find((member) => member !== leader)!
    const page = await open('cluster')
    await findRow(page, 'Members', endpoint).getByRole('button', { name: 'Make leader' }).click()
    await page.getByText(`Move the leadership to '${name}'?`).waitFor()
    await confirm(page, 'Make leader')
    expect((await cluster.leader()).name).toBe(name)
    await findRow(page, 'Members', endpoint).getByText('leader', { exact: true }).waitFor()
  })

  test('says what is out of reach with one endpoint and a custom transport', async () => {
    const endpoints = shop().cluster.endpoints.slice(0, 1)
    const page = await openWith(bed, { endpoints, transport: new GrpcTransport() })
    await page.getByText('the client has a custom transport').waitFor()
    expect(await page.getByText("not among the dashboard's endpoints").count()).toBe(2)
    await page.getByText('up to 1 failure').waitFor()
    await page.getByRole('img', { name: /^Revisions per second: Revisions \d/ }).waitFor()
  })

  test('shows a member that hangs as unreachable, and then its return', async () => {
    const { cluster } = shop()
    const leader = await cluster.leader()
    const follower = cluster.members.find((member) => member !== leader)!
    const page = await open('cluster')
    await page.getByText('1 failure', { exact: true }).waitFor()
    await follower.pause()
    await findRow(page, 'Members', follower.endpoint, 'unreachable').waitFor()
    await page.getByText('0 failures').waitFor()
    follower.signal('SIGCONT')
    await page.getByText('1 failure', { exact: true }).waitFor()
  })

  test('names a dead member in the overview', async () => {
    const { cluster } = shop()
    const page = await open('overview')
    await page.getByText('Nothing needs attention.').waitFor()
    await cluster.members[2]!.end()
    await findRow(page, 'Needs attention', cluster.endpoints[2]!, 'unreachable').waitFor()
  })

  test('opens without a quorum, unless it cannot tell whether the visitor must log in', async () => {
    const { client, cluster } = shop()
    const options = { client, login: () => client }
    const [used, unused] = [await serveDashboard(options), await serveDashboard(options)]
    cleanups.push(used.stop, unused.stop)
    await cluster.leader()
    expect((await call(`${used.url}api/settings`)).status).toBe(200)
    await Promise.all(cluster.up.slice(1).map((member) => member.end()))
    const ui = start(cluster.endpoints.join(), 'ui --listen=127.0.0.1:0')
    await waitFor('the address', () => ui.output.stdout.endsWith('\n'))
    for (const url of [used.url, /http\S+/.exec(ui.output.stdout)![0]]) {
      const page = await open('overview', { url })
      await page.getByRole('link', { name: 'Cluster view' }).click()
      await page.getByText('no quorum').waitFor()
      await page.getByText('Could not read the alarms.').waitFor()
    }
    expect((await call(`${used.url}api/checkCluster`)).content).toContain('no quorum')
    expect((await call(`${unused.url}api/cluster`)).status).toBe(503)
  })
})
