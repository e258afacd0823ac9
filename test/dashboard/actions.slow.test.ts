/** Runs every action in a browser, while the Raft leader and a worker are killed. */

import { once } from 'node:events'
import { expect, test } from '@jest/globals'
import type { Locator } from 'playwright-core'
import { AlarmAction, AlarmType } from '../../client/wire/generated/rpc.js'
import { Maintenance } from '../../client/wire/methods.js'
import { ACTIONS } from '../../dashboard/api/table.js'
import { Coordinator, Cron, Queue } from '../../recipes/index.js'
import { confirm, findRow } from '../support/dashboard/browser.js'
import { waitFor } from '../support/processes/process-cluster.js'
import { describeShop } from './use-shop.js'

describeShop('under faults', { members: 3 }, ({ shop, open }) => {
  test('every action succeeds', async () => {
    const { client, cluster, inspector, dashboard } = shop()
    const mails = new Queue(client, 'conclave/queues/mails')
    for (const n of [1, 2]) await mails.enqueue({ to: `nobody-${n}@example.com` })
    const waitForDead = () =>
      waitFor('dead letters', async () => (await inspector.queue('mails')).dead === 2)
    await waitForDead()
    const page = await open('overview')
    const succeeded = new Set<string>()
    const visit = (route: string) => page.goto(`${dashboard.url}#/${route}`)
    const act = async (
      label: string,
      within: Locator = page.getByRole('main'),
      fill?: () => Promise<void>,
    ) => {
      const responded = page.waitForResponse((one) => one.request().method() === 'POST')
      await within.getByRole('button', { name: label, exact: true }).first().click()
      await fill?.()
      if (!/^(Resume|Requeue$)/.test(label)) await confirm(page, label === 'Edit' ? 'Save' : label)
      const response = await responded
      expect([label, response.status()]).toEqual([label, 200])
      succeeded.add(response.url().split('/').at(-1)!)
    }
    const card = (name: string) => page.getByRole('region', { name })

    await visit('cron?name=orders/invoices')
    await act('Trigger')
    const leader = await cluster.leader()
    await Promise.all([leader.end(), shop().killWorker('orders-1')])
    for (const label of ['Pause', 'Resume']) await act(label)
    const yesterday = new Date(Date.now() - 86_400_000).toISOString().slice(0, 16)
    await act('Backfill', undefined, () => page.locator('[name=from]').fill(yesterday))
    await act('Remove')
    await visit('cron')
    for (const label of ['Pause group', 'Resume group'])
      await act(label, findRow(page, 'Groups', 'billing'))

    await using slow = new Cron(client, 'slow', { prefix: 'conclave/cron' })
    await slow.handle('export', ({ signal }) => once(signal, 'abort')).start()
    await slow.put({ name: 'export', runInMs: 0 })
    await visit('cron?name=slow/export')
    await act('Cancel run')
    await slow.put({
      name: 'report',
      handler: 'export',
      schedule: '@hourly',
      overlap: 'buffer-one',
    })
    await slow.backfill('report', Date.now() - 86_400_000, Date.now() - 1)
    await visit('cron?name=slow/report')
    await act('Stop backfill')
    slow.handle('pay', () => Promise.reject(new Error('no')))
    await slow.put({ name: 'pay', attemptsMax: 2, backoffMinMs: 3_600_000 })
    await slow.trigger('pay')
    await visit('cron?name=slow/pay')
    await act('Cancel retries')

    const app = new Coordinator({ service: 'brief', client })
    const failing = await app.schedule('sync', '@manually', () => Promise.reject(new Error('no')))
    await failing.trigger('sync')
    await visit('cron?name=brief/sync')
    await act('Run again')
    // A service without an address would leave no record.
    await app.register({ address: '127.0.0.1', port: 1 })
    await app.ready()
    await app.close()
    await visit('services?name=brief')
    await act('Forget')

    await visit('queues?name=mails')
    await act('Requeue')
    await waitForDead()
    await act('Requeue all')
    await waitForDead()
    await act('Purge', card('Dead letters'))
    await act('Pause')
    await mails.enqueue({ to: 'late@example.com' })
    await act('Purge', card('Items'))
    await act('Resume')
    expect(await inspector.queue('mails')).toMatchObject({ dead: 0, paused: false })

    await using reports = new Queue(client, 'conclave/queues/reports')
    await reports.enqueueMany(
      ['first', 'second'].map((id) => ({ id, value: 1, delayMs: 3_600_000 })),
    )
    await visit('queues?name=reports')
    await act('Delete', findRow(page, 'Items', 'second'))
    await act('Run now', findRow(page, 'Items', 'first'))
    const { signal } = await reports.receive()
    await act('Cancel item')
    await waitFor('the signal', () => signal.aborted)
    expect(await reports.get('second')).toBeUndefined()
    await reports.close({ drainMs: 0 })

    await visit('locks?name=orders/ledger')
    await act('Release', findRow(page, 'Holder and waiters', 'orders-2'))
    await expect(inspector.lock('orders/ledger')).rejects.toMatchObject({ code: 'not-found' })

    await visit('keys')
    await act('Create key', undefined, () => page.getByLabel('Key', { exact: true }).fill('flag'))
    await visit('keys?name=flag')
    await act('Edit', undefined, () => page.locator('textarea').fill('on'))
    await card('Value').getByText('on', { exact: true }).waitFor()
    await act('Delete')
    expect(await client.kv.get('flag')).toBeNull()

    const next = await cluster.leader()
    const follower = cluster.up.find((member) => member !== next)!
    await visit('cluster')
    await findRow(page, 'Members', leader.endpoint, 'unreachable').waitFor()
    await act('Make leader', findRow(page, 'Members', follower.endpoint))
    expect(await cluster.leader()).toBe(follower)
    const alarm = {
      action: AlarmAction.ACTIVATE,
      alarm: AlarmType.CORRUPT,
      memberID: await next.id(),
    }
    await client.rpc(Maintenance.alarm, alarm)
    await act('Disarm')

    expect([...succeeded].sort()).toEqual(Object.keys(ACTIONS).sort())
  }, 300_000)
})
