/**
 * Builds the dashboard's page with Vite, and writes its compressed files into one module. A program
 * that mounts the dashboard can then be bundled, and reads no file.
 */

import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { gzipSync } from 'node:zlib'
import { build } from 'vite'
import { writeModule } from './write-module.mjs'

/**
 * Writes `dist/dashboard/built-page.js`, which sources import as `#dashboard-page`. Returns the
 * paths of the modules that the page contains.
 */
export async function writeDashboardPage(root) {
  // With any other value, such as a test runner's, Vite makes a build for development.
  process.env.NODE_ENV = 'production'
  const { output } = await build({
    root: join(root, 'dashboard/page'),
    base: './',
    configFile: false,
    envDir: false,
    logLevel: 'warn',
    build: {
      write: false,
      // The content security policy allows no `data:` URLs.
      assetsInlineLimit: 0,
      modulePreload: false,
      license: { fileName: 'assets/licenses.txt' },
    },
  })
  const files = output.map(({ fileName, code, source }) => [
    fileName,
    gzipSync(code ?? source, { level: 9 }).toString('base64'),
  ])
  const code = `export const PAGE_FILES = new Map(${JSON.stringify(files)})\n`
  await writeModule(join(root, 'dist/dashboard/built-page.js'), code)
  return output.flatMap(({ moduleIds = [] }) => moduleIds)
}

// After a change to the page alone, `node scripts/dashboard-page.mjs` is enough for the tests.
if (process.argv[1] === fileURLToPath(import.meta.url)) await writeDashboardPage(process.cwd())
