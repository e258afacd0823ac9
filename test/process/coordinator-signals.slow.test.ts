/** A process with a coordinator ends on signals and after `close()`, and leaves no key behind. */

import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { pathToFileURL } from 'node:url'
import { afterAll, beforeAll, expect, jest, test } from '@jest/globals'
import { connect } from '../../client/index.js'
import { Coordinator } from '../../recipes/index.js'
import { type Cluster, startCluster } from '../../server/index.js'
import { endWithParent } from '../support/processes/end-with-parent.js'
import { waitFor } from '../support/processes/process-cluster.js'

jest.setTimeout(60_000)

let cluster: Cluster
beforeAll(async () => {
  cluster = await startCluster({ size: 1, storage: 'memory' })
})
afterAll(() => cluster.stop())

const START = `
  await app.register({ server: createServer().listen(0, '127.0.0.1'), health: () => true })
  app.lead('l', () => {})
  await app.schedule('j', '@yearly', () => {})
  app.queue('q').consume(() => {})`

/** Starts a program, and waits until it has printed something. */
async function start(body: string, endpoints = cluster.endpoints.join(), closeTimeoutMs = 25_000) {
  const source = `
    import { createServer } from 'node:http'
    import { Coordinator } from '${pathToFileURL('dist/recipes/index.js')}'
    const app = new Coordinator({ service: 'orders', closeTimeoutMs: ${closeTimeoutMs} }).closeOnSignals()
    ${body}`
  const env = { ...process.env, CONCLAVE_ENDPOINTS: endpoints }
  const child = spawn(process.execPath, ['--input-type=module', '-e', source], { env })
  endWithParent(child)
  const output = { stdout: '', stderr: '' }
  for (const name of ['stdout', 'stderr'] as const)
    child[name].on('data', (chunk) => {
      output[name] += chunk
    })
  const ended = once(child, 'close').then(([code]) => ({ code, ...output }))
  await Promise.race([once(child.stdout, 'data'), ended])
  return { child, ended }
}

async function listHeldKeys(): Promise<string[]> {
  await using client = connect({ endpoints: cluster.endpoints })
  const { kvs } = await client.kv.getAll({ all: true })
  return kvs.filter(({ lease }) => lease !== 0n).map(({ keyString }) => keyString)
}

test.each([
  [
    'when it is running',
    `${START}; const lock = await app.lock('x'); console.log('up')
    while (!app.closed) await new Promise((done) => setTimeout(done, 5))
    await lock.release()`,
  ],
  ['during its start', `console.log('up'); ${START}; setInterval(() => {}, 1000)`],
  [
    'before it goes on starting',
    `await app.register({ port: 80 }); console.log('up')
    while (!app.closed) await new Promise((done) => setTimeout(done, 5))
    app.lead('l', () => console.log('led')); app.queue('q').consume(() => {})
    await app.schedule('j', '@yearly', () => {})
    await app.register({ name: 'late', server: createServer().listen(0, '127.0.0.1') })
    await app.ready()`,
  ],
])('SIGTERM ends it cleanly %s', async (_, body) => {
  const { child, ended } = await start(body)
  child.kill('SIGTERM')
  expect(await ended).toEqual({ code: 0, stdout: 'up\n', stderr: '' })
  expect(await listHeldKeys()).toEqual([])
})

test.each([
  ['waits for a lock', `app.lock('held', () => {}, { waitMs: 60_000 })`],
  ['waits for once', `app.once('held', () => {})`],
  ['waits for a result', `app.queue('unserved').receive()`],
  ['holds a lock', `app.lock('own', ({ signal }) => setTimeout(60_000, 0, { signal }))`],
])('SIGTERM prints no stack while a top-level await %s', async (_, call) => {
  await using holder = new Coordinator({ service: 'orders', endpoints: cluster.endpoints })
  await using _lock = await holder.lock('held')
  const finish = await new Promise<(value: 0) => void>((started) => {
    void holder.once('held', () => new Promise((_, fail) => started(fail))).catch(() => {})
  })
  const { child, ended } = await start(
    `import { setTimeout } from 'node:timers/promises'
    await app.ready()
    const call = ${call}
    await app.client.kv.get('after the call')
    console.log('up')
    await call`,
    undefined,
    4_000,
  )
  child.kill('SIGTERM')
  const output = await ended.finally(() => finish(0))
  expect(output).toEqual({ code: 0, stdout: 'up\n', stderr: '' })
})

test('with a listener of its own, the program decides when to exit', async () => {
  const { child, ended } = await start(`${START}
    process.once('SIGINT', () => app.close().then(() => setImmediate(console.log, 'own')))
    console.log('up')`)
  child.kill('SIGINT')
  expect(await ended).toEqual({ code: 0, stdout: 'up\nown\n', stderr: '' })
})

test('a later signal ends it while a callback hangs', async () => {
  const { child, ended } = await start(`app.lock('y', () => new Promise(() => console.log('up')))`)
  const repeat = setInterval(() => child.kill('SIGINT'), 100)
  expect((await ended.finally(() => clearInterval(repeat))).code).toBe(130)
})

test('with a wrong address, it warns once, and exits by itself after close()', async () => {
  const { ended } = await start(`${START}; await app.close()`, 'http://127.0.0.1:1')
  expect(await ended).toMatchObject({
    code: 0,
    stderr: expect.stringContaining('127.0.0.1:1 does'),
  })
})

test('after SIGKILL, its registration goes while its locks wait for their TTL', async () => {
  const { child, ended } = await start(`${START}; await app.lock('z'); console.log('up')`)
  child.kill('SIGKILL')
  await ended
  const has = async (part: string) => (await listHeldKeys()).some((key) => key.includes(part))
  await waitFor('the registration to go', async () => !(await has('/services/')))
  expect(await has('/locks/orders/z/')).toBe(true)
})

test('its last warnings are printed before it exits', async () => {
  await using own = await startCluster({ size: 1, storage: 'memory' })
  const body = `
    const queue = new Coordinator({ service: 'mails', closeTimeoutMs: 2000 }).closeOnSignals().queue('q')
    await queue.enqueueMany([{ value: 1 }, { value: 2 }], { timeoutMs: 50000 })
    queue.consume(({ value }) => new Promise(() => value === 2 && console.log('up')), { concurrency: 2 })`
  const { child, ended } = await start(body, own.endpoints.join())
  child.kill('SIGTERM')
  const { code, stderr } = await ended
  expect([code, stderr]).toEqual([0, expect.stringContaining('The coordinator has closed, but')])
})

test('the warning about a listener that hangs is printed before it exits', async () => {
  const { child, ended } = await start(`
    const other = new Coordinator({ service: 'mails', closeTimeoutMs: 2000 }).closeOnSignals()
    other.lead('l', () => {}).on('elected', () => new Promise(() => console.log('up')))`)
  child.kill('SIGTERM')
  const { code, stderr } = await ended
  expect([code, stderr]).toEqual([0, expect.stringContaining('stopped waiting for a listener')])
})
