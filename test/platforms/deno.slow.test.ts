/** Runs a member on disk with Deno (`DENO_BIN`). */

import { execFileSync } from 'node:child_process'
import { expect, test } from '@jest/globals'
import { describeWithTools } from '../support/skip.js'
import { findCommand } from '../support/tools/find-tool.js'
import { createDirectory, DISK_PROGRAM, runDiskProgram } from './run.js'

const deno = findCommand('deno', 'DENO_BIN')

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

  test("Coordinator.fetch reaches a service, and a shard's owner after 421s", () => {
    const program = `
      import { createServer } from 'node:http'
      import { connect } from './dist/package/esm/index.js'
      import { Coordinator } from './dist/package/esm/recipes.js'
      import { startCluster } from './dist/package/esm/server.js'
      const { endpoints, transport } = await startCluster({ size: 1, storage: 'memory', sockets: false })
      const app = new Coordinator({ service: 'echo', client: connect({ endpoints, transport }) })
      let count = 0
      const echo = (request, reply) => request.pipe(reply.writeHead(count++ % 4 ? 421 : 200))
      await app.register({ server: createServer(echo).listen(0, '127.0.0.1') })
      const response = await app.fetch(new Request('http://echo', { method: 'POST', body: 'ok' }))
      await app.shards('s').add(['a'])
      app.shards('s').run(() => {})
      const owned = await app.fetch('http://echo', { method: 'POST', body: 'too', shard: { of: 's', name: 'a' } })
      console.log(await response.text(), owned.statusText, await owned.text())
      process.exit()`
    const options = { env: { ...process.env, DENO_NO_UPDATE_CHECK: '1' }, timeout: 60_000 }
    expect(`${execFileSync(deno.program, ['eval', '--no-lock', program], options)}`).toBe(
      'ok OK too\n',
    )
  })
})
