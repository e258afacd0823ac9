/** Tests the views of cron jobs and their actions in a browser. */

import { describe, expect, test } from '@jest/globals'
import type { Page } from 'playwright-core'
import { waitForAbort } from '../../recipes/core/retry/abort.js'
import { toRowId } from '../../recipes/cron/store/rows.js'
import { Cron, type RunRecord } from '../../recipes/index.js'
import { cleanups } from '../support/cleanups.js'
import { confirm, findRow, MARKUP } from '../support/dashboard/browser.js'
import { sampleCases } from '../support/depth.js'
import { waitFor } from '../support/processes/process-cluster.js'
import { findDefectsInAllLooks, press } from './looks.js'
import { describeShop } from './use-shop.js'

const HOUR_MS = 3_600_000

describe.each(
  sampleCases<[string, { members?: number; isEtcd?: boolean }]>(
    [
      ['three members', { members: 3 }],
      ['etcd', { isEtcd: true }],
    ],
    1,
  ),
)('on %s', (_, server) => {
  describeShop('cron', { ...server, hasWorkers: false }, ({ shop, open }) => {
    const createCron = (group: string, node = 'node-1') => {
      const cron = new Cron(shop().client, group, { prefix: 'conclave/cron', node })
      cleanups.push(() => cron.close({ drainMs: 0 }))
      return cron
    }
    const findNextRuns = (page: Page) =>
      page.getByRole('region', { name: 'Next runs' }).getByRole('listitem')

    test('lists jobs by page and by group, and shows when one is late', async () => {
      const page = await open('cron')
      await page.getByText("await app.schedule('invoices'").waitFor()
      const many = createCron('many')
      await Promise.all(Array.from({ length: 51 }, (_, i) => many.put({ name: `job-${100 + i}` })))
      await createCron('abandoned').put({ name: 'sync', schedule: '* * * * * *' })
      const { revision } = await shop().inspector.jobs({ limit: 1 })
      const sync = findRow(page, 'Jobs', 'abandoned/sync', 'Every second', 'no running instance')
      await sync.waitFor()
      await page.getByLabel('Group', { exact: true }).selectOption('many')
      await sync.waitFor({ state: 'detached' })
      await page.getByRole('link', { name: 'Next page' }).click()
      await findRow(page, 'Jobs', 'many/job-150', 'Only when triggered').waitFor()
      expect(await findRow(page, 'Jobs').count()).toBe(1)
      await findRow(page, 'Groups', 'abandoned').getByRole('link').click()
      await sync.getByText('late by').waitFor()
      await page.goto(`${page.url()}&rev=${revision}`)
      await sync.filter({ hasNotText: 'late by' }).waitFor()
    })

    test('triggers a job, and shows its run with the causes, the stack and the log', async () => {
      const cron = createCron(`a${MARKUP}`, MARKUP)
      let finish = () => {}
      const finished = new Promise<void>((resolve) => {
        finish = resolve
      })
      cron.handle(MARKUP, async function loadRates({ data, log }) {
        log(`Got ${(data as { text: string }).text}`)
        await finished
        throw new Error(`Failed ${MARKUP}`, { cause: new TypeError(`Refused ${MARKUP}`) })
      })
      const schedule = { schedule: '0 6 1 jan *', timeZone: 'Asia/Tokyo', startMs: 4e12 }
      await cron.put({ name: MARKUP, ...schedule })
      await cron.start()
      const page = await open('cron')
      await findRow(page, 'Jobs', 'At 06:00, on day 1 of the month, in January', MARKUP)
        .getByRole('link')
        .click()
      await findNextRuns(page).first().waitFor()
      expect(await findNextRuns(page).allTextContents()).toEqual(
        [2097, 2098, 2099, 2100, 2101].map((year) =>
          expect.stringContaining(`1 January ${year} at 06:00:00`),
        ),
      )

      await press(page, 'Trigger')
      const dialog = page.getByRole('dialog')
      await dialog.getByRole('textbox').fill('{')
      await press(dialog, 'Trigger')
      await dialog.getByText('The data must be JSON').waitFor()
      await dialog.getByRole('textbox').fill(JSON.stringify({ text: MARKUP }))
      await confirm(page, 'Trigger')
      await findRow(page, 'Runs', 'running', MARKUP).waitFor()
      finish()
      await findRow(page, 'Runs', 'failure', 'trigger', `Failed ${MARKUP}`).waitFor()
      await page.getByText('The last run failed').waitFor()
      expect(await cron.history(MARKUP)).toHaveLength(1)
      expect(await findDefectsInAllLooks(page)).toEqual([])

      await page.locator('.timeline .bar.bad').click()
      for (const text of [`Caused by TypeError: Refused ${MARKUP}`, 'loadRates', `Got ${MARKUP}`])
        await dialog.getByText(text).waitFor()
      expect(await findDefectsInAllLooks(page)).toEqual([])
      await confirm(page, 'Close')
      await page.goto(`${shop().dashboard.url}#/cron?group=${encodeURIComponent(cron.group)}`)
      await findRow(page, 'Jobs', MARKUP, 'failure').waitFor()
      expect(await findDefectsInAllLooks(page)).toEqual([])
    })

    test('pauses and resumes a job and its group, and shows the pause afterwards', async () => {
      await createCron('billing').put({ name: 'report', schedule: '@daily' })
      const readPause = async () => (await shop().inspector.job('billing/report')).paused
      const page = await open('cron?group=billing')
      await press(findRow(page, 'Groups', 'billing'), 'Pause group')
      await confirm(page, 'Pause group')
      await findRow(page, 'Jobs', 'billing/report', 'paused').getByRole('link').click()
      await press(page, 'Pause')
      await page.getByLabel('Note').fill(MARKUP)
      await confirm(page, 'Pause')
      expect(await readPause()).toMatchObject({ note: MARKUP, by: 'dashboard' })
      const { revision } = await shop().inspector.jobs({ limit: 1 })

      await press(page, 'Resume')
      await page.getByText('Its group is still paused.').waitFor()
      expect(await readPause()).toMatchObject({ note: '' })
      await press(page, 'Resume group')
      await findNextRuns(page).first().waitFor()
      expect(await readPause()).toBeUndefined()

      await page.goto(`${page.url()}&rev=${revision}`)
      await page.getByText(`by dashboard: ${MARKUP}`).waitFor()
      for (const name of ['Trigger', 'Resume', 'Resume group', 'Backfill', 'Remove'])
        expect(await page.getByRole('button', { name, exact: true }).isDisabled()).toBe(true)
    })

    test('shows the ticks that a run has skipped, and cancels that run', async () => {
      const cron = createCron('stuck').handle('sync', ({ signal }) => waitForAbort(signal))
      await cron.put({ name: 'sync', schedule: '* * * * * *' })
      await cron.start()
      const page = await open('cron?name=stuck/sync')
      await findRow(page, 'Runs', 'skipped', 'an earlier run had not ended').waitFor()
      await cron.pause({ job: 'sync' })
      await press(page, 'Cancel run')
      await confirm(page, 'Cancel run')
      await findRow(page, 'Runs', 'cancelled').waitFor()
      await cron.remove('sync')
    })

    test('runs only the failed part of a job for two nodes again, with its data', async () => {
      const calls: unknown[] = []
      const nodes = ['a', 'b'].map((node) =>
        createCron('parts', node).handle('sync', ({ lane, data, scheduledMs }) => {
          if (lane === '1' && calls.push([data, scheduledMs]) === 1) throw new Error('no paper')
        }),
      )
      await Promise.all(nodes.map((node) => node.start()))
      await nodes[0]!.put({ name: 'sync', nodes: 2 })
      const run = await nodes[0]!.trigger('sync', { data: 7 })
      const page = await open('cron?name=parts/sync')
      await press(findRow(page, 'Runs', 'failure', 'part 1'), 'Run again')
      await confirm(page, 'Run again')
      await findRow(page, 'Runs', 'failure', 'repaired').waitFor()
      await page.getByText('The last run failed').waitFor({ state: 'detached' })
      expect(calls).toEqual(Array(2).fill([7, Number.parseInt(run, 10)]))
      expect(await nodes[0]!.history('sync')).toHaveLength(3)
    })

    test('opens a running run and a failed attempt, and cancels only the retries', async () => {
      const cron = createCron('bank').handle('pay', ({ data, log, signal }) => {
        log('Calling the bank')
        return data ? waitForAbort(signal) : Promise.reject(new Error('no answer'))
      })
      await cron.put({ name: 'pay', attemptsMax: 2, backoffMinMs: HOUR_MS })
      await cron.start()
      for (const data of [false, true]) await cron.trigger('pay', { data })
      const page = await open('cron?name=bank/pay')
      const dialog = page.getByRole('dialog')
      await findRow(page, 'Runs', 'running').getByRole('link').first().click()
      await dialog.getByText('The log shows when').waitFor()
      await confirm(page, 'Close')
      await page.getByRole('link', { name: 'Stack and log' }).click()
      await dialog.getByText('Calling the bank').waitFor()
      await confirm(page, 'Close')
      await press(page, 'Cancel retries')
      await confirm(page, 'Cancel retries')
      await findRow(page, 'Runs', 'cancelled').waitFor()
      const [{ log, endedMs }] = (await cron.history('pay')) as [RunRecord]
      expect([log, endedMs <= Date.now()]).toEqual(['Calling the bank\n', true])
      expect((await cron.jobs())[0]!.running.map((run) => run.isCancelled)).toEqual([undefined])
      await cron.remove('pay')
    })

    test('repairs a row of 200 paused ticks once, also after its runs have left the history', async () => {
      const ticks: number[] = []
      const gate = Promise.withResolvers<void>()
      const cron = createCron('bills').handle(
        'send',
        ({ scheduledMs }) => ticks.push(scheduledMs) && gate.promise,
      )
      await cron.put({ name: 'send', historyMax: 5 })
      await cron.pause({ job: 'send' })
      const startMs = Date.now() + 2_000
      const endMs = startMs + 200
      await cron.put({ name: 'send', schedule: '@every 1ms', startMs, endMs, historyMax: 5 })
      await cron.start()
      const page = await open('cron?name=bills/send')
      for (const text of ['Requested 200 runs', 'Nothing to run']) {
        await press(findRow(page, 'Runs', '200 missed'), 'Run again')
        await confirm(page, 'Run again')
        await page.getByText(text).waitFor()
      }
      gate.resolve()
      await findRow(page, 'Runs', '200 missed', 'repaired').waitFor()
      await waitFor('the pruning', async () => (await cron.history('send')).length < 20)
      const [row] = (await shop().inspector.runs('bills/send')).dropped
      const { runs } = await shop().inspector.rerun('bills/send', toRowId(row!))
      expect([row, runs, ticks.length]).toMatchObject([{ isRepaired: true }, 0, 200])
      expect(new Set(ticks).size).toBe(200)
      await cron.remove('send')
    })

    test('backfills a period, pages the history, and removes the job', async () => {
      const cron = createCron('archive').handle('hourly', () => {})
      await cron.put({ name: 'hourly', schedule: '@hourly' })
      await cron.pause({ job: 'hourly' })
      await cron.start()
      const page = await open('cron?name=archive/hourly')
      const fromMs = Math.floor(Date.now() / HOUR_MS - 30) * HOUR_MS
      const toInput = (hours: number) => new Date(fromMs + hours * HOUR_MS).toJSON().slice(0, 16)
      await press(page, 'Backfill')
      await page.getByLabel('After').fill(toInput(0))
      await page.getByLabel('Up to').fill(toInput(-1))
      await press(page.getByRole('dialog'), 'Backfill')
      await page.getByText('must be before its end').waitFor()
      await page.getByLabel('Up to').fill(toInput(33))
      await press(page.getByRole('dialog'), 'Backfill')
      await page.getByText('is in the future').waitFor()
      await page.getByLabel('Up to').fill(toInput(21))
      await confirm(page, 'Backfill')
      await page.getByText("Requested 21 runs of 'archive/hourly'.").waitFor()
      const readHistory = () => cron.history('hourly', { limit: 50 })
      await waitFor('21 runs', async () => (await readHistory()).length === 21)
      expect((await readHistory()).at(-1)!.scheduledMs).toBe(fromMs + HOUR_MS)
      await page.getByRole('link', { name: 'Next page' }).click()
      await page.getByRole('link', { name: 'First page' }).waitFor()
      expect(await findRow(page, 'Runs', 'success', 'backfill').count()).toBe(1)

      await press(page, 'Remove')
      await page.getByText("Delete the job 'archive/hourly' and its history?").waitFor()
      expect(await cron.jobs()).toHaveLength(1)
      await confirm(page, 'Remove')
      await page.getByRole('region', { name: 'Jobs' }).waitFor()
      expect(await cron.jobs()).toEqual([])
    })
  })
})
