/** Runs the command that each view shows, in a shell. */

import { execFile } from 'node:child_process'
import { promisify } from 'node:util'
import { expect, test } from '@jest/globals'
import { waitForView } from '../support/dashboard/browser.js'
import { COMMAND } from '../support/processes/process-cluster.js'
import { describeShop } from './use-shop.js'

async function runInShell(line: string): Promise<string> {
  const script = `conclave() { "$NODE" "$COMMAND" "$@"; }; ${line}`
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
})
