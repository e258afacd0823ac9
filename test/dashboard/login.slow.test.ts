/** In Chromium: a visitor logs in as a user of the cluster, and can do only what that user can. */

import { beforeAll, expect, jest, test } from '@jest/globals'
import type { Page } from 'playwright-core'
import type { Credentials } from '../../client/index.js'
import { createDashboard } from '../../dashboard/index.js'
import { cleanups } from '../support/cleanups.js'
import { confirm, findDefects, findRow } from '../support/dashboard/browser.js'
import { listen } from '../support/dashboard/listen.js'
import { connectTo } from '../support/processes/tool-commands.js'
import { addUsers, call } from './call.js'
import { holdLock } from './hold-lock.js'
import { logIn, press } from './looks.js'
import { describeShop, type ShopBed } from './use-shop.js'

jest.setTimeout(120_000)

const RELEASE = { name: 'Release', exact: true }
const LOCK = 'locks?name=orders/ledger'

async function release(page: Page): Promise<void> {
  for (const parent of [page, page.getByRole('dialog')])
    await parent.getByRole('button', RELEASE).click()
}

function declare({ shop, open }: ShopBed): void {
  beforeAll(() => addUsers(shop().client))
  const connectAs = (auth: Credentials | false) => connectTo(shop().cluster.endpoints[0]!, { auth })

  /** Holds a lock, and serves a dashboard. The test enables authentication. */
  async function start(prefix = 'conclave') {
    const root = connectAs({ username: 'root', password: 'root-pw' })
    cleanups.push(() => root.auth.disable())
    const url = await listen(
      createDashboard({ client: connectAs(false), login: connectAs, allowAnonymous: true, prefix }),
    )
    return { root, url, lock: await holdLock(root, prefix) }
  }

  test('an open page asks for a login once authentication is on, and after logging out', async () => {
    const { root, url, lock } = await start()
    const page = await open(LOCK, { url })
    await page.getByRole('button', RELEASE).waitFor()
    await root.auth.enable()
    await logIn(page, 'root', 'wrong')
    await page.getByText('The user name or the password is wrong.').waitFor()
    expect(await page.locator('body').innerHTML()).not.toContain('ledger')
    expect(await findDefects(page)).toEqual([])
    expect((await call(`${url}api/locks`)).status).toBe(401)

    await logIn(page, 'root')
    await page.getByRole('button', RELEASE).waitFor()
    await page.reload()
    await release(page)
    await page.getByText(/^Released '/).waitFor()
    expect(await lock.isHeld()).toBe(false)
    await page.getByRole('button', { name: 'Log out' }).click()
    await page.getByLabel('Password').waitFor()
    await page.reload()
    await page.getByLabel('Password').waitFor()
  })

  test('a reader cannot act, and must log in again after a change of its password', async () => {
    const { root, url, lock } = await start()
    await root.auth.enable()
    const page = await open(LOCK, { url })
    await logIn(page, 'reader')
    await page.getByText('read-only').waitFor()
    await findRow(page, 'Holder and waiters').waitFor()
    expect(await page.getByRole('button', RELEASE).count()).toBe(0)
    const body = { username: 'reader', password: 'reader-pw' }
    const token = String((await call(`${url}api/logIn`, { body })).data)
    expect((await call(`${url}api/releaseLock`, { token, body: lock.release })).status).toBe(403)
    expect(await lock.isHeld()).toBe(true)

    await root.auth.users.changePassword('reader', 'new')
    await logIn(page, 'reader', 'new')
    await page.getByRole('button', { name: 'Log out' }).waitFor()
  })

  test('a login ends after 8 hours without use, and the next one returns to the view', async () => {
    const { root } = await start()
    await root.auth.enable()
    const { clock } = root
    let skippedMs = 0
    const client = connectTo(shop().cluster.endpoints[0]!, {
      auth: false,
      clock: {
        now: () => clock.now() + skippedMs,
        wall: () => clock.wall(),
        after: (...args) => clock.after(...args),
        soon: (run) => clock.soon(run),
      },
    })
    const page = await open(LOCK, {
      url: await listen(createDashboard({ client, login: connectAs })),
    })
    await logIn(page, 'root')
    await page.getByRole('button', RELEASE).waitFor()
    skippedMs = 8 * 3_600_000 + 1
    await page.getByLabel('Password').waitFor()
    expect(await page.locator('body').innerHTML()).not.toContain('ledger')
    await logIn(page, 'root')
    await page.getByRole('button', RELEASE).waitFor()
  })

  test('a draft returns after its user has logged in again, and not for another user', async () => {
    const { root, url } = await start()
    await root.kv.put('tenant/secret', 'old')
    await root.auth.enable()
    const page = await open('keys?name=tenant/secret', { url })
    await logIn(page, 'tenant')
    const loseLoginWithDraft = async () => {
      await press(page, 'Edit')
      await page.locator('textarea').fill('hunter2')
      await page.getByRole('checkbox').check()
      const token = await page.evaluate<string>('localStorage["conclave:/:session"]')
      await call(`${url}api/logOut`, { token, body: {} })
      await page.getByLabel('Password').waitFor()
    }
    await loseLoginWithDraft()
    await logIn(page, 'tenant')
    await page.getByRole('checkbox', { checked: true }).waitFor()
    await confirm(page, 'Save')
    expect((await root.kv.get('tenant/secret'))?.text()).toBe('hunter2')

    await loseLoginWithDraft()
    await page.getByText('Your draft returns after you log in as tenant.').waitFor()
    await logIn(page, 'root')
    await page.getByRole('region', { name: 'Value' }).waitFor()
    expect(await page.getByRole('dialog').count()).toBe(0)
  })

  test('a user with one prefix sees and changes only that', async () => {
    const [own, other] = [await start('tenant'), await start()]
    await own.root.auth.enable()
    const page = await open(LOCK, { url: own.url })
    await logIn(page, 'tenant')
    await release(page)
    await page.getByText(/^Released '/).waitFor()
    expect(await own.lock.isHeld()).toBe(false)

    await page.close()
    const overview = await open('overview', { url: other.url })
    await logIn(overview, 'tenant')
    await overview.getByText('The check is incomplete').waitFor()
    const body = { username: 'tenant', password: 'tenant-pw' }
    const token = String((await call(`${other.url}api/logIn`, { body })).data)
    const api = `${other.url}api/`
    expect((await call(`${api}locks`, { token })).content).not.toContain('ledger')
    expect((await call(`${api}lock?name=orders/ledger`, { token })).status).toBe(403)
    const { status } = await call(`${api}releaseLock`, { token, body: other.lock.release })
    expect(status).toBe(403)
    expect(await other.lock.isHeld()).toBe(true)
  })
}

describeShop('logging in on conclave', { hasWorkers: false }, declare)
describeShop('logging in on etcd', { hasWorkers: false, isEtcd: true }, declare)
