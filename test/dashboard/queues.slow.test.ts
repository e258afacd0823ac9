/** Tests the views of queues and their actions in a browser. */

import { describe, expect, test } from '@jest/globals'
import { Queue } from '../../recipes/index.js'
import { QueueKeys } from '../../recipes/queue/store/keys.js'
import { cleanups } from '../support/cleanups.js'
import { confirm, findRow, MARKUP } from '../support/dashboard/browser.js'
import { fillReceipts } from '../support/dashboard/fill-queue.js'
import { sampleCases } from '../support/depth.js'
import { waitFor } from '../support/processes/process-cluster.js'
import { call } from './call.js'
import { findDefectsInAllLooks, press } from './looks.js'
import { describeShop } from './use-shop.js'

describe.each(sampleCases(['conclave', 'etcd'], 1))('on %s', (server) => {
  const isEtcd = server === 'etcd'
  describeShop('queues', { isEtcd, hasWorkers: false }, ({ shop, open }) => {
    const createQueue = (name: string, options = {}) => {
      const queue = new Queue<string>(shop().client, `conclave/queues/${name}`, {
        attemptsMax: 1,
        ...options,
      })
      cleanups.push(() => queue.close({ drainMs: 0 }))
      return queue
    }
    /** Enqueues items, and lets each of them fail. */
    const addDeadLetters = async (queue: Queue<string>, ids: string[]) => {
      await queue.enqueueMany(ids.map((id) => ({ id, value: `to ${id}` })))
      const consumer = queue.consume(function sendMail() {
        throw new Error(`Failed ${MARKUP}`, { cause: new TypeError(`Refused ${MARKUP}`) })
      })
      await waitFor('dead letters', async () => (await queue.dead.count()) === ids.length)
      await consumer.close()
    }

    test('shows dead letters with their failures, and requeues one or all', async () => {
      const page = await open('queues')
      await page.getByText("await app.queue('mails')").waitFor()
      await addDeadLetters(createQueue(MARKUP), [MARKUP, 'second', 'third'])
      const read = () => shop().inspector.queue(MARKUP)
      const { revision } = await shop().inspector.queues()
      const listed = findRow(page, 'All queues', MARKUP)
      await listed.locator('.badge.bad', { hasText: '3' }).waitFor()
      expect(await findDefectsInAllLooks(page)).toEqual([])
      await listed.getByRole('link').click()

      const first = findRow(page, 'Dead letters', 'to <img')
      await press(first, 'Details')
      for (const text of [`Caused by TypeError: Refused ${MARKUP}`, 'sendMail', '"to <img'])
        await page.getByRole('dialog').getByText(text).waitFor()
      expect(await findDefectsInAllLooks(page)).toEqual([])
      await confirm(page, 'Close')
      await press(first, 'Requeue')
      await findRow(page, 'Items', MARKUP, 'ready').waitFor()
      await page.getByRole('img', { name: 'Depth: Items 1, Dead letters 2' }).waitFor()
      expect(await read()).toMatchObject({ depth: 1, dead: 2 })
      expect(await findDefectsInAllLooks(page)).toEqual([])

      await press(page, 'Requeue all')
      await page.getByText(`Requeue 2 dead letters in the queue '${MARKUP}'?`).waitFor()
      await confirm(page, 'Requeue all')
      await findRow(page, 'Items', 'third').waitFor()
      await page.getByRole('region', { name: 'Dead letters' }).waitFor({ state: 'detached' })
      expect(await read()).toMatchObject({ depth: 3, dead: 0 })

      await page.goto(`${page.url()}&rev=${revision}`)
      await findRow(page, 'Dead letters', 'third').waitFor()
      await page.getByText('There are no items.').waitFor()
      for (const name of ['Pause', 'Requeue all', 'Purge'])
        expect(await page.getByRole('button', { name, exact: true }).isDisabled()).toBe(true)
    })

    test('pages items, pauses and resumes, and purges after asking', async () => {
      const queue = createQueue('mails')
      await addDeadLetters(queue, ['failed'])
      await queue.enqueueMany(Array.from({ length: 20 }, (_, i) => ({ value: `mail ${i}` })))
      const codec = { encode: () => Uint8Array.of(255, 0), decode: String }
      await new Queue(shop().client, queue.name, { codec }).enqueue('', {
        id: 'binary',
        delayMs: 3_600_000,
      })
      const read = () => shop().inspector.queue('mails')
      const page = await open('queues?name=mails')
      const items = page.getByRole('region', { name: 'Items' })
      await items.getByRole('link', { name: 'Next page' }).click()
      await press(findRow(page, 'Items', 'binary', 'delayed', 'hex ff00'), 'Details')
      await page.getByText('Value in hexadecimal').waitFor()
      await confirm(page, 'Close')

      await press(page, 'Pause')
      await confirm(page, 'Pause')
      expect(await queue.isPaused()).toBe(true)
      await press(page, 'Resume')
      await page.getByText("Resumed 'mails'.").waitFor()
      expect(await queue.isPaused()).toBe(false)

      await press(page.getByRole('region', { name: 'Dead letters' }), 'Purge')
      await page.getByText("Delete 1 dead letter from the queue 'mails'?").waitFor()
      await confirm(page, 'Purge')
      expect(await read()).toMatchObject({ depth: 21, dead: 0 })
      await press(items, 'Purge')
      await page.getByText("Delete 21 waiting items from the queue 'mails'?").waitFor()
      await confirm(page, 'Cancel')
      expect(await read()).toMatchObject({ depth: 21 })
      await press(items, 'Purge')
      await confirm(page, 'Purge')
      await page.getByText("Deleted 21 waiting items from 'mails'.").waitFor()
      expect(await shop().client.kv.count(new QueueKeys(queue.name).all('v2'))).toBe(0)
    })

    if (!isEtcd)
      test('finds an item by its id, shows groups and progress, and filters by error', async () => {
        const { queue } = await fillReceipts(shop().client, MARKUP)
        cleanups.push(() => queue.close({ drainMs: 0 }))
        const page = await open('queues?name=receipts')
        await page.getByLabel('Find an item by its id').fill('4556')
        await page.keyboard.press('Enter')
        await page.getByRole('region', { name: 'Item', exact: true }).getByText('<img').waitFor()
        await findRow(page, 'Finished', '4555', 'done', '<img').waitFor()
        await findRow(page, 'Items', 'running', 'progress "<img').waitFor()
        await findRow(page, 'Groups', MARKUP, 'holder').waitFor()
        await page.getByText('5 at a time').waitFor()
        expect(await findDefectsInAllLooks(page)).toEqual([])
        await findRow(page, 'Most frequent errors', MARKUP).getByRole('link').click()
        await findRow(page, 'Dead letters', 'bounced').waitFor({ state: 'detached' })
        await findRow(page, 'Dead letters', 'to failed').waitFor()
        expect(await page.getByRole('button', { name: 'Requeue all' }).count()).toBe(0)
      })

    test('counts errors that differ in an address as one, and searches values in every state', async () => {
      const queue = createQueue('invitations', { keep: { done: {} } })
      const start = async (id: string) => {
        await queue.enqueue(`Jörg "${MARKUP}"`, { id })
        return queue.receive()
      }
      const errors = {
        first: '550 <ada@example.com> rejected',
        second: '550 <bob@example.org> rejected',
        third: '550 <eve@example.org> rejected as spam',
        fourth: '421 <ada@example.com> rejected',
      }
      for (const [id, error] of Object.entries(errors))
        await (await start(id)).nack({ reason: new Error(error) })
      await (await start('sent')).ack()
      await start('running')
      await queue.enqueue('JÖRG "', { id: 'later', delayMs: 3_600_000 })
      await queue.enqueueMany(
        Array.from({ length: 20 }, (_, i) => ({ value: i ? 'jörg "' : 'Ada' })),
      )
      const { items } = await shop().inspector.deadLetterErrors('invitations')
      expect(items).toMatchObject([
        { count: 2, error: 'Error: 550 <mail> rejected' },
        { count: 1, error: `Error: ${errors.fourth}` },
        { count: 1 },
      ])
      const filtered = await shop().inspector.deadLetters('invitations', { filter: '421 <mail>' })
      expect(filtered.items).toMatchObject([{ id: 'fourth' }])

      const page = await open('queues?name=invitations')
      await page.getByRole('link', { name: '550 <mail> rejected' }).click()
      await page.getByRole('link', { name: 'Show all errors' }).waitFor()
      await findRow(page, 'Dead letters', 'second').waitFor()
      const ids = page.getByRole('region', { name: 'Dead letters' }).locator('tbody a')
      expect(await ids.allTextContents()).toEqual(['first', 'second'])

      await page.getByLabel('Search by value').fill('jÖrg "')
      await page.keyboard.press('Enter')
      await page.getByText('Searched 21 of 27 items').waitFor()
      await press(page, 'Search further')
      await page.getByText('Searched 27 of 27 items').waitFor()
      for (const row of [
        ['first', 'dead'],
        ['running', 'in flight'],
        ['later', 'delayed'],
        ['sent', 'done'],
      ])
        await findRow(page, 'Matching values', ...row).waitFor()
      expect(await findDefectsInAllLooks(page)).toEqual([])
    })

    test('shows no rate of 0 while it loads, no fraction of an item, and that none is due', async () => {
      await createQueue('reminders').enqueue('a', { delayMs: 3_600_000 })
      const page = await open('queues')
      await page.route(/api\/queueHistory/, async (route) => {
        const json = await (await route.fetch()).json()
        const last = json.data.samples.at(-1)
        const samples = [{ ...last, atMs: last.atMs - 5_000 }, last]
        const data = { ...json.data, samples, gapsMs: [], isComplete: false }
        samples[0].dead = 1
        await route.fulfill({ json: { ...json, data } })
      })
      await page.evaluate(`window.labels = []
        CanvasRenderingContext2D.prototype.fillText = function (text) {
          if (this.canvas.closest('[aria-label^=Depth]') && text < 9) labels.push(text)
        }
        location.hash = '#/queues?name=reminders'`)
      await page.getByRole('img', { name: /Highest: Items 1, Dead letters 1/ }).waitFor()
      await page.waitForFunction(() => Reflect.get(globalThis, 'labels').length > 0)
      const shown = {
        rates: await page.getByRole('img', { name: /^Throughput/ }).getAttribute('aria-label'),
        labels: new Set(await page.evaluate<string[]>('labels')),
        ages: await page.getByText('none due').count(),
      }
      await page.unrouteAll({ behavior: 'ignoreErrors' })
      expect(shown).toEqual({
        rates: expect.stringContaining('Done unknown'),
        labels: new Set(['0', '1']),
        ages: 1,
      })
    })

    test('opens with the past in its charts, as far as it is kept', async () => {
      const queue = createQueue('thumbnails')
      const readDepths = async () => {
        const { data } = await call(`${shop().dashboard.url}api/queueHistory?path=${queue.name}`)
        return (data as { samples: { depth: number }[] }).samples
          .slice(0, -1)
          .map(({ depth }) => depth)
      }
      const compact = async () =>
        shop().client.kv.compact((await shop().client.kv.put('other', '')).revision)
      // A short history has a sample for each second.
      await compact()
      await queue.enqueueMany(['a', 'b', 'c'].map((value) => ({ value })))
      await waitFor(
        'samples with the items',
        async () => (await readDepths()).filter((depth) => depth === 3).length >= (isEtcd ? 1 : 3),
      )
      await (await queue.receive()).ack()
      await queue.purge()
      await queue.enqueue('d')
      await waitFor('a later sample', async () => (await readDepths()).includes(1))
      const page = await open('queues?name=thumbnails')
      for (const name of [
        /^Depth: Items 1.*Highest: Items 3/,
        /Highest: Age [1-9]/,
        /Highest: Done [0.]*[1-9]/,
      ])
        await page.getByRole('img', { name }).waitFor()
      await page.getByLabel('Span of the charts').selectOption('Last 24 hours')
      await queue.enqueue('e')
      await page.getByRole('img', { name: /^Depth: Items 2.*Highest: Items 3/ }).waitFor()

      await compact()
      expect((await readDepths()).filter((depth) => depth !== 2)).toEqual([])
    })
  })
})
