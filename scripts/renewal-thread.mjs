/**
 * Bundles the code of the renewal thread into a string. The thread then needs no file, and neither
 * a program's bundler nor its coverage tool changes the code.
 */

import { join } from 'node:path'
import { build } from 'rolldown'
import { writeModule } from './write-module.mjs'

/** Writes `dist/client/built-thread.js`, which sources import as `#renewal-thread`. */
export async function writeRenewalThread(root) {
  const { output } = await build({
    input: 'client/host/renewal/thread-main.ts',
    cwd: root,
    platform: 'node',
    tsconfig: false,
    write: false,
    output: { format: 'cjs', comments: false },
  })
  const code = `export const THREAD_SOURCE = ${JSON.stringify(output[0].code)}\n`
  await writeModule(join(root, 'dist/client/built-thread.js'), code)
}
