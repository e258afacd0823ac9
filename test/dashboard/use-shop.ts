/** Sets up the browser tests of a file: one browser, and one shop for each group of tests. */

import { afterAll, beforeAll, expect } from '@jest/globals'
import type { Browser, BrowserContextOptions, Page } from 'playwright-core'
import { cleanups } from '../support/cleanups.js'
import { CHROMIUM, launchBrowser, openTab } from '../support/dashboard/browser.js'
import { sampleCases } from '../support/depth.js'
import { etcdServer } from '../support/processes/process-cluster.js'
import { describeWithTools } from '../support/skip.js'
import { findCurrentEtcd } from '../support/tools/current-etcd.js'
import { Shop, type ShopOptions } from './shop.js'

/** What the tests of a group use. Only `isEtcd` may be read outside of a test. */
export interface ShopBed {
  readonly isEtcd: boolean
  shop(): Shop
  /** Opens `#/<route>`. After the test, the page is closed, and must have had no problem. */
  open(route: string, options?: BrowserContextOptions & { url?: string }): Promise<Page>
}

/** Declares a group of tests on a shop of its own. With `isEtcd`, it runs on etcd 3.7. */
export function describeShop(
  title: string,
  { isEtcd = false, ...options }: Omit<ShopOptions, 'server'> & { isEtcd?: boolean },
  declare: (bed: ShopBed) => void,
): void {
  const etcd = findCurrentEtcd()
  describeWithTools({ chromium: CHROMIUM, ...(isEtcd && { ETCD37_DIR: etcd }) }, title, () => {
    let shop: Shop | undefined
    let browser: Browser | undefined
    beforeAll(async () => {
      browser = await launchBrowser()
      shop = await Shop.start({ ...options, ...(isEtcd && { server: etcdServer(etcd!) }) })
    })
    afterAll(() => Promise.all([browser?.close(), shop?.stop()]))
    const open: ShopBed['open'] = async (route, { url = shop!.dashboard.url, ...rest } = {}) => {
      const { page, problems } = await openTab(browser!, `${url}#/${route}`, rest)
      cleanups.push(async () => {
        await page.close()
        expect(problems).toEqual([])
      })
      return page
    }
    declare({ isEtcd, shop: () => shop!, open })
  })
}

/** Declares a group of tests on our server, and on etcd. A short run takes one of the two. */
export function describeShops(title: string, declare: (bed: ShopBed) => void): void {
  for (const server of sampleCases(['conclave', 'etcd'], 1))
    describeShop(`${title} on ${server}`, { isEtcd: server === 'etcd' }, declare)
}
