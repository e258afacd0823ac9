/** The server folders whose branch coverage is measured. */

import { readdirSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath, pathToFileURL } from 'node:url'

/** Folders below `dist/`. */
export const MEASURED_FOLDERS = [
  'server/raft',
  'server/storage',
  'server/mvcc',
  'server/state',
  'server/cluster',
] as const

/** URL of `dist/` with a trailing slash. */
export const DIST_URL = new URL('../../../', import.meta.url)

/** Returns the measured folder that contains a compiled script; undefined if there is none. */
export function findFolder(url: string): (typeof MEASURED_FOLDERS)[number] | undefined {
  if (!url.startsWith(DIST_URL.href) || !/(?<!\.test|\.test\.fixture)\.js$/.test(url))
    return undefined
  const path = url.slice(DIST_URL.href.length)
  return MEASURED_FOLDERS.find((folder) => path.startsWith(`${folder}/`))
}

/** Whether a script is measured. */
export function isMeasured(url: string): boolean {
  return findFolder(url) !== undefined
}

/** URLs of all measured scripts, sorted. */
export function measuredScripts(): string[] {
  return MEASURED_FOLDERS.flatMap((folder) => {
    const directory = fileURLToPath(new URL(`${folder}/`, DIST_URL))
    return readdirSync(directory, { recursive: true })
      .map((name) => pathToFileURL(join(directory, String(name))).href)
      .filter(isMeasured)
      .sort()
  })
}
