/** Runs the program of `docs/guide/bun.md`, and what else that page promises, with Bun (`BUN_BIN`). */

import { beforeAll, expect, test } from '@jest/globals'
import { Coordinator } from '../../../recipes/index.js'
import { findFreePorts } from '../../../server/host/network/free-port.js'
import { enableUsers, USER } from '../../support/auth/enable-users.js'
import { cleanups } from '../../support/cleanups.js'
import { waitFor } from '../../support/processes/process-cluster.js'
import { connectTo, startMember } from '../../support/processes/tool-commands.js'
import { POSIX } from '../../support/skip.js'
import type { Certificates } from '../../support/tools/certificates.js'
import { findTool } from '../../support/tools/find-tool.js'
import { clientFiles, describeTls } from '../../support/tools/tls-setup.js'
import { createDirectory } from '../run.js'
import { isListening, Project, postOrder, SHOP, waitForOutput } from './project.js'

const bun = findTool('bun', 'BUN_BIN')

const RECIPES = `
  const app = new Coordinator({ service: 'echo' })
  const server = createServer((request, reply) => request.pipe(reply)).listen(0, '127.0.0.1')
  await app.register({ server })
  await new Promise((resolve) => app.lead('leader', resolve))
  await new Promise((resolve) => app.schedule('job', '* * * * * *', resolve))
  const from = await app.topic('large').publish('x'.repeat(900_000))
  const message = await app.topic('large').subscribe({ from }).next()
  console.log(
    message.value.value.length,
    await app.once('once', () => app.semaphore('permits', { limit: 1 }).using(() => 'once')),
    await (await app.fetch('http://echo', { method: 'POST', body: 'fetched' })).text(),
    await app.client.kv.put('forbidden', '').catch((error) => error.code),
  )
  await app.close()`

const BLOCKED = `
  await using app = new Coordinator({ service: 'shop', ttlSeconds: 3, blockedMsMax: 60_000 })
  console.log(await app.lock('a', () => Bun.sleepSync(4_000)).catch((error) => error.code))
  console.log(await app.lock('a', () => 'locked again'))`

const READ = `
  await using app = new Coordinator({ service: 'shop' })
  console.log(await app.client.kv.get('a').catch((error) => error.code))`

let project: Project

function startBun(file: string, variables: NodeJS.ProcessEnv) {
  return project.start([bun!, '--no-install', file], { DO_NOT_TRACK: '1', ...variables })
}

function runSource(source: string, variables: NodeJS.ProcessEnv) {
  const imports = `import { createServer } from 'node:http'; import { Coordinator } from 'conclave/recipes'`
  project.write({ 'program.ts': imports + source })
  return startBun('program.ts', variables).ended
}

/** Starts a member that asks for a client certificate and has users. */
async function startSecuredMember({ ca, server, client }: Certificates) {
  const trust = { trustedCaFile: ca.certFile, clientCertAuth: true }
  const { url } = await startMember({ ...clientFiles(server), ...trust })
  const tls = { caFile: ca.certFile, ...clientFiles(client) }
  await enableUsers({ endpoints: [url], tls }, 'conclave/')
  const variables = {
    CONCLAVE_ENDPOINTS: url,
    CONCLAVE_USER: `${USER.username}:${USER.password}`,
    CONCLAVE_CACERT: ca.certFile,
    CONCLAVE_CERT: client.certFile,
    CONCLAVE_KEY: client.keyFile,
  }
  return { variables, client: connectTo(url, { tls, auth: USER }) }
}

function declareTests(certificates: Certificates): void {
  beforeAll(() => {
    project = new Project(createDirectory(), 'docs/guide/bun.md')
    project.write({ 'shop.ts': SHOP })
  })

  test('with TLS and a user, SIGTERM finishes requests and items', async () => {
    const { variables, client } = await startSecuredMember(certificates)
    const observer = new Coordinator({ service: 'observer', client })
    cleanups.push(() => observer.close({ timeoutMs: 1_000 }))
    const port = (await findFreePorts(1))[0]!
    const [endItem, endRequest] = [project.hold('mail-1'), project.hold('charge-2')]
    const shop = startBun('main.ts', { ...variables, HOST: '127.0.0.1', PORT: `${port}` })
    const order = { method: 'POST', body: '{"order":"1"}', waitMs: 60_000 }
    expect(await (await observer.fetch('http://shop', order)).text()).toBe('paid')
    const response = postOrder(port, '2')
    for (const name of ['mail-1', 'charge-2']) await waitForOutput(shop, `started ${name}`)

    shop.child.kill('SIGTERM')
    await waitFor('the port to close', async () => !(await isListening(port)))
    endItem()
    await waitForOutput(shop, 'finished mail-1')
    endRequest()

    expect(await response).toBe('paid')
    expect(await shop.ended).toEqual({ status: 0, output: expect.not.stringMatching(/warn/i) })
    expect((await observer.queue('mails').receive()).value).toEqual({ order: '2' })
  })

  test('the recipes work, and the process ends after close()', async () => {
    const { variables } = await startSecuredMember(certificates)
    const output = '900000 once fetched permission-denied\n'
    expect(await runSource(RECIPES, variables)).toEqual({ status: 0, output })
  })

  test.each(['other', 'expired', 'untrusted'] as const)(
    "refuses a member's certificate: %s",
    async (name) => {
      const { url } = await startMember(clientFiles(certificates[name]))
      const variables = { CONCLAVE_ENDPOINTS: url, CONCLAVE_CACERT: certificates.ca.certFile }
      expect((await runSource(READ, variables)).output).toMatch(/^tls$/m)
    },
  )

  test('a blocked event loop loses its lock after the TTL, and the coordinator goes on', async () => {
    const { url } = await startMember()
    const { output } = await runSource(BLOCKED, { CONCLAVE_ENDPOINTS: url })
    expect(output).toMatch(/^lost$.*^locked again$/ms)
  })
}

describeTls('the page about Bun', declareTests, { bun, ...POSIX })
