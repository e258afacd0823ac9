/** Finds the pages of the manual. */

import { readdirSync } from 'node:fs'
import { join } from 'node:path/posix'

/** Returns the paths of the Markdown files in a folder and its subfolders. */
export const pagesIn = (folder: string): string[] =>
  readdirSync(folder, { recursive: true, encoding: 'utf8' })
    .filter((path) => path.endsWith('.md'))
    .map((path) => join(folder, path.replaceAll('\\', '/')))
