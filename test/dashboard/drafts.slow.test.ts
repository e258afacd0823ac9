/** In Chromium: a dialog loses neither a draft nor the result of its action, and saves the bytes that it shows. */

import { expect, test } from '@jest/globals'
import type { Page } from 'playwright-core'
import { confirm, findDefects } from '../support/dashboard/browser.js'
import { press } from './looks.js'
import { describeShops } from './use-shop.js'

const DISCARD = 'Discard your changes?'

const readDraft = (page: Page) => page.locator('textarea').inputValue()

describeShops('dialogs', ({ shop, open }) => {
  const readHex = async (key: string | Buffer) =>
    Buffer.from((await shop().client.kv.get(key))!.value).toString('hex')

  test('going back or reloading asks about a draft, which the browser does not store', async () => {
    await shop().client.kv.put('back', 'old')
    const page = await open('locks')
    await page.goto(`${shop().dashboard.url}#/keys?name=back`)
    await press(page, 'Edit')
    await page.goBack()
    await page.getByRole('dialog').waitFor({ state: 'detached' })
    await page.goForward()
    await press(page, 'Edit')
    await page.locator('textarea').fill('hunter2')
    await page.goBack()
    await page.getByText(DISCARD).waitFor()

    const question = page.waitForEvent('dialog')
    await page.evaluate('void setTimeout(() => location.reload())')
    expect((await question).type()).toBe('beforeunload')
    await (await question).dismiss()
    const stored = 'JSON.stringify([localStorage, sessionStorage, history.state, location.href])'
    expect(await page.evaluate(stored)).not.toContain('hunter2')
    await confirm(page, 'Save')
    expect((await shop().client.kv.get('back'))?.text()).toBe('hunter2')

    await page.goto(`${shop().dashboard.url}#/cron?name=orders/invoices`)
    await press(page, 'Pause')
    await page.getByLabel('Note').fill('until noon')
    await page.goBack()
    await page.getByText(DISCARD).waitFor()
    await confirm(page, 'Discard')
    const asked: unknown[] = []
    page.on('dialog', (one) => asked.push(one.accept()))
    await page.reload()
    expect(asked).toEqual([])
  })

  test('the hexadecimal switch converts, or refuses if the bytes are no text', async () => {
    const page = await open('none')
    for (const digits of ['00ff', '0001', '610d0a620a', '31323334', 'efbbbf610d0a']) {
      await shop().client.kv.put(digits, Buffer.from(digits, 'hex'))
      await page.goto(`${shop().dashboard.url}#/keys?name=${digits}`)
      await page.getByRole('heading', { name: digits }).waitFor()
      await press(page, 'Edit')
      const box = page.getByRole('checkbox')
      const wasTicked = await box.isChecked()
      await box.click()
      expect([await readDraft(page), await box.isChecked()]).toEqual([
        digits.match(/../g)!.join(' '),
        true,
      ])
      if (wasTicked) await page.getByText('stays hexadecimal').waitFor()
      else await box.uncheck()
      await confirm(page, 'Save')
      expect(await readHex(digits)).toBe(digits)
    }

    await page.goto(`${shop().dashboard.url}#/keys`)
    await press(page, 'Create key')
    const [key, value] = [page.getByLabel('Key', { exact: true }), page.locator('textarea')]
    await key.fill('é')
    for (const box of await page.getByRole('checkbox').all()) await box.check()
    expect(await key.inputValue()).toBe('c3 a9')
    await key.fill('61 0a')
    await page.getByRole('checkbox').first().click()
    await page.getByText('The key stays hexadecimal').waitFor()
    expect(await findDefects(page)).toEqual([])
    await value.fill('68 C3A9')
    await page.getByRole('checkbox').last().uncheck()
    expect(await readDraft(page)).toBe('hé')
    await confirm(page, 'Create key')
    expect(await readHex('a\n')).toBe('68c3a9')
  })

  test('a dialog without fields stays until its action has failed', async () => {
    const page = await open('locks')
    await page.getByRole('link', { name: 'orders/ledger' }).first().click()
    const left = Promise.withResolvers<void>()
    await page.route('**/api/releaseLock', (route) => left.promise.then(() => route.abort()))
    await press(page, 'Release')
    const dialog = page.getByRole('dialog')
    await press(dialog, 'Release')
    await dialog.getByText('Working…').waitFor()
    expect(await dialog.getByRole('button', { name: 'Cancel' }).isDisabled()).toBe(true)
    await page.goBack()
    await page.getByRole('heading', { name: 'Held locks', includeHidden: true }).waitFor()
    // As the second Back on a phone does.
    await page.evaluate('document.querySelector("dialog").close()')
    await dialog.waitFor()
    left.resolve()
    await dialog.getByText('may or may not have been applied').waitFor()
    await confirm(page, 'Cancel')
  })

  test('Escape during a save in an outage keeps the failure and the draft', async () => {
    const { client, cluster } = shop()
    await client.kv.put('outage', 'old')
    const page = await open('keys?name=outage')
    await press(page, 'Edit')
    await page.locator('textarea').fill('draft')
    await cluster.members[0]!.end()
    await press(page, 'Save')
    await page.getByText('Working…').waitFor()
    for (let i = 0; i < 3; i++) await page.keyboard.press('Escape')
    const failure = page.getByRole('dialog').getByRole('alert')
    await failure.waitFor()
    await page.keyboard.press('Escape')
    await page.getByText(DISCARD).waitFor()
    expect([await failure.count(), await readDraft(page)]).toEqual([1, 'draft'])
  })
})
