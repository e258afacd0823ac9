/** Runs a member on disk with Deno (`DENO_BIN`), and with Yarn 4's Plug'n'Play (`YARN4_BIN`). */

import { execFileSync } from 'node:child_process'
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from '@jest/globals'
import { Packed } from '../support/packed.js'
import { getRegistryEnvironment } from '../support/processes/environment.js'
import { describeWithTools } from '../support/skip.js'
import { findCommand } from '../support/tools/find-tool.js'
import { createDirectory, DISK_PROGRAM, run, runDiskProgram } from './run.js'

const deno = findCommand('deno', 'DENO_BIN')
const yarn = findCommand('yarn4', 'YARN4_BIN')

describeWithTools({ deno: deno.program }, 'with Deno', () => {
  test('a member keeps its data through defragmentations, a restart and a snapshot', async () => {
    const env = { ...process.env, DENO_NO_UPDATE_CHECK: '1' }
    const argv = [deno.program, 'run', '--allow-all', '--no-lock', DISK_PROGRAM]
    expect(await runDiskProgram(argv, { env })).toEqual({ status: 0, output: 'ok\n' })
  })

  test('a directory is locked until its holder releases it', () => {
    const program = `
      import { NodeDisk } from './dist/server/host/disk/node.js'
      const lock = () => new NodeDisk(console).lock(${JSON.stringify(createDirectory())})
      const release = await lock()
      console.log(await lock().catch((error) => error.code))
      await release()
      await (await lock())()`
    const options = { env: { ...process.env, DENO_NO_UPDATE_CHECK: '1' }, timeout: 60_000 }
    expect(`${execFileSync(deno.program, ['eval', '--no-lock', program], options)}`).toBe(
      'ELOCKED\n',
    )
  })

  test('Coordinator.fetch reaches a service', () => {
    const program = `
      import { createServer } from 'node:http'
      import { connect } from './dist/package/esm/index.js'
      import { Coordinator } from './dist/package/esm/recipes.js'
      import { startCluster } from './dist/package/esm/server.js'
      const { endpoints, transport } = await startCluster({ size: 1, storage: 'memory', sockets: false })
      const app = new Coordinator({ service: 'echo', client: connect({ endpoints, transport }) })
      await app.register({ server: createServer((request, reply) => request.pipe(reply)).listen(0, '127.0.0.1') })
      const response = await app.fetch(new Request('http://echo', { method: 'POST', body: 'ok' }))
      console.log(await response.text())
      process.exit()`
    const options = { env: { ...process.env, DENO_NO_UPDATE_CHECK: '1' }, timeout: 60_000 }
    expect(`${execFileSync(deno.program, ['eval', '--no-lock', program], options)}`).toBe('ok\n')
  })
})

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
