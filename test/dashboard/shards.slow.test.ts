/** Tests the view of shards in a browser. */

import { expect, test } from '@jest/globals'
import { Coordinator } from '../../recipes/index.js'
import { cleanups } from '../support/cleanups.js'
import { findDefects, findRow, MARKUP } from '../support/dashboard/browser.js'
import { describeShops } from './use-shop.js'

describeShops('shards', ({ shop, open }) => {
  const join = (instance: string, set: string) => {
    const app = new Coordinator({ service: 'test', instance, client: shop().client })
    cleanups.push(() => app.close({ timeoutMs: 1_000 }))
    return app.shards(set)
  }

  test('lists the sets, and leads to the shares and owners, whose names stay text', async () => {
    const tenants = join('test-1', 'tenants')
    await tenants.add(['acme', 'globex', MARKUP])
    const page = await open('shards')
    await findRow(page, 'Sets', 'test/tenants').getByRole('link').click()
    await findRow(page, 'Owners', 'acme', 'none').waitFor()
    tenants.run(() => {})
    await findRow(page, 'Owners', MARKUP, 'test-1').waitFor()
    await findRow(page, 'Shares', 'test-1', '3').waitFor()
    await findRow(page, 'Owners', 'acme', String(tenants.owned('acme')!.fencingToken)).waitFor()
    join('test-2', 'tenants').run(() => {})
    await findRow(page, 'Owners', 'test-2').waitFor()
    await page.getByRole('button', { name: 'conclave shards test/tenants' }).waitFor()
    expect(await findDefects(page)).toEqual([])
  })

  test('leads from the overview to the error of a failing callback', async () => {
    const outboxes = join('test-1', 'outboxes')
    await outboxes.add(['acme'])
    outboxes.run(() => Promise.reject(new Error('no database')))
    const page = await open('overview')
    await findRow(page, 'Needs attention', 'test/outboxes', 'failing').getByRole('link').click()
    await page.getByRole('heading', { name: 'Last failure' }).waitFor()
    await page.getByText('no database').first().waitFor()
  })
})
