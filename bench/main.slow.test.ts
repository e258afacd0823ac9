/** An interrupted benchmark leaves no data on the disk. */

import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, readdirSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { basename, join } from 'node:path'
import { expect, test } from '@jest/globals'
import { endWithParent } from '../test/support/processes/end-with-parent.js'
import { waitFor } from '../test/support/processes/process-cluster.js'

const COMMAND = ['dist/bench/main.js', 'handover', '--only', 'expiry']

test.each(['SIGINT', 'SIGKILL'] as const)(
  'the data of the servers is removed after %s',
  async (signal) => {
    const directory = mkdtempSync(join(tmpdir(), "it's $a b-"))
    const env = { ...process.env, TMPDIR: directory }
    const bench = spawn(process.execPath, COMMAND, { env, stdio: 'ignore' })
    endWithParent(bench)
    try {
      await waitFor('a member to store data', () => hasMemberData(directory))
      bench.kill(signal)
      expect(await once(bench, 'exit')).toEqual([null, signal])
      await waitFor('the data to be removed', () => readdirSync(directory).length === 0)
    } finally {
      bench.kill('SIGKILL')
      rmSync(directory, { recursive: true, force: true })
    }
  },
  120_000,
)

/** Does not read the directory `member`, whose contents change while a member starts. */
function hasMemberData(directory: string): boolean {
  if (basename(directory) === 'member') return true
  return readdirSync(directory, { withFileTypes: true }).some(
    (entry) => entry.isDirectory() && hasMemberData(join(directory, entry.name)),
  )
}
