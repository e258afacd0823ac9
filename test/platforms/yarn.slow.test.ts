/** Runs a member on disk with Yarn 4's Plug'n'Play (`YARN4_BIN`). */

import { execFileSync } from 'node:child_process'
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from '@jest/globals'
import { Packed } from '../support/packed.js'
import { getRegistryEnvironment } from '../support/processes/environment.js'
import { describeWithTools } from '../support/skip.js'
import { findCommand } from '../support/tools/find-tool.js'
import { createDirectory, DISK_PROGRAM, run, runDiskProgram } from './run.js'

const yarn = findCommand('yarn4', 'YARN4_BIN')

describeWithTools({ YARN4_BIN: yarn.program }, "with Yarn Plug'n'Play", () => {
  test('a member keeps its data through defragmentations, a restart and a snapshot', async () => {
    const cwd = createDirectory()
    const env = {
      ...getRegistryEnvironment(),
      YARN_NPM_REGISTRY_SERVER: String(execFileSync('npm', ['config', 'get', 'registry'])).trim(),
      YARN_ENABLE_TELEMETRY: '0',
      YARN_GLOBAL_FOLDER: createDirectory(),
      YARN_NODE_LINKER: 'pnp',
    }
    const program = readFileSync(DISK_PROGRAM, 'utf8')
      .replace('../../client/index.js', 'conclave')
      .replace('../../server/index.js', 'conclave/server')
    const files = { 'package.json': '{}', 'yarn.lock': '', 'main.mjs': program }
    for (const [name, text] of Object.entries(files)) writeFileSync(join(cwd, name), text)
    const packed = await Packed.make()
    const added = await run([yarn.program, 'add', `conclave@file:${packed.tarball}`], { cwd, env })
    await packed.remove()
    if (added.status !== 0) throw new Error(added.output)
    const argv = [yarn.program, 'node', '--no-warnings', 'main.mjs']
    expect(await runDiskProgram(argv, { cwd, env })).toEqual({ status: 0, output: 'ok\n' })
  }, 300_000)
})
