/** Builds the site: gathers the pages and the API reference as Markdown, then runs VitePress. */

import { appendFileSync, cpSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { build } from 'vitepress'
import { writeApiReference } from './api.mjs'
import { listEntryPoints } from './navigation.mjs'
import { writePages } from './pages.mjs'
import { API_HOME, PAGES, ROOT, SITE, toPagePath, WORK } from './paths.mjs'

/** Files at the top of the site. Mermaid comes bundled, which spares the build that work. */
const PUBLIC_FILES = {
  'logo.svg': join(ROOT, 'dashboard/page/logo.svg'),
  'mermaid.js': join(SITE, 'node_modules/@mermaid-js/tiny/dist/mermaid.tiny.js'),
}

/** Writes the site to `out`. Other files there are deleted only with `isOwnFolder`. */
export async function buildSite({ out, base, isOwnFolder }) {
  rmSync(WORK, { recursive: true, force: true })
  writePages()
  for (const [name, file] of Object.entries(PUBLIC_FILES)) cpSync(file, join(PAGES, 'public', name))

  console.log('Reading the doc comments')
  await writeApiReference(join(PAGES, 'api'))
  const list = listEntryPoints().map(({ text, link }) => `- [\`${text}\`](${link})\n`)
  appendFileSync(join(PAGES, toPagePath(API_HOME)), `\n## Entry points\n\n${list.join('')}`)

  // VitePress links Vue into the node_modules of the current folder, unless Vue is there.
  process.chdir(SITE)
  // VitePress empties its output folder, and `out` may contain files of the user.
  const outDir = join(WORK, 'html')
  await build(SITE, { base, outDir })
  if (isOwnFolder) rmSync(out, { recursive: true, force: true })
  cpSync(outDir, out, { recursive: true })
}
