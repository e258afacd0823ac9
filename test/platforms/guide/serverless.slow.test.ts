/** Bundles the function of `docs/guide/serverless.md`, and freezes it with SIGSTOP between invocations. */

import { readFileSync, rmSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { beforeAll, expect, test } from '@jest/globals'
import { Coordinator } from '../../../recipes/index.js'
import { findFreePorts } from '../../../server/host/network/free-port.js'
import { cleanups } from '../../support/cleanups.js'
import { Link } from '../../support/processes/link.js'
import { pauseProcess } from '../../support/processes/pause-process.js'
import { waitFor } from '../../support/processes/process-cluster.js'
import { TcpProxy } from '../../support/processes/proxy.js'
import { startMember } from '../../support/processes/tool-commands.js'
import { describeWithTools, POSIX } from '../../support/skip.js'
import { createDirectory } from '../run.js'
import { Project, postOrder, SHOP, waitForOutput } from './project.js'

const PAGE = 'docs/guide/serverless.md'

/** Stands in for a provider. It freezes itself as soon as it has sent the result. */
const RUNTIME = `
  import { createServer } from 'node:http'
  import { json } from 'node:stream/consumers'
  import { handler } from './handler.mjs'
  createServer(async (request, reply) => {
    const result = await handler(await json(request)).catch((error) => error)
    reply.end(String(result.statusCode ?? result.code), () => process.kill(process.pid, 'SIGSTOP'))
  }).listen(process.env.PORT, '127.0.0.1', () => console.log('listening'))`

let project: Project

/** Starts the function. It reaches a member through a proxy, with one link for each connection. */
async function startFunction(memberUrl: string) {
  const links: Link[] = []
  const proxy = await TcpProxy.open(Number(new URL(memberUrl).port), () => {
    links.push(new Link('function', 'member'))
    return links.at(-1)
  })
  cleanups.push(() => proxy.close())
  const port = (await findFreePorts(1))[0]!
  const variables = { CONCLAVE_ENDPOINTS: proxy.url, PORT: `${port}` }
  const running = project.start([process.execPath, 'runtime.mjs'], variables)
  await waitForOutput(running, 'listening')
  const invoke = (order: string) => {
    running.child.kill('SIGCONT')
    return postOrder(port, order)
  }
  return { running, links, invoke }
}

describeWithTools(POSIX, 'the page about serverless functions', () => {
  beforeAll(async () => {
    project = new Project(createDirectory(), PAGE)
    project.write({ 'shop.ts': SHOP, 'runtime.mjs': RUNTIME })
    expect(await project.checkTypes('handler.ts')).toBe('')
    const args = /^npx esbuild (.*)/m.exec(readFileSync(PAGE, 'utf8'))![1]!.split(' ')
    const bundling = project.start([resolve('node_modules/.bin/esbuild'), ...args])
    expect(await bundling.ended).toMatchObject({ status: 0 })
    rmSync(join(project.directory, 'node_modules'), { recursive: true })
  })

  test('works after its lease has expired, with a connection that is open, reset or silent', async () => {
    const { url, client } = await startMember({ advertiseClientUrls: [] })
    const observer = new Coordinator({ service: 'shop', client })
    cleanups.push(() => observer.close())
    const functions = await Promise.all([1, 2, 3].map(() => startFunction(url)))
    const readLocks = async () => (await client.kv.getAll('conclave/locks/')).kvs
    for (const { invoke } of functions) {
      expect(await invoke('1')).toBe('200')
      expect(await readLocks()).toEqual([])
    }
    expect(await observer.queue('mails').length()).toBe(3)
    for (const link of functions[1]!.links) link.reset()
    for (const link of functions[2]!.links) link.addEffect({ silent: true })

    // This function is frozen last and with a lock, so the end of its lock shows that all leases have expired.
    const interrupted = await startFunction(url)
    const endCharge = project.hold('charge-2')
    const result = interrupted.invoke('2')
    await waitForOutput(interrupted.running, 'started charge-2')
    await pauseProcess(interrupted.running.child.pid!)
    await waitFor('the lease to expire', async () => (await readLocks()).length === 0)
    endCharge()
    interrupted.running.child.kill('SIGCONT')
    expect(await result).toBe('lost')

    for (const { invoke, running } of functions) {
      expect(await invoke('2')).toBe('200')
      expect(running.readOutput()).not.toMatch(/warning/i)
    }
    expect(await observer.queue('mails').length()).toBe(6)
  })
})
