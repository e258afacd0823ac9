/** Runs the command that each view and dialog shows, in a shell. */

import { execFile } from 'node:child_process'
import { promisify } from 'node:util'
import { expect, test } from '@jest/globals'
import { Cron } from '../../recipes/index.js'
import { cleanups } from '../support/cleanups.js'
import { confirm, waitForView } from '../support/dashboard/browser.js'
import { COMMAND, waitFor } from '../support/processes/process-cluster.js'
import { press } from './looks.js'
import { describeShop } from './use-shop.js'

async function runInShell(line: string): Promise<string> {
  const script = `conclave() { "$NODE" "$COMMAND" "$@"; }; echo y | ${line}`
  const env = { ...process.env, NODE: process.execPath, COMMAND }
  return (await promisify(execFile)('sh', ['-c', script], { env })).stdout
}

describeShop('the commands of the views', {}, ({ shop, open }) => {
  test('show the same, now and at an earlier revision', async () => {
    const { client } = shop()
    const lease = await client.lease.grant(600)
    const { revision } = await client.kv.put("it's", 'quoted', { lease: lease.id })
    const texts = {
      overview: 'billing',
      services: 'billing',
      'services?name=orders': 'orders-2',
      locks: 'orders/ledger',
      'locks?name=orders/ledger': 'orders-2',
      leaders: 'orders/reconciler',
      'leaders?name=orders/reconciler': 'orders-2',
      cron: 'billing/exchange-rates',
      'cron?group=orders': 'orders/invoices',
      'cron?name=orders/invoices': '',
      queues: 'mails',
      'queues?name=mails': '',
      keys: "it's",
      "keys?name=it's": 'quoted',
      leases: lease.id.toString(16),
      [`leases?name=${lease.id.toString(16)}`]: "it's",
      cluster: '127.0.0.1',
    }
    const page = await open('none')
    for (const [route, text] of Object.entries(texts)) {
      await page.goto(`${shop().dashboard.url}#/none`)
      await page.getByRole('heading', { name: 'Unknown view' }).waitFor()
      const past = `${route.includes('?') ? '&' : '?'}rev=${revision}`
      const hasPast = /^(services|locks|leaders|cron|queues|keys)$/.test(route)
      for (const suffix of hasPast ? ['', past] : ['']) {
        await page.goto(`${shop().dashboard.url}#/${route}${suffix}`)
        const button = page.locator('.view-head .command', { hasText: suffix && '--rev' })
        await button.waitFor()
        await waitForView(page)
        const line = (await button.getAttribute('title'))!.replace('Copy: ', '')
        expect([line, await runInShell(line)]).toEqual([line, expect.stringContaining(text)])
      }
    }
  }, 180_000)

  test('of dialogs do what their forms say', async () => {
    const { client, inspector } = shop()
    const cron = new Cron(client, 'archive', { prefix: 'conclave/cron' })
    cleanups.push(() => cron.close())
    const data: unknown[] = []
    cron.handle('hourly', (run) => void data.push(run.data))
    await cron.put({ name: 'hourly', schedule: '0 0 1 1 *' })
    await cron.start()
    const page = await open('cron?name=archive/hourly')
    const run = async (label: string, inputs: Record<string, string> = {}) => {
      await press(page, label)
      const dialog = page.getByRole('dialog')
      for (const [name, text] of Object.entries(inputs)) await dialog.getByLabel(name).fill(text)
      const title = await dialog.locator('.command').getAttribute('title')
      await confirm(page, 'Cancel')
      await runInShell(title!.replace('Copy: ', ''))
    }
    await run('Trigger', { Data: '"it\'s"' })
    await waitFor('the run', () => data.includes("it's"))
    await run('Backfill', { After: '2020-06-01T00:00', 'Up to': '2021-06-01T00:00' })
    await waitFor('the backfill', async () =>
      (await cron.history('hourly')).some(({ scheduledMs }) => scheduledMs === Date.UTC(2021, 0)),
    )
    await run('Pause', { Note: '-until noon' })
    expect((await inspector.job('archive/hourly')).paused).toMatchObject({ note: '-until noon' })
    await run('Remove')
    await expect(inspector.job('archive/hourly')).rejects.toMatchObject({ code: 'not-found' })
  })
})
