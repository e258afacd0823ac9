/** Tests the view of locks and leaders, and the time slider, in a browser. */

import { once } from 'node:events'
import { expect, test } from '@jest/globals'
import { Coordinator } from '../../recipes/index.js'
import { cleanups } from '../support/cleanups.js'
import { confirm, findDefects, findRow, MARKUP } from '../support/dashboard/browser.js'
import { waitFor } from '../support/processes/process-cluster.js'
import { describeShops } from './use-shop.js'

describeShops('locks', ({ shop, open, isEtcd }) => {
  const join = (instance: string) => {
    const app = new Coordinator({ service: 'test', instance, client: shop().client })
    cleanups.push(() => app.close({ timeoutMs: 1_000 }))
    return app
  }

  test('lists leaders, held locks and released ones, and leads to the waiters in order', async () => {
    await join('test-1').lock('brief', () => {})
    const page = await open('locks')
    await findRow(page, 'Leaders', 'orders/reconciler', 'orders-1').waitFor()
    await findRow(page, 'Recently released', 'test/brief').waitFor()
    expect(await findDefects(page)).toEqual([])
    await findRow(page, 'Held locks', 'orders-1')
      .getByRole('link', { name: 'orders/ledger' })
      .click()
    const rows = findRow(page, 'Holder and waiters')
    await rows.nth(1).waitFor()
    const [holder] = (await shop().inspector.lock('orders/ledger')).holders
    expect(await rows.allInnerTexts()).toEqual([
      expect.stringMatching(new RegExp(`orders-1.*holding.*\\b${holder!.fencingToken}\\b`, 's')),
      expect.stringMatching(/orders-2.*waiting, no\. 1/s),
    ])
    await page.getByRole('button', { name: 'conclave locks orders/ledger' }).waitFor()
  })

  test('shows when a hold ends', async () => {
    const hold = await join('test-1').hold('seat', { ttlSeconds: 7_000 })
    const page = await open('locks')
    await findRow(page, 'Held locks', 'test/seat', 'in 1h5').getByRole('link').click()
    await findRow(page, 'Holder and waiters', 'test-1', 'in 1h5').waitFor()
    await hold.release()
    await findRow(page, 'Earlier holders', 'test-1').waitFor()
  })

  test('shows a running once() and a permit, and its holder after the release', async () => {
    const app = join('test-1')
    const permit = await app.semaphore('uploads', { limit: 2 }).acquire()
    const page = await open('locks')
    await app.once('migrate', () =>
      findRow(page, 'Held locks', 'test/migrate@once', 'test-1').waitFor(),
    )
    await page.getByRole('link', { name: 'test/uploads@semaphore' }).click()
    await findRow(page, 'Holder and waiters', 'test-1', '1 permit').waitFor()
    await permit.release()
    await page.getByText('The lock has no holder.').waitFor()
    await findRow(page, 'Earlier holders', 'test-1').waitFor()
  })

  test('asks before it releases a lock, whose name and owner stay text', async () => {
    const lock = await join(MARKUP).lock(MARKUP)
    const page = await open('locks', { colorScheme: 'dark', viewport: { width: 390, height: 800 } })
    await findRow(page, 'Held locks', MARKUP).getByRole('link').click()
    await findRow(page, 'Earlier holders', MARKUP, 'still held').waitFor()
    await page.getByRole('button', { name: 'Release' }).click()
    expect(await page.getByRole('dialog').getByRole('heading').innerText()).toBe(
      `Take 'test/${MARKUP}' from ${MARKUP}?`,
    )
    expect(await findDefects(page)).toEqual([])
    await confirm(page, 'Cancel')
    expect(lock.signal.aborted).toBe(false)
    const lost = once(lock.signal, 'abort')
    await page.getByRole('button', { name: 'Release' }).click()
    await confirm(page, 'Release')
    await lost
    await page.getByText('The lock has no holder.').waitFor()
  })

  test('does not release a holder that took over during the question', async () => {
    const first = await join('test-1').lock('handed')
    const page = await open('locks?name=test/handed')
    await page.getByRole('button', { name: 'Release' }).click()
    await first.release()
    await join('test-2').lock('handed')
    await page.locator('td', { hasText: 'test-2' }).first().waitFor()
    await page.getByRole('dialog').getByRole('button', { name: 'Release', exact: true }).click()
    await page.getByText('Nothing was released').waitFor()
    expect((await shop().inspector.lock('test/handed')).holders).toMatchObject([
      { owner: 'test-2' },
    ])
  })

  test('shows an earlier holder at a moment of its term, with actions off', async () => {
    await join('test-1').lock('passed', () => {})
    await join('test-2').lock('passed')
    const page = await open('locks?name=test/passed')
    await findRow(page, 'Earlier holders', 'test-1').getByRole('link').click()
    await findRow(page, 'Holder and waiters', 'test-1').waitFor()
    expect(await page.getByRole('button', { name: 'Release' }).isDisabled()).toBe(true)
    await page.getByRole('button', { name: /^conclave locks test\/passed --rev=\d+$/ }).waitFor()
    expect(await findDefects(page)).toEqual([])
    await page.getByRole('link', { name: 'Back to now' }).click()
    await findRow(page, 'Holder and waiters', 'test-2').waitFor()
  })

  test('a later page of a history shows nothing after the moment of the slider', async () => {
    const { kv } = shop().client
    const app = join('test-1')
    const revisions: number[] = []
    for (let i = 0; i < 13; i++)
      await app.lock('paged', async () => revisions.push((await kv.put('paged', `${i}`)).revision))
    const page = await open('keys?name=paged')
    await page.getByRole('link', { name: 'Next page' }).click()
    await page.getByRole('heading', { name: 'Version 3' }).waitFor()
    await page.goto(`${page.url()}&rev=${revisions[1]}`)
    await page.getByRole('heading', { name: 'Version 3' }).waitFor({ state: 'detached' })
    expect(await page.locator('h3').allTextContents()).toEqual(['Version 2', 'Version 1'])
    await page.goto(
      `${shop().dashboard.url}#/locks?name=test/paged&before=${revisions[9]}&rev=${revisions[1]}`,
    )
    await findRow(page, 'Earlier holders').first().waitFor()
    expect(await findRow(page, 'Earlier holders').count()).toBe(2)
  })

  test('counts a hold from its grant, and marks a start that is no longer known', async () => {
    const { client, inspector } = shop()
    const [first, second] = [join('test-1'), join('test-2')]
    const long = await first.lock('long')
    await client.kv.compact((await client.kv.put('marker', '')).revision)
    const writer = await first.rwLock('prices').write.acquire()
    await first.semaphore('seats', { limit: 1 }).acquire()
    const seats = second.semaphore('seats', { limit: 1 })
    const waits = [second.rwLock('prices').read.acquire(), seats.acquire()]
    for (const name of ['prices', 'seats'])
      await waitFor('a waiter', async () => (await inspector.lock(name)).waiting === 1)
    // The times of revisions are accurate to a second.
    const waitedMs = client.clock.wall() + (isEtcd ? 0 : 4_000)
    const page = await open('locks?name=test/long')
    await findRow(page, 'Holder and waiters', isEtcd ? 'unknown' : /at most \d+s ago/).waitFor()
    await waitFor('the waiters to age', () => client.clock.wall() > waitedMs)
    const { revision } = await client.kv.put('marker', '')
    await Promise.all([long.release(), writer.release(), seats.setLimit(2), ...waits])
    const length = isEtcd ? /until revision \d+/ : /at least \d+s/
    await findRow(page, 'Earlier holders', 'before ', length).waitFor()
    for (const name of ['prices', 'seats']) {
      await page.goto(`${shop().dashboard.url}#/locks?name=${name}`)
      await page.getByRole('heading', { name }).waitFor()
      const term = await findRow(page, 'Earlier holders', 'test-2')
        .locator('a')
        .getAttribute('href')
      expect(Number(/rev=(\d+)/.exec(term!)![1])).toBeGreaterThan(revision)
      if (isEtcd) continue
      const since = findRow(page, 'Holder and waiters', 'test-2', 'holding').locator('time')
      const shownMs = Date.parse(`${await since.getAttribute('title')} UTC`)
      expect(shownMs).toBeGreaterThan(waitedMs - 2_500)
    }
  })

  test('says where the history ends', async () => {
    const { revision } = await shop().client.kv.put('marker', '')
    await shop().client.kv.compact(revision)
    const page = await open(`locks?rev=${revision - 1}`)
    await page.getByRole('alert').filter({ hasText: 'compacted' }).first().waitFor()
    await page
      .getByText(
        isEtcd
          ? `History begins at revision ${revision.toLocaleString('en-US')}`
          : /History begins (now|\d+s ago)/,
      )
      .waitFor()
  })
})
