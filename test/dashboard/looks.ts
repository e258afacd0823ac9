/** Presses buttons, and checks a view in each of its looks. */

import type { Locator, Page } from 'playwright-core'
import { findDefects } from '../support/dashboard/browser.js'

/** Presses the only button with this label. */
export function press(within: Page | Locator, name: string): Promise<void> {
  return within.getByRole('button', { name, exact: true }).click()
}

/** Fills in the login form. The default password is that of `addUsers`. */
export async function logIn(
  page: Page,
  username: string,
  password = `${username}-pw`,
): Promise<void> {
  await page.getByLabel('User name').fill(username)
  await page.getByLabel('Password').fill(password)
  await page.getByRole('button', { name: 'Log in' }).click()
}

/** Lists the defects in the light theme on a desktop, and in the dark one on a phone. */
export async function findDefectsInAllLooks(page: Page): Promise<string[]> {
  const size = page.viewportSize()!
  const defects = await findDefects(page)
  await page.setViewportSize({ width: 390, height: 800 })
  await page.emulateMedia({ colorScheme: 'dark' })
  await page.locator('html[data-theme=dark]').waitFor()
  defects.push(...(await findDefects(page)))
  await page.setViewportSize(size)
  await page.emulateMedia({ colorScheme: 'light' })
  await page.locator('html[data-theme=light]').waitFor()
  return defects
}
