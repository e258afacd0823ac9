/** `/debug/vars`, profiles and the log level. */

import { execFile } from 'node:child_process'
import { readFile } from 'node:fs/promises'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { expect, test } from '@jest/globals'
import { createLog } from '../../server/host/log/log-pino.js'
import { createDirectory, enableAuth, start } from '../support/processes/monitored-cluster.js'

async function getStatus(url: string, init?: RequestInit): Promise<number> {
  const response = await fetch(url, init)
  await response.arrayBuffer()
  return response.status
}

test('a default member serves /debug/vars without its arguments, and no profiles', async () => {
  const { url, leader } = await start()
  const id = leader.memberId.toString(16)
  expect(await (await fetch(`${url}/debug/vars`)).json()).toMatchObject({
    cmdline: [process.argv0],
    'raft.status': { id, lead: id, raftState: 'StateLeader', progress: { [id]: {} } },
  })
  expect(await getStatus(`${url}/debug/pprof/heap`)).toBe(404)
  expect(await getStatus(`${url}/config/local/log`, { method: 'PUT', body: '{}' })).toBe(501)
})

test('only root changes the log level, and only to a known one', async () => {
  const path = join(await createDirectory(), 'log')
  const log = createLog('error', { outputs: [path] })
  const { url, channel } = await start({ log })
  const { root, guest } = await enableAuth(channel)
  const put = (body: string, authorization: string) =>
    getStatus(`${url}/config/local/log`, { method: 'PUT', body, headers: { authorization } })
  const debug = '\uFEFF{"Level":"DEBUG"}\r\n'
  expect(await put(debug, guest)).toBe(403)
  for (const body of ['', 'null', '{"Level":1}', '{"Level":"loud"}', debug + ' '.repeat(200_000)])
    expect(await put(body, root)).toBe(400)
  log.debug('hidden')
  expect(await put(debug, root)).toBe(204)
  log.debug('shown')
  expect((await readFile(path, 'utf8')).match(/hidden|shown/g)).toEqual(['shown'])
})

test('profiles are refused to web pages, and to all users but root', async () => {
  const { url, channel } = await start({ enablePprof: true, cors: ['*'] })
  const [heap, profile] = [`${url}/debug/pprof/heap`, `${url}/debug/pprof/profile?seconds=`]
  expect(await getStatus(heap, { headers: { origin: 'https://example.com' } })).toBe(403)
  for (const seconds of ['0', '301', 'ten']) expect(await getStatus(profile + seconds)).toBe(400)
  const { root, guest } = await enableAuth(channel)
  for (const path of [heap, `${profile}1`]) {
    expect(await getStatus(path)).toBe(401)
    expect(await getStatus(path, { headers: { authorization: guest } })).toBe(403)
  }
  const response = await fetch(`${profile}0.05`, { headers: { authorization: root } })
  expect(await response.json()).toHaveProperty('nodes.0.callFrame.functionName', '(root)')
}, 60_000)

test('one profile runs at a time, and ends when its client disconnects', async () => {
  const { url } = await start({ enablePprof: true })
  const profile = `${url}/debug/pprof/profile?seconds=`
  const controller = new AbortController()
  const both = [1, 2].map(() => getStatus(`${profile}300`, { signal: controller.signal }))
  expect(await Promise.race(both)).toBe(409)
  controller.abort()
  let status = 409
  while (status === 409) status = await getStatus(`${profile}0.01`)
  expect(status).toBe(200)
}, 60_000)

test('a heap snapshot is complete JSON', async () => {
  // In its own process, because the heap of the test runner is large.
  const program = `
    import { startCluster } from '${new URL('../../dist/server/index.js', import.meta.url)}'
    const cluster = await startCluster({ size: 1, storage: 'memory', enablePprof: true })
    const response = await fetch(cluster.endpoints[0] + '/debug/pprof/heap')
    console.log(String((await response.json()).snapshot.node_count))
    await cluster.stop()`
  const args = ['--input-type=module', '--eval', program]
  const { stdout } = await promisify(execFile)(process.execPath, args, { timeout: 50_000 })
  expect(Number(stdout)).toBeGreaterThan(1000)
}, 60_000)
