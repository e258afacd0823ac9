/** Runs the limits for each visitor in docs/reference/frameworks.md, with two instances of each framework. */

import { once } from 'node:events'
import { mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { createServer, type Server } from 'node:http'
import type { AddressInfo } from 'node:net'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { getRequestListener } from '@hono/node-server'
import { expect, jest, test } from '@jest/globals'
import { Controller, Get } from '@nestjs/common'
import { APP_GUARD } from '@nestjs/core'
import { Test } from '@nestjs/testing'
import express from 'express'
import Fastify from 'fastify'
import { Hono } from 'hono'
import { silentLog } from '../../client/host/log.js'
import { ConclaveThrottlerStorage } from '../../recipes/adapters/nestjs/index.js'
import { Coordinator } from '../../recipes/index.js'
import { startCluster } from '../../server/index.js'
import { cleanups } from '../support/cleanups.js'
import { examplesOf } from '../support/docs/run-examples.js'

// Jest lets this CommonJS package require NestJS only once that has been loaded.
const { ThrottlerGuard, ThrottlerModule } = await import('@nestjs/throttler')

/** The time limit is long while the cluster is up, so that a busy machine does not reach it. */
type Options = { failOpen: boolean; timeoutMs: number }

function findExample(library: string): string {
  const examples = examplesOf('docs/reference/frameworks.md').map(({ code }) => code)
  return examples.find((code) => code.includes('toVisitor') && code.includes(`'${library}'`))!
}

/** Imports code together with the function that the examples share. */
function load(code = '') {
  const directory = mkdtempSync(join(tmpdir(), 'conclave-docs-'))
  cleanups.push(() => rmSync(directory, { recursive: true }))
  symlinkSync(resolve('node_modules'), join(directory, 'node_modules'))
  const file = join(directory, 'example.ts')
  writeFileSync(file, findExample('ipaddr.js') + code.replace(/^declare .*/m, ''))
  return import(file)
}

/** The limiter counts by the hour, so that no permit accrues during the test. */
async function createMiddleware(framework: string, app: Coordinator, options: Options) {
  const code = findExample(framework).replace('60_000', '3_600_000')
  const chosen = code
    .replace('500', `${options.timeoutMs}`)
    .replace('failOpen: true', `failOpen: ${options.failOpen}`)
  return (await load(chosen)).limitVisitors(app)
}

test('all spellings of an address, and a whole IPv6 network, are one visitor', async () => {
  const { toVisitor } = await load()
  const visitors = [
    ['192.0.2.5', ' 192.0.2.5:5001', '::ffff:192.0.2.5'],
    ['192.0.2.6'],
    ['2001:db8::1', '[2001:db8::2]:5001', '2001:db8::3%br-1a'],
    ['2001:db8:0:1::1'],
    ['unknown', undefined],
  ].flatMap((addresses) => [...new Set(addresses.map((one) => toVisitor(one)))])
  expect([visitors.length, new Set(visitors).size]).toEqual([5, 5])
})

const FRAMEWORKS: Record<string, (app: Coordinator, options: Options) => Promise<Server>> = {
  async express(app, options) {
    const server = express().use(await createMiddleware('express', app, options))
    return createServer(server.get('/', (_, response) => response.send('ok')))
  },
  async fastify(app, options) {
    const fastify = Fastify()
    fastify.addHook('onRequest', await createMiddleware('fastify', app, options))
    await fastify.get('/', async () => 'ok').ready()
    return fastify.server
  },
  async hono(app, options) {
    const hono = new Hono()
    hono.use(await createMiddleware('hono', app, options))
    hono.get('/', (c) => c.text('ok'))
    return createServer(getRequestListener(hono.fetch))
  },
  async nestjs(app, options) {
    class Page {
      get() {
        return 'ok'
      }
    }
    Controller()(Page)
    Get()(Page.prototype, 'get', Object.getOwnPropertyDescriptor(Page.prototype, 'get')!)
    const storage = new ConclaveThrottlerStorage(app, options)
    const module = await Test.createTestingModule({
      imports: [ThrottlerModule.forRoot({ throttlers: [{ limit: 100, ttl: 3_600_000 }], storage })],
      controllers: [Page],
      providers: [{ provide: APP_GUARD, useClass: ThrottlerGuard }],
    }).compile()
    return (await module.createNestApplication({ logger: false }).init()).getHttpServer()
  },
}

test.each(Object.entries(FRAMEWORKS))(
  '%s shares the limit, and fails as chosen',
  async (name, create) => {
    // Some loggers return themselves.
    jest.spyOn(console, 'error').mockReturnThis()
    const cluster = await startCluster({ size: 1, storage: 'memory' })
    cleanups.push(() => cluster.stop())
    const { endpoints } = cluster
    const start = async (failOpen: boolean, timeoutMs: number) => {
      const app = new Coordinator({ service: 'web', endpoints, clientOptions: { log: silentLog } })
      const server = await create(app, { failOpen, timeoutMs })
      await once(server.listen(0, '127.0.0.1'), 'listening')
      cleanups.push(() => server.close().closeAllConnections())
      cleanups.push(() => app.client.close())
      return `http://127.0.0.1:${(server.address() as AddressInfo).port}`
    }
    const urls = [await start(false, 30_000), await start(true, 30_000)]
    const responses = await Promise.all(Array.from({ length: 120 }, (_, i) => fetch(urls[i % 2]!)))
    const refused = responses.filter(({ ok }) => !ok)
    const toHours = ({ headers }: Response) =>
      Math.round(Number(headers.get('retry-after')) / 3_600)
    expect(refused.map((one) => [one.status, toHours(one)])).toEqual(Array(20).fill([429, 1]))

    await cluster.stop()
    expect((await fetch(await start(false, 50))).status).toBe(name === 'nestjs' ? 503 : 500)
    const url = await start(true, 50)
    const alone = await Promise.all(Array.from({ length: 102 }, () => fetch(url)))
    expect(alone.filter(({ ok }) => !ok).map(({ status }) => status)).toEqual([429, 429])
  },
)
