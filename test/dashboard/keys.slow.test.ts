/** Tests the views of keys and leases in a browser. */

import { beforeAll, expect, test } from '@jest/globals'
import type { Page } from 'playwright-core'
import { type Client, connect, op } from '../../client/index.js'
import { toBatches } from '../../recipes/inspect/reader.js'
import { cleanups } from '../support/cleanups.js'
import { confirm, findDefects, findRow, MARKUP, waitForView } from '../support/dashboard/browser.js'
import { serveDashboard } from './serve.js'
import { describeShop, type ShopBed } from './use-shop.js'

const TREE = 'Folders and keys'

const toRoute = (name: string) => `keys?${new URLSearchParams({ name })}`
const findButton = (page: Page, name: string) => page.getByRole('button', { name, exact: true })
const findValue = (page: Page) => page.getByRole('region', { name: 'Value' }).locator('pre')
const follow = (page: Page, name: string) => page.getByRole('link', { name, exact: true }).click()
const number = (prefix: string, count: number) =>
  Array.from({ length: count }, (_, i) => prefix + String(i).padStart(3, '0'))

async function putAll(client: Client, keys: readonly string[]): Promise<void> {
  for (const batch of toBatches(keys, 100)) {
    const txn = client.txn().then(...batch.map((key) => op.put(key, '')))
    await txn.commit()
  }
}

async function edit(page: Page, change: (text: string) => string): Promise<void> {
  await findButton(page, 'Edit').click()
  const field = page.locator('textarea')
  await field.fill(change(await field.inputValue()))
}

function declareCommon({ shop, open }: ShopBed): void {
  test('lists folders with their counts, a page at a time', async () => {
    const keys = [...number('tree/big/', 300), 'tree/big0', ...number('tree/k', 60), 'tree/z/y/x']
    await putAll(shop().client, keys)
    const page = await open('keys')
    await findRow(page, TREE, 'tree/', '362').getByRole('link').click()
    await findRow(page, TREE, 'big/', '300').waitFor()
    expect(await findRow(page, TREE).count()).toBe(50)
    await follow(page, 'Next page')
    await findRow(page, TREE, 'k048').waitFor()
    expect(await findRow(page, TREE).count()).toBe(13)
    await follow(page, 'z/')
    await findRow(page, TREE, 'y/').waitFor()
    await follow(page, 'tree/')
    await findRow(page, TREE, 'big0').waitFor()
  })

  test('creates, edits and deletes a key, and keeps the draft after a conflict', async () => {
    const { kv, lease } = shop().client
    const page = await open('keys?folder=edit/')
    await findButton(page, 'Create key').click()
    await page.getByLabel('Key', { exact: true }).fill('edit/a')
    await page.locator('textarea').fill('one')
    await confirm(page, 'Create key')
    expect((await kv.get('edit/a'))?.text()).toBe('one')

    const { id } = await lease.grant(600)
    await kv.put('edit/a', 'two', { lease: id })
    await follow(page, 'a')
    await edit(page, (text) => `${text}!`)
    await confirm(page, 'Save')
    expect(await kv.get('edit/a').then((kv) => [kv?.text(), kv?.lease])).toEqual(['two!', id])

    await findValue(page).getByText('two!').waitFor()
    await edit(page, () => 'draft')
    await kv.put('edit/a', 'theirs')
    await findValue(page).getByText('theirs').waitFor()
    await findButton(page, 'Save').click()
    await page.getByText('Your draft is still here').waitFor()
    expect(await page.locator('textarea').inputValue()).toBe('draft')
    await confirm(page, 'Cancel')

    await findButton(page, 'Delete').click()
    await kv.put('edit/a', 'newer')
    await page.getByRole('dialog').getByRole('button', { name: 'Delete' }).click()
    await page.getByText('Nothing was deleted').waitFor()
    await confirm(page, 'Cancel')
    await findValue(page).getByText('newer').waitFor()
    await findButton(page, 'Delete').click()
    await confirm(page, 'Delete')
    expect(await kv.get('edit/a')).toBeNull()
  })

  test('shows the history as diffs, and an earlier version without actions', async () => {
    const { kv } = shop().client
    const revisions: number[] = []
    for (let i = 1; i <= 13; i++)
      revisions.push((await kv.put('flags', `{"id":12345678901234567890,"n":${i}}`)).revision)
    await kv.compact(revisions[1]!)
    const page = await open(toRoute('flags'))
    expect(await findValue(page).innerText()).toBe('{\n  "id": 12345678901234567890,\n  "n": 13\n}')
    await page.locator('ins').first().waitFor()
    const changes = await page.locator('ins, del').allTextContents()
    expect(changes.slice(0, 2)).toEqual(['-   "n": 12', '+   "n": 13'])
    await follow(page, 'Next page')
    await page.getByText('Earlier versions have been compacted.').waitFor()
    expect(await page.locator('h3').allTextContents()).toEqual(['Version 3', 'Version 2'])
    await follow(page, `revision ${revisions[2]}`)
    await findValue(page).getByText('"n": 3').waitFor()
    expect(await findButton(page, 'Edit').isDisabled()).toBe(true)
    expect(await findButton(page, 'Delete').isDisabled()).toBe(true)
  })

  test('pages through leases, counts down, and says that they have no past', async () => {
    const { kv, lease } = shop().client
    await Promise.all(number('', 26).map((i) => lease.grant(600, { id: BigInt(i) + 1n })))
    await lease.grant(59, { id: 0xabcn })
    const { revision } = await kv.put('leased', '', { lease: 0xabcn })
    await findRow(await open('keys'), TREE, 'leased')
      .getByRole('link', { name: 'abc' })
      .waitFor()
    const page = await open('leases')
    await follow(page, 'Next page')
    await findRow(page, 'Leases', 'leased').getByRole('link', { name: 'abc' }).click()
    await findRow(page, 'Keys of the lease', 'leased').waitFor()
    const before = await page.locator('.meter').innerText()
    await page.locator('.meter', { hasText: 'of 59s', hasNotText: before }).waitFor()
    await page.goto(`${page.url()}&rev=${revision}`)
    await page.getByText('Leases have no history.').waitFor()
    await lease.revoke(0xabcn)
    await page.getByText('Lease abc does not exist.').waitFor()
  })
}

describeShop('keys on etcd', { isEtcd: true, hasWorkers: false }, declareCommon)

describeShop('keys on conclave', { hasWorkers: false }, (bed) => {
  const { shop, open } = bed
  beforeAll(() => putAll(shop().client, ['needle', ...number('hay/needle', 60)]))
  declareCommon(bed)

  test('searches by prefix, and by substring in slices', async () => {
    const page = await open('keys')
    await page.getByLabel('Part of a key').fill('needle')
    await findButton(page, 'Find').click()
    await findRow(page, 'Keys that start with it', 'needle').waitFor()
    await page.getByText(/Searched the first \d+ keys, up to hay\/needle049/).waitFor()
    await findButton(page, 'Search further').click()
    await page.getByText(/Searched all \d+ keys/).waitFor()
    expect(await findRow(page, 'Other keys that contain it').count()).toBe(60)
  })

  test('shows the keys of an earlier moment', async () => {
    const { kv } = shop().client
    const { revision } = await kv.put('past/gone', 'then')
    await kv.delete('past/gone')
    const page = await open(`keys?folder=past/&rev=${revision}`)
    await follow(page, 'gone')
    await findValue(page).getByText('then').waitFor()
  })

  test('keeps binary keys, line endings and byte order marks, and never saves a cut value', async () => {
    const { kv } = shop().client
    const key = Buffer.from('bin/\xff/\0', 'latin1')
    await kv.put(key, Buffer.from([0, 0xfe]))
    const page = await open('keys?folder=bin/')
    await follow(page, '0xff2f')
    await follow(page, '0x00')
    await findValue(page).getByText('00 fe').waitFor()
    await edit(page, (text) => `${text} 80`)
    await confirm(page, 'Save')
    expect([...(await kv.get(key))!.value]).toEqual([0, 0xfe, 0x80])

    for (const [name, value, added, saved] of [
      ['crlf', '\ufeff\r\na\r\n', 'b\n', '\ufeff\r\na\r\nb\r\n'],
      ['mixed', 'a\r\nb\nc\r', '21', 'a\r\nb\nc\r!'],
    ] as const) {
      await kv.put(name, value)
      await page.goto(`${shop().dashboard.url}#/${toRoute(name)}`)
      await page.getByRole('heading', { name }).waitFor()
      await edit(page, (text) => text + added)
      await confirm(page, 'Save')
      expect(Buffer.from((await kv.get(name))!.value).toString()).toBe(saved)
    }

    await kv.put('large', 'x '.repeat(100_000))
    await page.goto(`${shop().dashboard.url}#/${toRoute('large')}`)
    await page.getByText('This is only the start of the value').waitFor()
    expect(await findButton(page, 'Edit').count()).toBe(0)
  })

  test.each([
    ['light', {}],
    ['dark', { colorScheme: 'dark' }],
    ['narrow', { viewport: { width: 390, height: 800 } }],
  ] as const)('has no defects, and shows markup as text: %s', async (_, options) => {
    const { kv, lease } = shop().client
    const [name, { id }] = [`${MARKUP}/${MARKUP}`, await lease.grant(600)]
    await kv.put(name, `old ${MARKUP}`)
    await kv.put(name, MARKUP, { lease: id })
    const page = await open('keys', options)
    expect(await findDefects(page)).toEqual([])
    await page.goto(`${shop().dashboard.url}#/leases?name=${id.toString(16)}`)
    await findRow(page, 'Keys of the lease', name).waitFor()
    expect(await findDefects(page)).toEqual([])
    await follow(page, name)
    expect(await findValue(page).innerText()).toBe(MARKUP)
    expect(await findDefects(page)).toEqual([])
    await findButton(page, 'Edit').click()
    expect(await findDefects(page)).toEqual([])
  })

  test('shows a user only the keys that it may read', async () => {
    const { client, cluster } = shop()
    const { users, roles } = client.auth
    await putAll(client, ['team/a/1', 'team/a/2', 'team/b/1'])
    for (const name of ['root', 'reader']) {
      await users.add(name, 'secret')
      await roles.add(name)
      await users.grantRole(name, name)
    }
    await roles.grant('reader', 'read', { prefix: 'team/a/' })
    await client.auth.enable()
    const auth = { username: 'reader', password: 'secret' }
    const reader = connect({ endpoints: cluster.endpoints, auth, env: {} })
    const { url, stop } = await serveDashboard({ client: reader })
    cleanups.push(() => stop().then(() => reader.close()))
    const page = await open('keys', { url })
    await waitForView(page)
    expect(await findRow(page, TREE).count()).toBe(1)
    await findRow(page, TREE, 'team/', 'partly readable').getByRole('link').click()
    await findRow(page, TREE, 'a/', '2').waitFor()
    expect(await findRow(page, TREE).count()).toBe(1)
  })
})
