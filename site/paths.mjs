/** The folders that a build uses, and the place of each file of the repository on the site. */

import { statSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { fileURLToPath } from 'node:url'

/** The generator's own package. */
export const SITE = dirname(fileURLToPath(import.meta.url))
/** The repository. */
export const ROOT = join(SITE, '..')
/** Intermediate files. They are inside the package, because each compiled page imports Vue. */
export const WORK = join(SITE, 'dist')
/** The Markdown files and pictures that VitePress reads. */
export const PAGES = join(WORK, 'pages')

/** The home page, which lists the parts of the manual. */
export const HOME = 'docs/README.md'
/** The page that introduces the API reference. */
export const API_HOME = 'docs/reference/api.md'

/** Whether a file is copied as it is. Any other file becomes a page. */
export const isPicture = (path) => /\.(png|jpe?g|gif|svg|webp)$/.test(path)

/** Whether a path of the repository is a folder. */
export const isFolder = (path) => statSync(join(ROOT, path)).isDirectory()

/** Returns the path in `PAGES` for a file or folder of the repository. Both have slashes. */
export function toPagePath(path) {
  const file = isFolder(path) ? `${path}/README.md` : path
  const place = file.startsWith('docs/') ? file.slice('docs/'.length) : `repository/${file}`
  if (isPicture(path)) return place
  // VitePress skips hidden files.
  if (!place.endsWith('.md')) return `${place.replaceAll('.', '-')}.md`
  return place.replaceAll('/.', '/-').replace(/README\.md$/, 'index.md')
}
