/** Keeps one page open while the Raft leader, a worker and then the whole cluster are killed. */

import { expect, test } from '@jest/globals'
import type { Page } from 'playwright-core'
import { confirm, findDefects, findRow, waitForView } from '../support/dashboard/browser.js'
import { waitFor } from '../support/processes/process-cluster.js'
import { describeShop } from './use-shop.js'

const VIEWS = ['Overview', 'Services', 'Cron', 'Queues', 'Keys', 'Cluster', 'Locks and leaders']

const visit = (page: Page, name: string) =>
  page.getByRole('navigation', { name: 'Views' }).getByRole('link', { name }).click()

describeShop('under faults', { members: 3 }, ({ shop, open }) => {
  test('follows a hand-over, shows every view, and shows the earlier holder on the slider', async () => {
    const { client, cluster } = shop()
    const page = await open('locks?name=orders/ledger')
    await findRow(page, 'Holder and waiters', 'orders-1', 'holding').waitFor()
    // The times of revisions are accurate to a second, so the moment needs that distance from the kill.
    const second = Math.ceil(client.clock.wall() / 1_000) + 2
    await waitFor('the moment to pass', () => client.clock.wall() > (second + 2) * 1_000)
    await shop().killWorker('orders-1')
    await (await cluster.leader()).end()
    await findRow(page, 'Holder and waiters', 'orders-2', 'holding').waitFor()
    await findRow(page, 'Earlier holders', 'orders-1').waitFor()

    await page.getByRole('slider').fill(String(second))
    await findRow(page, 'Holder and waiters', 'orders-1', 'holding').waitFor()
    expect(await page.getByRole('button', { name: 'Release' }).isDisabled()).toBe(true)
    await visit(page, 'Services')
    await findRow(page, 'Services', 'orders', '2 of 2 up').waitFor()
    await page.getByRole('link', { name: 'Back to now' }).click()
    await findRow(page, 'Services', 'orders', '1 of 1 up').waitFor()

    for (const name of VIEWS) {
      await visit(page, name)
      await page.getByRole('heading', { name, level: 1 }).waitFor()
      expect([name, ...(await findDefects(page))]).toEqual([name])
      expect(await page.getByRole('alert').filter({ hasText: 'Could not show' }).count()).toBe(0)
    }
    await findRow(page, 'Held locks').getByRole('link', { name: 'orders/ledger' }).click()
    await page.getByRole('button', { name: 'Release' }).click()
    await confirm(page, 'Release')
    await page.getByText('The lock has no holder.').waitFor()
  }, 240_000)

  test('keeps the data of a lost cluster with its age, and recovers by itself', async () => {
    const { client, cluster } = shop()
    await client.kv.put('outage/before', '')
    const page = await open('keys?search=outage/')
    await waitForView(page)
    await Promise.all(cluster.up.map((member) => member.end()))
    await page.getByText(/This data is \d+s old/).waitFor()
    expect(await page.getByRole('link', { name: 'before' }).count()).toBe(1)
    expect(await findDefects(page)).toEqual([])
    for (const member of cluster.members) member.start()
    await cluster.leader()
    await client.kv.put('outage/after', '', { timeoutMs: 30_000 })
    await page.getByRole('link', { name: 'after' }).waitFor()
    await page.getByText(/This data is/).waitFor({ state: 'detached' })
  })
})
