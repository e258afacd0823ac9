/** Serves a built site. Browsers do not run its scripts from a `file:` address. */

import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { preview } from 'vite'

/** Serves `out` on loopback, at `port` or the next free one. Returns the home page's address. */
export async function serveSite({ out, base, port }) {
  if (!existsSync(join(out, 'index.html')))
    throw new Error(`There is no site in ${out}. Build it with \`npm run docs\`.`)
  const server = await preview({
    configFile: false,
    appType: 'mpa',
    base,
    build: { outDir: out },
    preview: { host: '127.0.0.1', port },
  })
  return server.resolvedUrls.local[0]
}
