/** Creates the folder of a secured cluster for a test. */

import { mkdtempSync } from 'node:fs'
import { join } from 'node:path'
import { runInProcess } from './tools/own-command.js'

/** Returns a path in a new folder, which is removed at the end of the run. */
export function createFolderPath(): string {
  return join(mkdtempSync(join(process.env['TEST_RUN_DIR']!, 'init-')), 'cluster')
}

/** Runs `conclave init`, and returns the folder. @throws if the command fails. */
export async function initCluster(...flags: string[]): Promise<string> {
  const folder = createFolderPath()
  const { code, stderr } = await runInProcess(['init', `--dir=${folder}`, ...flags])
  if (code !== 0) throw new Error(stderr)
  return folder
}
