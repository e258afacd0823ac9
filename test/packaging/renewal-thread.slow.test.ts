/** The renewal thread in bundles, beside preloads, inside a worker, and where it cannot run. */

import { execFile } from 'node:child_process'
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { afterAll, beforeAll, expect, test } from '@jest/globals'
import { build, stop } from 'esbuild'
import { ProcessCluster } from '../support/processes/process-cluster.js'

/** Each bundle starts a session with its own copy of the package. */
const BUNDLED = `
import { connect } from 'conclave'
import { Session } from 'conclave/recipes'
const client = connect({ timeoutMs: 60_000 })
globalThis.sessions.push(Session.create(client, { ttlSeconds: 5, blockedMsMax: 60_000, releaseOn: 'expiry' }))`

const PROGRAM = `
const threads = []
process.on('worker', (thread) => threads.push(thread))
globalThis.sessions = []
await Promise.all([import('./copy.cjs'), import('./copy.mjs')])
const started = await Promise.all(sessions)
if (process.env.ENDS_THREAD) await threads[0].terminate()
Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 6_000)
console.log(JSON.stringify({ threads: threads.length, alive: started.map(({ alive }) => alive) }))
for (const { client } of started) client.close()`

const PRELOAD = `require('node:fs').appendFileSync('preloads', 'x')`

let cluster: ProcessCluster
let cwd: string

beforeAll(async () => {
  cluster = await ProcessCluster.start(1)
  cwd = mkdtempSync(join(tmpdir(), 'conclave-thread-'))
  writeFileSync(join(cwd, 'main.mjs'), PROGRAM)
  writeFileSync(join(cwd, 'preload.cjs'), PRELOAD)
  for (const format of ['cjs', 'esm'] as const)
    await build({
      stdin: { contents: BUNDLED, resolveDir: process.cwd() },
      logLevel: 'error',
      outfile: join(cwd, format === 'cjs' ? 'copy.cjs' : 'copy.mjs'),
      ...{ format, platform: 'node', bundle: true, minify: true, keepNames: true },
    })
})
afterAll(async () => {
  await stop()
  await cluster.stop()
  rmSync(cwd, { recursive: true, force: true })
})

/** Resolves only when the program has ended by itself. */
async function run(args: string[], variables: Record<string, string> = {}) {
  const env = { ...process.env, CONCLAVE_ENDPOINTS: cluster.endpoints[0], ...variables }
  const options = { cwd, env, timeout: 100_000 }
  const { stdout, stderr } = await promisify(execFile)(process.execPath, args, options)
  return { ...JSON.parse(stdout), stderr }
}

test.concurrent('two minified copies share one thread, which runs no preload', async () => {
  const result = await run(['main.mjs'], { NODE_OPTIONS: '--require ./preload.cjs' })
  expect(result).toMatchObject({ threads: 1, alive: [true, true] })
  expect(readFileSync(join(cwd, 'preloads'), 'utf8')).toBe('x')
})

test.concurrent('a worker thread keeps its sessions too', async () => {
  const result = await run(['-e', `new (require('node:worker_threads').Worker)('./main.mjs')`])
  expect(result.alive).toEqual([true, true])
})

test.concurrent('without the permission to start a thread, sessions end with their TTL', async () => {
  const flags = process.allowedNodeEnvironmentFlags
  const model = flags.has('--permission') ? '--permission' : '--experimental-permission'
  const network = flags.has('--allow-net') ? ['--allow-net'] : []
  const result = await run([model, ...network, '--allow-fs-read=*', 'main.mjs'])
  expect(result).toMatchObject({ threads: 0, alive: [false, false] })
})

test.concurrent('after the thread has died, sessions end with their TTL', async () => {
  const { alive, stderr } = await run(['main.mjs'], { ENDS_THREAD: 'true' })
  expect(alive).toEqual([false, false])
  expect(stderr).toContain('blockedMsMax has no effect')
})
