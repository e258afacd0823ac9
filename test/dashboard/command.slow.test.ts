/** `conclave ui`, and the dashboard of `conclave up`. */

import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { describe, expect, jest, test } from '@jest/globals'
import { startLocalDashboard } from '../../cli/members/up/local-dashboard.js'
import { cleanups } from '../support/cleanups.js'
import { listen } from '../support/dashboard/listen.js'
import { findConsecutivePorts } from '../support/processes/consecutive-ports.js'
import { endWithParent } from '../support/processes/end-with-parent.js'
import { COMMAND, waitFor } from '../support/processes/process-cluster.js'
import { connectTo, run, start, startMember } from '../support/processes/tool-commands.js'
import { clientFiles, describeTls } from '../support/tools/tls-setup.js'
import { addUsers, call } from './call.js'

jest.setTimeout(90_000)

async function findUrl(read: () => string): Promise<string> {
  const find = () => /http:\/\/[\w.]+:\d+\/(?=\n)/.exec(read())?.[0]
  await waitFor('the address', () => find() !== undefined)
  return find()!
}

async function startUi(endpoint: string, ...flags: string[]) {
  const ui = start(endpoint, ['ui --listen=127.0.0.1:0', ...flags].join(' '))
  return { ...ui, url: await findUrl(() => ui.output.stdout) }
}

function startProcess(...args: string[]) {
  const child = spawn(process.execPath, [COMMAND, ...args])
  endWithParent(child)
  const output = { stdout: '', stderr: '' }
  for (const name of ['stdout', 'stderr'] as const)
    child[name].on('data', (chunk) => {
      output[name] += chunk
    })
  const ended = once(child, 'close').then(([code]) => ({ code, ...output }))
  const end = () => {
    child.kill()
    return ended
  }
  cleanups.push(end)
  return { output, ended, end }
}

describe('conclave ui', () => {
  test('applies its flags', async () => {
    const flags =
      '--read-only --prefix=shop/ --allow-host=a.example,b.example --allow-host=c.example'
    const { url } = await startUi((await startMember()).url, flags)
    expect((await call(`${url}api/status`)).data).toMatchObject({
      isReadOnly: true,
      prefix: 'shop',
    })
    for (const name of 'abcd')
      expect((await call(url, { headers: { host: `${name}.example` } })).status).toBe(
        name === 'd' ? 403 : 200,
      )
  })

  test('starts while the cluster is down, and ends on a signal', async () => {
    const member = await startMember()
    await member.server.stop()
    const ui = startProcess('ui', '--listen=127.0.0.1:0', `--endpoints=${member.url}`)
    const url = await findUrl(() => ui.output.stdout)
    expect((await call(url)).content).toContain('<html')
    expect((await call(`${url}api/status`)).status).toBe(503)
    expect(await ui.end()).toMatchObject({ code: 0, stdout: `dashboard: ${url}\n` })
  })

  test('does not lend --user to visitors', async () => {
    const member = await startMember({ bcryptCost: 4 })
    await addUsers(member.client)
    await member.client.auth.enable()
    const { url, output } = await startUi(member.url, '--user=root:root-pw')
    expect(output.stderr).toContain('no effect')
    expect((await call(`${url}api/locks`)).status).toBe(401)
    const body = { username: 'reader', password: 'reader-pw' }
    const token = String((await call(`${url}api/logIn`, { body })).data)
    expect((await call(`${url}api/status`, { token })).data).toMatchObject({ username: 'reader' })
  })

  test('refuses to listen beyond loopback on a cluster without authentication', async () => {
    const { url } = await startMember()
    // The port is taken, so the command could not listen even without the check.
    const { port } = new URL(url)
    const stderr = (text: string) => ({ code: 1, stderr: expect.stringContaining(text) })
    expect(await run(url, `ui --listen=:${port}`)).toMatchObject(stderr('--allow-anonymous'))
    expect(await run(url, `ui --listen=127.0.0.1:${port}`)).toMatchObject(
      stderr(`cannot listen on 127.0.0.1:${port}: it is already in use`),
    )
  })

  test.each([
    ['--listen=2390', 'must be host:port'],
    ['--listen=127.0.0.1:70000', 'must be host:port'],
    ['--listen=127.0.0.1:0 --allow-host=https://a.example', '--allow-host must have names'],
    ['--listen=127.0.0.1:0 --prefix=', '--prefix'],
    ['word', 'takes no arguments'],
  ])('refuses %s', async (flags, message) => {
    const { code, stderr } = await run((await startMember()).url, `ui ${flags}`)
    expect(stderr).toContain(message)
    expect(code).not.toBe(0)
  })
})

describeTls('conclave ui with TLS', (certificates) => {
  test("gives visitors none of the rights of its certificate's user", async () => {
    const { ca, server } = certificates
    const root = certificates.issue('root')
    const tls = { ...clientFiles(server), trustedCaFile: ca.certFile, clientCertAuth: true }
    const member = await startMember({ ...tls, bcryptCost: 4 })
    const client = connectTo(member.url, { tls: { ...clientFiles(root), caFile: ca.certFile } })
    await addUsers(client)
    await client.auth.enable()
    const flags = `--cacert=${ca.certFile} --cert=${root.certFile} --key=${root.keyFile}`
    const { url } = await startUi(member.url, flags)
    expect((await call(`${url}api/locks`)).status).toBe(401)
    const body = { username: 'tenant', password: 'tenant-pw' }
    const token = String((await call(`${url}api/logIn`, { body })).data)
    expect((await call(`${url}api/lock?name=a/b`, { token })).status).toBe(403)
  })
})

describe('conclave up', () => {
  async function up(...words: string[]) {
    const directory = await mkdtemp(join(tmpdir(), 'conclave-up-'))
    cleanups.push(() => rm(directory, { recursive: true, force: true }))
    const port = await findConsecutivePorts(2)
    return startProcess('up', '--size=1', `--port=${port}`, `--data-dir=${directory}`, ...words)
  }

  test('prints the address of its dashboard on stderr', async () => {
    const { output, end } = await up()
    const url = await findUrl(() => output.stderr)
    expect((await call(`${url}api/status`)).status).toBe(200)
    expect(await end()).toMatchObject({ code: 0, stdout: expect.not.stringContaining(url) })
  })

  test('serves none with --no-ui', async () => {
    const { ended } = await up('--no-ui', '--', process.execPath, '-e', '')
    const stderr = expect.stringMatching(/^conclave: ready.*\n$/)
    expect(await ended).toEqual({ code: 0, stdout: '', stderr })
  })

  test("takes a free port if the dashboard's is in use", async () => {
    const taken = await listen((_, response) => response.end())
    const { url: endpoint } = await startMember()
    const { url, stop } = await startLocalDashboard([endpoint], Number(new URL(taken).port))
    cleanups.push(stop)
    expect((await call(`${url}api/status`)).data).toMatchObject({ endpoints: [endpoint] })
  })
})
