/** Drives Chromium, and collects what a page does wrong. */

import { readFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import {
  type Browser,
  type BrowserContextOptions,
  chromium,
  type Locator,
  type Page,
} from 'playwright-core'
import { findTool } from '../tools/find-tool.js'

/** The browser that `CHROMIUM_BIN` names, or else one on the PATH. The shell takes a third less time. */
export const CHROMIUM =
  findTool('chromium-headless-shell', 'CHROMIUM_BIN') ?? findTool('chromium', 'CHROMIUM_BIN')

/** Text that would show as a picture, or run, if a page took it for markup. */
export const MARKUP = `<img src=x onerror="alert(1)">'&amp;<b>`

const WAIT_MS = 40_000

/** A page, and its uncaught errors, policy violations and requests to other origins so far. */
export interface Tab {
  readonly page: Page
  readonly problems: string[]
}

/** Starts Chromium, with further flags. */
export function launchBrowser(...flags: string[]): Promise<Browser> {
  const args = ['--disable-gpu', '--disable-quic', '--disable-background-networking', ...flags]
  // Tests emit SIGINT to end a command that runs in their process.
  return chromium.launch({ executablePath: CHROMIUM!, args, handleSIGINT: false })
}

/** Opens an address in a new profile. Closing the page removes the profile. */
export async function openTab(
  browser: Browser,
  url: string,
  options: BrowserContextOptions = {},
): Promise<Tab> {
  const page = await browser.newPage({
    viewport: { width: 1280, height: 800 },
    locale: 'en-GB',
    timezoneId: 'UTC',
    ...options,
  })
  page.setDefaultTimeout(WAIT_MS)
  const problems: string[] = []
  page.on('pageerror', (error) => problems.push(String(error)))
  page.on('console', (message) => {
    if (/Content Security Policy|Trusted/.test(message.text())) problems.push(message.text())
  })
  page.on('request', (request) => {
    if (new URL(request.url()).origin !== new URL(url).origin)
      problems.push(`requested ${request.url()}`)
  })
  await page.goto(url)
  return { page, problems }
}

/** Returns the rows of the card `title` that have all of the texts. */
export function findRow(page: Page, title: string, ...texts: (string | RegExp)[]): Locator {
  const rows = page.getByRole('region', { name: title, exact: true }).locator('tbody tr')
  return texts.reduce((found, hasText) => found.filter({ hasText }), rows)
}

/** Presses the button `label` of the open dialog, and waits until the dialog has closed. */
export async function confirm(page: Page, label: string): Promise<void> {
  await page.getByRole('dialog').getByRole('button', { name: label, exact: true }).click()
  await page.getByRole('dialog').waitFor({ state: 'detached' })
}

/** Waits until a view shows its data. */
export async function waitForView(page: Page): Promise<void> {
  await page.locator('body:has(h1):not(:has([aria-busy=true]))').waitFor()
}

/** Lists axe's serious violations, markup that came from data, and content wider than the window. */
export async function findDefects(page: Page): Promise<string[]> {
  await waitForView(page)
  if (await page.evaluate('typeof axe === "undefined"'))
    await page.evaluate(
      readFileSync(createRequire(import.meta.url).resolve('axe-core/axe.min.js'), 'utf8'),
    )
  return page.evaluate(`axe.run({ preload: false, resultTypes: ['violations'] }).then(({ violations }) => [
    ...violations
      .filter(({ impact }) => impact === 'serious' || impact === 'critical')
      .flatMap(({ id, nodes }) => nodes.map(({ html }) => id + ': ' + html)),
    ...[...document.querySelectorAll('img[src=x], b')].map(({ outerHTML }) => 'markup: ' + outerHTML),
    ...(document.documentElement.scrollWidth > innerWidth ? ['wider than the window'] : []),
  ])`)
}
