/** `npm run picture`: takes the picture of the dashboard for the README and the docs. */

import { setTimeout as sleep } from 'node:timers/promises'
import { Queue } from '../../recipes/index.js'
import { findRow, launchBrowser, openTab, waitForView } from '../support/dashboard/browser.js'
import { Shop } from './shop.js'

const PATH = 'docs/operations/dashboard.png'
/** Long enough for ages other than `now`. */
const RUN_MS = 12_000

const [shop, browser] = await Promise.all([Shop.start({ members: 3 }), launchBrowser()])
try {
  const mails = new Queue(shop.client, 'conclave/queues/mails')
  for (const n of [1, 2, 3]) await mails.enqueue({ to: `nobody-${n}@example.com` })
  await sleep(RUN_MS)
  const { page } = await openTab(browser, shop.dashboard.url, {
    viewport: { width: 1200, height: 740 },
  })
  await findRow(page, 'Needs attention', '3 dead letters').waitFor()
  await waitForView(page)
  await page.screenshot({ path: PATH })
  console.log(`Wrote ${PATH}`)
} finally {
  await Promise.all([browser.close(), shop.stop()])
}
