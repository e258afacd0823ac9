/** `conclave up -- program` runs a program on a local cluster, and ends with it. */

import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdtemp, rm } from 'node:fs/promises'
import { type AddressInfo, createServer } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, jest, test } from '@jest/globals'
import { isPortFree } from '../../server/host/network/free-port.js'
import { cleanups } from '../support/cleanups.js'
import { findConsecutivePorts } from '../support/processes/consecutive-ports.js'
import { endWithParent } from '../support/processes/end-with-parent.js'
import { COMMAND } from '../support/processes/process-cluster.js'

jest.setTimeout(60_000)

async function up(words: readonly string[], givenPort?: number) {
  const directory = await mkdtemp(join(tmpdir(), 'conclave-up-'))
  cleanups.push(() => rm(directory, { recursive: true, force: true }))
  const port = givenPort ?? (await findConsecutivePorts(2))
  const flags = ['--size=1', `--port=${port}`, `--data-dir=${directory}`]
  const child = spawn(process.execPath, [COMMAND, 'up', ...flags, ...words])
  endWithParent(child)
  cleanups.push(() => child.kill('SIGKILL'))
  const output = { stdout: '', stderr: '' }
  for (const name of ['stdout', 'stderr'] as const)
    child[name].on('data', (chunk) => {
      output[name] += chunk
    })
  const ended = once(child, 'close').then(([code]) => ({ code, ...output }))
  return { child, port, ended }
}

const node = (script: string) => ['--', process.execPath, '-e', script, '--', '--size=9']

test('the program gets its arguments, input and output, and decides the exit code', async () => {
  const script = `console.log(process.env.CONCLAVE_ENDPOINTS, process.argv[1])
    process.stdin.pipe(process.stdout)
    process.exitCode = 7`
  const { child, port, ended } = await up(node(script))
  child.stdin.end('typed')
  expect(await ended).toEqual({
    code: 7,
    stdout: `127.0.0.1:${port} --size=9\ntyped`,
    stderr: expect.stringMatching(/^conclave: dashboard at .*\nconclave: ready.*\n$/),
  })
  expect(await isPortFree(port)).toBe(true)
})

test('after a signal, the program can still write to the cluster', async () => {
  const script = `process.on('SIGINT', () => {
      require('node:child_process').execFileSync(process.execPath,
        [${JSON.stringify(COMMAND)}, 'put', 'k', 'v'], { stdio: 'inherit' })
      process.kill(process.pid, 'SIGTERM')
    })
    process.stdin.resume()
    console.log('started')`
  const { child, ended } = await up(node(script))
  await once(child.stdout, 'data')
  child.kill('SIGINT')
  expect(await ended).toMatchObject({ code: 143, stdout: 'started\nOK\n' })
})

test('a program that does not exist is named, and the cluster stops', async () => {
  const { port, ended } = await up(['--', 'no-such-program'])
  const stderr = expect.stringContaining('cannot run "no-such-program": no such program')
  expect(await ended).toMatchObject({ code: 127, stderr })
  expect(await isPortFree(port)).toBe(true)
})

test('the program does not run if a port is in use, or without --', async () => {
  const server = createServer().listen(0, '127.0.0.1')
  cleanups.push(() => server.close())
  await once(server, 'listening')
  const { port } = server.address() as AddressInfo
  const taken = await up(node('console.log(1)'), port)
  const stderr = expect.stringContaining(`${port} is already in use`)
  expect(await taken.ended).toEqual({ code: 1, stdout: '', stderr })
  expect((await (await up(['node'], port)).ended).stderr).toContain('only after --')
})
