/** `.ci/run`, with stand-ins for the programs that install and test. */

import { mkdtempSync, readFileSync, writeFileSync } from 'node:fs'
import { delimiter, join } from 'node:path'
import { expect, test } from '@jest/globals'
import { ROOT, runProgram } from '../packed.js'
import { describeWithTools, LINUX } from '../skip.js'

/** Never installs Bun, and installs Deno at the second try. Each project has one passing test. */
const NPM = `#!/bin/bash
case "$1 $PWD" in
  'ci '*/bun) echo bun >>"$CALLS"; exit 1 ;;
  'ci '*/deno) echo deno >>"$CALLS"; [ "$(grep -c deno "$CALLS")" = 2 ]; exit ;;
  'ci '*) exit ;;
esac
echo "tests with Bun: \${BUN_BIN:+yes}, Deno: \${DENO_BIN:+yes}" >>"$CALLS"
counts='"numPassedTests":1,"numFailedTests":0,"numRuntimeErrorTestSuites":0,"numPendingTests":0'
last=\${*: -1}
echo "{$counts,\\"testResults\\":[]}" >"\${last#--outputFile=}"`

describeWithTools(LINUX, 'an installation that fails', () => {
  test('is tried twice, lets the tests run, and is named at the end', async () => {
    const folder = mkdtempSync(join(process.env['TEST_RUN_DIR']!, 'ci-'))
    const programs = { npm: NPM, go: '', 'apt-get': '', micromamba: '' }
    for (const [name, text] of Object.entries(programs))
      writeFileSync(join(folder, name), text || '#!/bin/sh', { mode: 0o755 })
    const CALLS = join(folder, 'calls')
    const env = { CALLS, PATH: folder + delimiter + process.env['PATH'], ETCD37_DIR: folder }
    const { stdout, code } = await runProgram('.ci/run', [], { cwd: ROOT, env })
    expect([code, stdout.trimEnd().split('\n').slice(-2)]).toEqual([
      1,
      ['FAIL could not install Bun', '3 passed, 1 failed'],
    ])
    expect(readFileSync(CALLS, 'utf8').trimEnd().split('\n').sort()).toEqual([
      ...['bun', 'bun', 'deno', 'deno'],
      ...Array(3).fill('tests with Bun: , Deno: yes'),
    ])
  })
})
