/** Tests the overview, the view of services, and the search in a browser. */

import { execFile } from 'node:child_process'
import { promisify } from 'node:util'
import { expect, test } from '@jest/globals'
import { Maintenance } from '../../client/wire/methods.js'
import { Coordinator, Cron, Queue } from '../../recipes/index.js'
import { cleanups } from '../support/cleanups.js'
import { findDefects, findRow, MARKUP } from '../support/dashboard/browser.js'
import { COMMAND, waitFor } from '../support/processes/process-cluster.js'
import { press } from './looks.js'
import { describeShop, describeShops } from './use-shop.js'

describeShops('services and overview', ({ shop, open }) => {
  test('shows a worker with its queues and items, and its service until that is forgotten', async () => {
    const page = await open('overview')
    const countUp = async () =>
      Number(/Instances up\s+(\d+)/i.exec(await page.locator('main').innerText())?.[1])
    await waitFor('the count', async () => (await countUp()) > 0)
    const before = await countUp()
    const { client } = shop()
    const app = new Coordinator({ service: 'mailer', instance: MARKUP, version: '7.1', client })
    const sent = Promise.withResolvers<void>()
    cleanups.push(() => app.close(), sent.resolve)
    const queue = app.queue('news/letters')
    queue.consume(() => sent.promise)
    await queue.enqueue(1, { id: 'may' })
    const service = findRow(page, 'Services', 'mailer', '1 worker', '7.1')
    await service.waitFor()
    expect(await countUp()).toBe(before + 1)
    await service.getByRole('link').click()
    const row = findRow(page, 'Workers', MARKUP, '7.1', 'consumes news/letters', 'handles may')
    await row.waitFor()
    expect(await findDefects(page)).toEqual([])
    await row.getByRole('link', { name: 'may' }).click()
    await page.waitForURL(/queues.*id=may/)
    await page.goBack()
    sent.resolve()
    await app.register({ address: '127.0.0.1', port: 80 })
    await app.close()
    await page.getByText('The last one closed in order.').waitFor()
    await page.getByRole('button', { name: 'Forget' }).click()
    await page.getByRole('dialog').getByRole('button', { name: 'Forget', exact: true }).click()
    await page.getByText('The time slider shows earlier ones.').waitFor()
  })

  test('shows what each instance holds, leads and runs, as text', async () => {
    const app = new Coordinator({
      service: 'test',
      instance: MARKUP,
      version: MARKUP,
      client: shop().client,
    })
    const release = new AbortController()
    cleanups.push(
      () => app.close(),
      () => release.abort(),
    )
    await app.register({
      address: '127.0.0.1',
      port: 81,
      weight: 7,
      metadata: { [MARKUP]: MARKUP },
    })
    const hang = () => new Promise((resolve) => release.signal.addEventListener('abort', resolve))
    await (await app.schedule('long', '0 0 1 1 *', hang, { shared: true })).trigger('long')
    const page = await open('services')
    await findRow(page, 'Services', 'test', MARKUP).waitFor()
    await findRow(page, 'Services', '2 of 2 up', '2.3.1 ×1', '2.4.0 ×1').getByRole('link').click()
    await findRow(
      page,
      'Instances',
      'orders-1',
      'leads orders/reconciler',
      /holds .*orders\/ledger/,
    ).waitFor()
    expect(await findRow(page, 'Instances', 'orders-2').innerText()).not.toMatch(
      /ledger|reconciler/,
    )
    expect(await findDefects(page)).toEqual([])
    const phone = await open('services?name=test', {
      colorScheme: 'dark',
      viewport: { width: 390, height: 800 },
    })
    await findRow(phone, 'Instances', `${MARKUP}=${MARKUP}`, 'runs @shared/long', '7').waitFor()
    expect(await findDefects(phone)).toEqual([])
  })

  test('each abridged list leads to its other items', async () => {
    const { client } = shop()
    const apps = Array.from(
      { length: 22 },
      (_, i) =>
        new Coordinator({ service: 'fleet', instance: `w-${i}`, version: `v${10 + i}`, client }),
    )
    cleanups.push(() => Promise.all(apps.map((app) => app.close({ timeoutMs: 100 }))))
    for (let i = 0; i < 13; i++) apps[0]!.queue(`q-${i}`).consume(() => {})
    await Promise.all(apps.map((app) => app.schedule('sweep', '0 0 1 1 *', () => {})))
    await Promise.all(apps.map((app) => app.semaphore('slots', { limit: 30 }).acquire()))
    const { id: lease } = await client.lease.grant(600, { id: 1n })
    cleanups.push(() => client.lease.revoke(lease))
    const records = Array.from(
      { length: 80 },
      (_, i) => `conclave/once/fleet/@service/instance/x-${10 + i}`,
    )
    await Promise.all(records.map((key) => client.kv.put(key, '{}', { lease })))
    const page = await open('services?name=fleet')
    const visit = (route: string) => page.goto(`${shop().dashboard.url}#/${route}`)
    const follow = (name: string) => page.getByRole('link', { name, exact: true }).click()
    await press(findRow(page, 'Workers', 'w-0'), 'and 8 more')
    expect(await page.getByRole('link', { name: /^q-/ }).count()).toBe(13)
    await follow('and 2 more')
    await findRow(page, 'Workers', 'x-89').waitFor()
    await visit('services')
    await press(findRow(page, 'Services', 'fleet'), 'and 19 more')
    await page.getByText('v31').waitFor()
    expect(await findDefects(page)).toEqual([])
    await visit('cron?name=fleet/sweep')
    await press(page, 'and 2 more')
    expect((await page.locator('.job-settings').innerText()).match(/w-\d+/g)).toHaveLength(22)
    await visit('locks')
    await follow('and 21 more')
    await findRow(page, 'Holder and waiters').nth(21).waitFor()
    await visit('leases')
    await follow('and 78 more')
    await findRow(page, 'Keys of the lease', 'x-89').waitFor()
  })

  test('the list of services and its command count workers without ports as up', async () => {
    const { client, cluster } = shop()
    for (const instance of ['a', 'b', 'c']) {
      const app = new Coordinator({ service: 'portless', instance, client })
      cleanups.push(() => app.close())
      await app.schedule('sweep', '0 0 1 1 *', () => {})
    }
    await findRow(await open('services'), 'Services', 'portless', '3 workers').waitFor()
    const args = [COMMAND, 'services', `--endpoints=${cluster.endpoints}`]
    expect((await promisify(execFile)(process.execPath, args)).stdout).toMatch(/\nportless +3\/3 /)
  })

  test('puts what needs attention first, and shows the instances of an earlier moment', async () => {
    const { client } = shop()
    const app = new Coordinator({ service: 'gone', instance: 'gone-1', client })
    await app.register({ address: '127.0.0.1', port: 82 })
    await app.queue('mails').enqueue({ to: 'nobody@example.com' })
    await app.queue(MARKUP).enqueue(1)
    await app.schedule('tick', '* * * * * *', () => {})
    const { revision } = await client.kv.put('marker', '')
    await app.close()
    const page = await open('overview')
    for (const texts of [
      ['billing/exchange-rates', 'failing', 'The provider responded with 503'],
      ['mails', '1 dead letter'],
      [MARKUP, 'no consumer'],
      ['gone', 'no instances'],
      ['gone/tick', 'late by', 'No running instance declares it'],
    ])
      await findRow(page, 'Needs attention', ...texts).waitFor()
    expect(await findRow(page, 'Needs attention').last().innerText()).toContain('no consumer')
    expect(await findDefects(page)).toEqual([])
    await findRow(await open(`services?name=gone&rev=${revision}`), 'Instances', 'gone-1').waitFor()
  })
})

describeShop('an empty cluster', { hasWorkers: false }, ({ shop, open }) => {
  test.each(['services', 'locks', 'cron', 'queues'])(
    'shows the code that would fill %s',
    async (view) => {
      const page = await open(view)
      await page.getByText("new Coordinator({ service: 'orders' })").first().waitFor()
    },
  )

  test('finds a lock and switches the theme with the keyboard', async () => {
    const app = new Coordinator({ service: 'test', client: shop().client })
    cleanups.push(() => app.close({ timeoutMs: 1_000 }))
    await app.lock('needle')
    const page = await open('overview')
    await page.getByText('Nothing needs attention.').waitFor()
    await page.keyboard.press('/')
    await page.keyboard.type('NEED')
    await page.getByRole('option', { name: 'test/needle', selected: true }).waitFor()
    expect(await findDefects(page)).toEqual([])
    await page.keyboard.press('Enter')
    await page.getByRole('heading', { name: 'test/needle' }).waitFor()
    await page.getByRole('button', { name: 'Switch to the dark theme' }).press('Enter')
    await page.reload()
    await page.getByRole('button', { name: 'Switch to the light theme' }).waitFor()
  })

  test('says how many jobs it has checked, and checks all of them by itself, or on request', async () => {
    const cron = new Cron(shop().client, 'many')
    cleanups.push(() => cron.close())
    const names = Array.from({ length: 1_150 }, (_, i) => `job-${1_000 + i}`)
    await Promise.all(
      names.map((name) =>
        cron.put({
          name,
          handler: 'work',
          ...(/^job-(1149|21[34]\d|2129)$/.test(name) && { schedule: '0 0 1 1 *' }),
        }),
      ),
    )
    const page = await open('overview')
    await findRow(page, 'Needs attention', 'job-1149', 'will not run').waitFor()
    await page.getByText('Checked all 1,150 jobs').waitFor()
    const rows = findRow(page, 'Needs attention', 'will not run')
    expect(await rows.count()).toBe(20)
    await press(page.getByRole('region', { name: 'Needs attention' }), 'Show all')
    await rows.filter({ hasText: 'job-2149' }).waitFor()
    expect(await rows.count()).toBe(22)
    await cron.put({ name: 'job-3000', handler: 'work', schedule: '0 0 1 1 *' })
    await page.getByRole('button', { name: 'Check all jobs' }).click()
    await page.getByText('Checked all 1,151 jobs').waitFor()
    await findRow(page, 'Needs attention', 'job-3000', 'will not run').waitFor()
  })

  test('goes on refreshing after slow responses', async () => {
    const page = await open('none')
    await page.route('**/api/services*', async (route) => {
      const json = { ...(await (await route.fetch()).json()), costMs: 60_000 }
      await route.fulfill({ json })
    })
    await page.goto(`${shop().dashboard.url}#/services`)
    await page.getByText("new Coordinator({ service: 'orders' })").waitFor()
    const app = new Coordinator({ service: 'late', client: shop().client })
    cleanups.push(
      () => app.close(),
      () => page.unrouteAll({ behavior: 'ignoreErrors' }),
    )
    await app.register({ address: '127.0.0.1', port: 83 })
    await findRow(page, 'Services', 'late').waitFor()
  })

  test('tells two queues with one name apart', async () => {
    const { client } = shop()
    for (const path of ['twin', 'conclave/queues/twin']) await new Queue(client, path).enqueue(path)
    for (const name of ['twin', 'conclave/queues/twin']) {
      const page = await open('queues')
      await page.getByRole('link', { name, exact: true }).click()
      await findRow(page, 'Items', `"${name}"`).waitFor()
    }
  })

  test('goes to a typed time, and stays there while another is incomplete', async () => {
    const { client } = shop()
    await waitFor('some history', async () => {
      return (await client.maintenance.revisionAt(client.clock.wall() - 4_000)) !== undefined
    })
    const atMs = Math.floor(client.clock.wall() / 1_000) * 1_000 - 2_000
    const page = await open('locks')
    const field = page.getByLabel('Time to show')
    await field.fill(new Date(atMs).toJSON().slice(0, 19).replace(/:00$/, ''))
    await page.waitForURL(`**/locks?at=${atMs}`)
    await field.fill('0002-01-01T01:01:01')
    await field.press('Enter')
    await page.getByText('Choose a time from').waitFor()
    expect(page.url()).toContain(`at=${atMs}`)
  })

  test('shows an alarm', async () => {
    const { client } = shop()
    const { memberId } = (await client.maintenance.status()).header
    await client.rpc(Maintenance.alarm, { action: 1, memberID: memberId, alarm: 1 })
    cleanups.push(() => client.maintenance.disarm())
    await findRow(await open('overview'), 'Needs attention', 'alarm: no-space').waitFor()
  })
})
