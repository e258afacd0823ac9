/** A server process that is set up by a configuration file. */

import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdtemp, readdir, readFile, rm, writeFile } from 'node:fs/promises'
import { connect as connectHttp2 } from 'node:http2'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { expect, test } from '@jest/globals'
import { connect } from '../../client/index.js'
import { findFreePorts } from '../../server/host/network/free-port.js'
import { endWithParent } from '../support/processes/end-with-parent.js'
import { COMMAND } from '../support/processes/process-cluster.js'

test('the file sets the URLs, the limit of calls, the WAL directory and log rotation', async () => {
  const cwd = await mkdtemp(join(tmpdir(), 'config-file-'))
  const [url, peerUrl] = (await findFreePorts(2)).map((port) => `http://127.0.0.1:${port}`)
  await writeFile(join(cwd, 'server.log'), Buffer.alloc(2 ** 20))
  await writeFile(
    join(cwd, 'server.yml'),
    `
listen-client-urls: ${url}
advertise-client-urls: ${url}
listen-peer-urls: ${peerUrl}
initial-advertise-peer-urls: ${peerUrl}
max-concurrent-streams: 7
backend-batch-limit: 1
wal-dir: wal
max-wals: 5
log-outputs: [server.log]
enable-log-rotation: true
log-rotation-config-json: '{"maxsize": 1}'
`,
  )
  const server = spawn(process.execPath, [resolve(COMMAND), 'server', '--config-file=server.yml'], {
    cwd,
  })
  endWithParent(server)
  const exited = once(server, 'close')
  const client = connect({ endpoints: [url!], env: {}, timeoutMs: 45_000, pipeline: 'off' })
  try {
    await client.kv.get('ready')
    // Calls beyond the limit wait for their turn.
    await Promise.all(Array.from({ length: 50 }, () => client.kv.put('key', '')))
    expect((await client.kv.get('key'))?.version).toBe(50)
    const session = connectHttp2(url!)
    const [settings] = await once(session, 'remoteSettings')
    session.destroy()
    expect(settings.maxConcurrentStreams).toBe(7)
    expect(await readdir(join(cwd, 'wal', 'log'))).toContainEqual(expect.stringMatching(/\.log$/))
    expect(await readdir(cwd)).toContainEqual(expect.stringMatching(/^server-.*\.log$/))
    expect(await readFile(join(cwd, 'server.log'), 'utf8')).toMatch(/^\{.*max-wals has no effect/)
  } finally {
    await client.close()
    server.kill()
    await exited
    await rm(cwd, { recursive: true, force: true })
  }
}, 60_000)
