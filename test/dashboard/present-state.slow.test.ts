/** In Chromium: links, the search and dialogs lead to what the visitor meant, as it is now. */

import { expect, test } from '@jest/globals'
import { Coordinator, Queue } from '../../recipes/index.js'
import { cleanups } from '../support/cleanups.js'
import { confirm, findDefects, findRow } from '../support/dashboard/browser.js'
import { sampleCases } from '../support/depth.js'
import { waitFor } from '../support/processes/process-cluster.js'
import { press } from './looks.js'
import { describeShop, type ShopBed } from './use-shop.js'

const PHONE = { viewport: { width: 390, height: 800 } }

function declare({ shop, open }: ShopBed): void {
  const join = (instance: string, service = 'test') => {
    const app = new Coordinator({ service, instance, client: shop().client })
    cleanups.push(() => app.close({ timeoutMs: 100 }))
    return app
  }
  const createQueue = (name: string) => {
    const options = { attemptsMax: 1, keep: { done: {} } }
    const queue = new Queue<string>(shop().client, `conclave/queues/${name}`, options)
    cleanups.push(() => queue.close({ drainMs: 0 }))
    return queue
  }
  /** The value of each letter is its error. */
  const addDeadLetters = async (name: string, errors: string[]) => {
    const queue = createQueue(name)
    await queue.enqueueMany(errors.map((value, i) => ({ id: `item-${100 + i}`, value })))
    const consumer = queue.consume(({ value }) => Promise.reject(new Error(value)))
    await waitFor('dead letters', async () => (await queue.dead.count()) === errors.length)
    await consumer.close()
    return queue
  }

  test('a released read-write lock has one row, which leads to its new holder', async () => {
    const name = 'eu/bob@example.com'
    const first = join('test-1').rwLock(name)
    await first.read.using(() => {})
    const held = await first.write.acquire()
    const waiting = join('test-2').rwLock(name).read.acquire()
    await waitFor('a waiter', async () => (await shop().inspector.lock(name)).waiting === 1)
    await held.release()
    await waiting
    const page = await open('locks')
    await findRow(page, 'Recently released', name).getByRole('link').click()
    await findRow(page, 'Holder and waiters', 'test-2', 'holding').waitFor()
  })

  test('the short name of a released lock shows its earlier holders', async () => {
    const app = join('test-1', 'gone')
    await app.lock('eu/50%, off', () => {})
    await app.lock(['order', 7], () => {})
    await app.rwLock('prices').write.using(() => {})
    for (const name of ['uploads', 'eu/seats', 'images'])
      await app.semaphore(name, { limit: 1 }).using(() => {})
    const page = await open('locks?name=unknown')
    await page.getByText("Found no lock 'unknown'").waitFor()
    const semaphores = ['uploads', 'eu/seats', 'gone/images', 'uploads@semaphore']
    for (const name of ['eu/50%, off', 'order,7', 'prices', ...semaphores]) {
      await page.goto(`${shop().dashboard.url}#/locks?name=${encodeURIComponent(name)}`)
      await page.getByRole('heading', { name: `gone/${name.replace('gone/', '')}` }).waitFor()
      await findRow(page, 'Earlier holders', 'test-1').waitFor()
    }
    await app.semaphore('eu/seats', { limit: 1 }).acquire()
    await page.goto(`${shop().dashboard.url}#/locks?name=eu/seats`)
    await findRow(page, 'Holder and waiters', 'test-1', 'holding').waitFor()
  })

  test('the search waits for its names, finds one among 250, and closes on a phone', async () => {
    const names = [...Array.from({ length: 249 }, (_, i) => `bulk-mail-${i}`), 'mail']
    await Promise.all(names.map((name) => createQueue(name).enqueue('')))
    const page = await open('cluster', PHONE)
    const pressed = Promise.withResolvers<void>()
    await page.route(/api\/names/, (route) => pressed.promise.then(() => route.continue()))
    await page.getByRole('heading', { name: 'Members' }).waitFor()
    await page.keyboard.press('/')
    await page.getByRole('combobox', { name: 'Search' }).fill('mail')
    await page.keyboard.press('Enter')
    await page.getByText('Searching…').waitFor()
    expect(await findDefects(page)).toEqual([])
    pressed.resolve()
    await page.getByRole('heading', { name: 'mail', exact: true }).waitFor()

    await page.getByRole('button', { name: /^Search/ }).click()
    await page.getByRole('combobox', { name: 'Search' }).fill('mail-24')
    await page.getByRole('option', { name: 'bulk-mail-248' }).waitFor()
    await confirm(page, 'Close')
  })

  test('the search finds a service that has only workers, and instances by their ids', async () => {
    const app = join('zebra-7', 'mailer')
    app.queue('letters').consume(() => {})
    await app.ready()
    const page = await open('cluster')
    await page.getByRole('button', { name: /^Search/ }).click()
    await page.getByRole('combobox', { name: 'Search' }).fill('mailer')
    await page.keyboard.press('Enter')
    await page.getByText('zebra-7').first().waitFor()
    await join('zebra-70', 'web').register({ address: '127.0.0.1', port: 80 })
    for (const [text, card, id] of [
      ['bra-70', 'Instances', 'zebra-70'],
      ['Zebra-7 ', 'Workers', 'zebra-7'],
    ] as const) {
      await page.getByRole('button', { name: /^Search/ }).click()
      await page.getByRole('combobox', { name: 'Search' }).fill(text)
      await page.keyboard.press('Enter')
      await page.waitForURL(`**/services?name=*&filter=${id}`)
      await findRow(page, card, id).waitFor()
    }
  })

  test('search boxes drop the spaces around a pasted text, unless an id has them', async () => {
    const ids = ['id-1', 'id-2', 'id-2 ']
    await createQueue('pasted').enqueueMany(ids.map((id, i) => ({ id, value: `value-${i}` })))
    const page = await open('none')
    for (const [route, label, text, card, found] of [
      ['queues?name=pasted', 'Find an item by its id', ' id-1 ', 'Item', 'value-0'],
      ['queues?name=pasted', 'Find an item by its id', 'id-2 ', 'Item', 'value-2'],
      ['queues?name=pasted', 'Search by value', 'value-1 ', 'Matching values', 'id-2'],
      ['queues?name=pasted&filter=none', 'Filter by id, group', 'id-1\u00a0', 'Items', 'value-0'],
      ['queues?filter=none', 'Filter by name', 'pasted ', 'All queues', 'pasted'],
      ['keys', 'Part of a key', 'conclave/queues/pasted ', 'Keys that start with it', 'pasted/'],
    ] as const) {
      await page.goto(`${shop().dashboard.url}#/${route}`)
      const region = page.getByRole('region', { name: card, exact: true })
      await region.getByText(found).first().waitFor({ state: 'detached' })
      await page.getByLabel(label).fill(text)
      await page.keyboard.press('Enter')
      await region.getByText(found).first().waitFor()
    }
    await page.getByRole('button', { name: /^Search/ }).click()
    await page.getByRole('combobox', { name: 'Search' }).fill('id-1 ')
    await page.getByRole('option', { name: 'search the keys' }).click()
    await page.waitForURL('**/keys?search=id-1')
  })

  test('the editor asks before it saves broken JSON, and before Escape drops a draft', async () => {
    const { kv } = shop().client
    await kv.put('limits', '{"max":1}')
    const page = await open('keys?name=limits')
    await press(page, 'Edit')
    await page.keyboard.press('Escape')
    await page.getByRole('dialog').waitFor({ state: 'detached' })
    await press(page, 'Edit')
    await page.locator('textarea').fill('{"max":')
    for (let i = 0; i < 3; i++) await page.keyboard.press('Escape')
    await page.getByText('Discard your changes?').waitFor()
    await press(page, 'Save')
    await page.getByText('The value was JSON, and no longer is').waitFor()
    expect((await kv.get('limits'))?.text()).toBe('{"max":1}')
    await confirm(page, 'Save anyway')
    await press(page, 'Edit')
    await page.locator('textarea').fill('draft')
    await page.keyboard.press('Escape')
    await confirm(page, 'Discard')
    expect((await kv.get('limits'))?.text()).toBe('{"max":')
  })

  test('a requeue shows on the last page of letters, and in all steps of a search', async () => {
    await addDeadLetters('bounces', Array(21).fill('bounced'))
    const page = await open('queues?name=bounces&search=bounced')
    await press(page, 'Search further')
    await findRow(page, 'Matching values', 'dead').nth(20).waitFor()
    const letters = page.getByRole('region', { name: 'Dead letters' })
    await letters.getByRole('link', { name: 'Next page' }).click()
    await press(findRow(page, 'Dead letters', 'item-120'), 'Requeue')
    await findRow(page, 'Dead letters', 'item-100').waitFor()
    await press(page, 'Requeue all')
    await confirm(page, 'Requeue all')
    await findRow(page, 'Matching values', 'ready').nth(20).waitFor()
  })

  test('a frequent error brings its letters into view, and requeues only those', async () => {
    const queue = await addDeadLetters('sms', ['refused', ...Array(22).fill('timeout')])
    const page = await open('queues?name=sms', { viewport: { width: 1280, height: 500 } })
    await findRow(page, 'Most frequent errors', 'timeout').getByRole('link').click()
    await waitFor('a letter in view', () =>
      page.evaluate<boolean>(`(() => {
        const row = document.querySelector('[aria-label="Dead letters"] tbody tr')
        return row?.innerText.includes('timeout') && row.getBoundingClientRect().bottom < innerHeight
      })()`),
    )
    await press(page, 'Requeue these')
    await confirm(page, 'Requeue these')
    expect(await queue.dead.list()).toMatchObject([{ value: 'refused' }])
  })

  test('deletes a finished item', async () => {
    const queue = createQueue('sent')
    await queue.enqueue('a', { id: 'first' })
    await (await queue.receive()).ack()
    const page = await open('queues?name=sent&id=first')
    await press(page.getByRole('region', { name: 'Item', exact: true }), 'Delete')
    await confirm(page, 'Delete')
    await page.getByText("Found no item 'first'").waitFor()
    expect((await shop().inspector.finishedItems('sent')).items).toEqual([])
  })
}

for (const server of sampleCases(['conclave', 'etcd'], 1))
  describeShop(`on ${server}`, { hasWorkers: false, isEtcd: server === 'etcd' }, declare)
