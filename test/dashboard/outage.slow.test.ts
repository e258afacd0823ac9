/** In Chromium: what visitors who have logged in see while the cluster has no quorum. */

import { expect, test } from '@jest/globals'
import { createDashboard } from '../../dashboard/index.js'
import { findDefects, findRow } from '../support/dashboard/browser.js'
import { listen } from '../support/dashboard/listen.js'
import { waitFor } from '../support/processes/process-cluster.js'
import { connectTo } from '../support/processes/tool-commands.js'
import { addUsers } from './call.js'
import { logIn } from './looks.js'
import { describeShop } from './use-shop.js'

const TOKEN_SECONDS = 4
const SHOP = { members: 3, hasWorkers: false, flags: [`--auth-token-ttl=${TOKEN_SECONDS}`] }

describeShop('without a quorum', SHOP, ({ shop, open }) => {
  test('the member that is up stays live, also for an idle login, and a reader gets no buttons', async () => {
    const { client, cluster } = shop()
    const { endpoints, members } = cluster
    await addUsers(client)
    await client.kv.put('conclave/flag', 'on')
    await client.auth.enable()
    const url = await listen(
      createDashboard({
        client: connectTo(endpoints[0]!, { endpoints, auth: false }),
        login: (auth) => connectTo(endpoints[0]!, { endpoints, auth }),
      }),
    )
    const [watching, idle, reader] = [
      await open('cluster', { url }),
      await open('keys', { url }),
      await open('cluster', { url }),
    ]
    for (const [page, user] of [
      [watching, 'root'],
      [idle, 'root'],
      [reader, 'reader'],
    ] as const) {
      await logIn(page, user)
      await page.getByRole('button', { name: 'Log out' }).waitFor()
    }
    await idle.goto('about:blank')
    await Promise.all(members.slice(1).map((member) => member.end()))
    const expiredMs = client.clock.now() + (TOKEN_SECONDS + 2) * 1_000
    const failed = watching.waitForResponse((one) => one.url().endsWith('api/status') && !one.ok())
    await Promise.all([watching.reload(), reader.reload()])
    await failed
    await watching.getByText('no quorum').waitFor()
    await watching.locator('.connection', { hasText: 'Live' }).waitFor()

    await waitFor('the token to expire', () => client.clock.now() > expiredMs)
    await idle.goto(`${url}#/cluster`)
    await findRow(idle, 'Members', members[0]!.name, 'no leader').waitFor()
    await idle.getByText('is up, but gave no status').waitFor()
    expect(await findRow(idle, 'Members', 'unreachable').count()).toBe(2)
    expect(await findDefects(idle)).toEqual([])

    await reader.getByText('no quorum').waitFor()
    await reader.goto(`${url}#/keys?name=conclave/flag`)
    for (const member of members.slice(1)) member.start()
    await reader.getByRole('region', { name: 'Value' }).waitFor()
    expect(await reader.getByRole('button', { name: /^(Edit|Delete)$/ }).count()).toBe(0)
    await reader.getByText('read-only').waitFor()
  }, 180_000)
})
