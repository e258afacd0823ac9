/** The size of the dashboard's page. Needs `dist`: run `npm run build` first. */

import { expect, test } from '@jest/globals'
import { PAGE_FILES } from '#dashboard-page'

test('the page and all that it loads take less than 80 kB with gzip', () => {
  const loaded = [...PAGE_FILES].filter(([name]) => name !== 'assets/licenses.txt')
  expect(loaded.map(([name]) => name)).toContain('index.html')
  const bytes = loaded.reduce((sum, [, text]) => sum + Buffer.byteLength(text, 'base64'), 0)
  expect(bytes).toBeLessThan(80_000)
})
