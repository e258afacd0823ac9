/** Builds and runs the project of `docs/guide/nextjs.md` with the Next.js in `NEXTJS_DIR`. */

import { appendFileSync, mkdtempSync, rmSync } from 'node:fs'
import { createServer } from 'node:http'
import { basename, join, resolve } from 'node:path'
import { text } from 'node:stream/consumers'
import { afterAll, beforeAll, expect, test } from '@jest/globals'
import { Coordinator } from '../../../recipes/index.js'
import { findFreePorts } from '../../../server/host/network/free-port.js'
import { cleanups } from '../../support/cleanups.js'
import { waitFor } from '../../support/processes/process-cluster.js'
import { startMember } from '../../support/processes/tool-commands.js'
import { describeWithTools, POSIX } from '../../support/skip.js'
import type { Result } from '../run.js'
import { NEXTJS_FILES } from './nextjs-files.js'
import { isListening, Project, postOrder, waitForOutput } from './project.js'

const { NEXTJS_DIR } = process.env
const NEXT = '../node_modules/next/dist/bin/next'

let project: Project

function startNode(args: readonly string[], variables: NodeJS.ProcessEnv) {
  return project.start([process.execPath, ...args], {
    CI: 'true',
    NEXT_TELEMETRY_DISABLED: '1',
    NODE_OPTIONS: `--require "${join(project.directory, 'offline.cjs')}"`,
    ...variables,
  })
}

/** Starts a member, a service `billing` and a Next.js server. */
async function startShop(mode: string) {
  const { url, client } = await startMember()
  const billing = new Coordinator({ service: 'billing', client, ttlSeconds: 600 })
  cleanups.push(() => billing.close({ timeoutMs: 1_000 }))
  const echo = createServer(async (request, reply) =>
    reply.end(request.url + (await text(request))),
  )
  await billing.register({ server: echo.listen(0, '127.0.0.1') })
  const port = (await findFreePorts(1))[0]!
  const args =
    mode === 'standalone'
      ? [`.next/standalone/${basename(project.directory)}/server.js`]
      : [NEXT, mode, '--hostname', '127.0.0.1']
  const server = startNode(args, {
    CONCLAVE_ENDPOINTS: url,
    HOSTNAME: '127.0.0.1',
    PORT: `${port}`,
  })
  await waitForOutput(server, 'Ready in')
  const get = async (path: string) => {
    const response = await fetch(`http://127.0.0.1:${port}${path}`)
    if (!response.ok) throw new Error(server.readOutput())
    return response.text()
  }
  return { server, port, billing, get }
}

describeWithTools({ NEXTJS_DIR, ...POSIX }, 'the page about Next.js', () => {
  let build: Result
  let connectionsOfBuild = 0

  beforeAll(async () => {
    project = new Project(mkdtempSync(resolve(NEXTJS_DIR!, 'project-')), 'docs/guide/nextjs.md')
    project.write(NEXTJS_FILES)
    const [port] = await findFreePorts(1)
    const counter = createServer().on('connection', () => connectionsOfBuild++)
    counter.listen(port, '127.0.0.1')
    build = await startNode([NEXT, 'build'], { CONCLAVE_ENDPOINTS: `127.0.0.1:${port}` }).ended
    counter.close()
  }, 400_000)
  afterAll(() => rmSync(project.directory, { recursive: true, force: true, maxRetries: 5 }))

  test('next build has no warning, and does not connect', () => {
    expect(build).toEqual({ status: 0, output: expect.not.stringMatching(/warning/i) })
    expect(connectionsOfBuild).toBe(0)
  })

  test('pages, routes and background work share one coordinator', async () => {
    const { server, get } = await startShop('standalone')
    const { instance, ...results } = JSON.parse(await get('/inspect'))
    expect(results).toEqual({ code: 'busy', fetched: '/route!' })
    expect(await get('/')).toContain(`${instance} /page`)
    expect(server.readOutput()).not.toMatch(/warning/i)
  })

  test.each(['start', 'standalone'])('%s: SIGTERM finishes requests and items', async (mode) => {
    const { server, port, billing } = await startShop(mode)
    const names = ['mail-1', 'charge-2', 'charge-3']
    const [endItem, endRequest, endAfter] = names.map((name) => project.hold(name))
    await postOrder(port, '1')
    const response = postOrder(port, '2')
    await postOrder(port, '3', '/later')
    for (const name of names) await waitForOutput(server, `started ${name}`)

    server.child.kill('SIGTERM')
    await waitFor('the port to close', async () => !(await isListening(port)))
    endRequest!()
    expect(await response).toBe('paid')
    endAfter!()
    await waitForOutput(server, 'closing')
    endItem!()

    expect(await server.ended).toEqual({
      status: 143,
      output: expect.stringContaining('finished mail-1'),
    })
    expect(await billing.queue('later').length()).toBe(1)
    expect((await billing.queue('mails').receive()).value).toEqual({ order: '2' })
  })

  test('a request that never ends does not prevent the exit', async () => {
    const { server, port } = await startShop('standalone')
    await postOrder(port, '4')
    const response = await fetch(`http://127.0.0.1:${port}/later`)
    server.child.kill('SIGTERM')
    await expect(response.text()).rejects.toThrow()
    expect((await server.ended).status).toBe(1)
  })

  test('next dev keeps the coordinator and its consumer through a reload', async () => {
    const { server, billing, get } = await startShop('dev')
    const before = await get('/inspect')
    appendFileSync(join(project.directory, 'lib/conclave.ts'), "console.log('reloaded')\n")
    const hasReloaded = () => get('/inspect').then(() => server.readOutput().includes('reloaded'))
    await waitFor('the reload', hasReloaded, 60_000)
    expect(await get('/inspect')).toBe(before)
    await billing.queue('mails').enqueue({ order: '5' })
    await waitForOutput(server, 'finished mail-5')
    expect(server.readOutput()).not.toContain('already has an open Coordinator')
  }, 300_000)
})
