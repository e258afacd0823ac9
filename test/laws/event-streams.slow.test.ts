/** `close()` ends an event stream however its headers were written, and waits for other responses. */

import { once } from 'node:events'
import { createServer, get, type ServerResponse } from 'node:http'
import * as http2 from 'node:http2'
import type { AddressInfo, Server } from 'node:net'
import { PassThrough, type Readable } from 'node:stream'
import { text } from 'node:stream/consumers'
import { createAdaptorServer } from '@hono/node-server'
import { expect, test } from '@jest/globals'
import express from 'express'
import Fastify from 'fastify'
import { Hono } from 'hono'
import { streamSSE } from 'hono/streaming'
import { silentLog } from '../../client/host/log.js'
import { fastifyConclave } from '../../recipes/adapters/fastify/fastify.js'
import type { Coordinator } from '../../recipes/index.js'
import { startTestCoordinator } from '../../testing/index.js'
import { cleanups } from '../support/cleanups.js'
import { waitFor } from '../support/processes/process-cluster.js'

const HOST = '127.0.0.1'
const EVENT = 'data: hello\n\n'
const NAMES = ['content-type', 'Content-Type', 'CONTENT-TYPE']
const TYPES = ['text/event-stream', 'text/event-stream; charset=utf-8', 'Text/Event-Stream']

type Respond = (response: ServerResponse, name: string, type: string) => unknown

const WAYS: Record<string, Respond> = {
  setHeader: (response, name, type) => [response.setHeader(name, type), response.write(EVENT)],
  unsent: (response, name, type) => response.setHeader(name, type),
  object: (response, name, type) => response.writeHead(200, { [name]: type }).write(EVENT),
  array: (response, name, type) => response.writeHead(200, ['a', 'b', name, type]).write(EVENT),
  pairs: (response, name, type) => response.writeHead(200, [[name, type]]).write(EVENT),
  statusText: (response, name, type) => response.writeHead(200, '', { [name]: type }).write(EVENT),
  both: (response, name, type) => [
    response.setHeader(name, 'text/plain'),
    response.writeHead(200, { [name]: type }).write(EVENT),
  ],
}

const toPaths = (ways: string[]) =>
  ways.flatMap((way) => NAMES.flatMap((name) => TYPES.map((_, i) => `/${way}/${name}/${i}`)))

/** Serves event streams and one download, and follows them from a client. */
class Scene {
  readonly open = new Set<string>()
  readonly download = new PassThrough()
  readonly bodies: Promise<string>[] = []
  #askedCount = 0
  #servedCount = 0

  readonly serve = ({ url }: { url?: string | undefined }, response: object) => {
    const [, way, name, i] = url!.split('/')
    const plain = response as ServerResponse
    this.#servedCount++
    if (way !== 'download') return WAYS[way!]!(plain, name!, TYPES[Number(i)]!)
    plain.writeHead(200, { 'content-type': 'text/plain', 'x-content-type': TYPES[0] }).write('a')
    return this.download.pipe(plain)
  }

  /** Counts a request that {@link serve} does not get. */
  count<T>(result: T): T {
    this.#servedCount++
    return result
  }

  /** Resolves when the server has got all requests. */
  async ask(label: string, server: Server, paths: string[], isHttp2 = false): Promise<void> {
    const url = `http://${HOST}:${(server.address() as AddressInfo).port}`
    const session = isHttp2 ? http2.connect(url).on('error', () => {}) : undefined
    for (const path of paths) {
      const request = session?.request({ ':path': path }) ?? get(url + path, { agent: false })
      const body = new Promise<Readable>((resolve) =>
        session ? resolve(request as Readable) : request.once('response', resolve),
      ).then(text)
      body.catch(() => {})
      this.#askedCount++
      if (path === '/download') this.bodies.push(body)
      else this.open.add(label + path)
      request.on('error', () => {}).once('close', () => this.open.delete(label + path))
    }
    await waitFor('the requests', async () => this.#servedCount === this.#askedCount)
  }
}

async function register(app: Coordinator, name: string, server: Server): Promise<Server> {
  await once(server.listen(0, HOST), 'listening')
  await app.register({ name, server })
  return server
}

test('close() ends the event streams of each kind of server, and lets downloads finish', async () => {
  const { app, addReplica, stop } = await startTestCoordinator({
    closeTimeoutMs: 100_000,
    clientOptions: { log: silentLog },
  })
  cleanups.push(stop)
  const scene = new Scene()
  const paths = [...toPaths(Object.keys(WAYS)), '/download']

  await scene.ask('http', await register(app, 'http', createServer(scene.serve)), paths)
  const early = createServer(scene.serve)
  await once(early.listen(0, HOST), 'listening')
  await scene.ask('before register', early, paths)
  await app.register({ name: 'early', server: early })
  const routes = express().use(scene.serve)
  await scene.ask('express', await register(app, 'express', createServer(routes)), paths)
  await scene.ask(
    'http2',
    await register(app, 'http2', http2.createServer(scene.serve)),
    paths,
    true,
  )
  const core = http2.createServer().on('stream', (stream, headers) => {
    const [, , name, i] = headers[':path']!.split('/')
    scene
      .count(stream as http2.ServerHttp2Stream)
      .on('error', () => {})
      .respond({ [name!]: TYPES[Number(i)] })
  })
  await scene.ask('http2 core', await register(app, 'core', core), toPaths(['respond']), true)

  const hono = new Hono().get('/', (c) => scene.count(streamSSE(c, () => new Promise(() => {}))))
  const honoServer = createAdaptorServer({ fetch: hono.fetch })
  await scene.ask('hono', await register(app, 'hono', honoServer), ['/'])

  const fastify = Fastify()
  await fastify.register(fastifyConclave, { coordinator: addReplica() })
  fastify.get('/send', (_, reply) => scene.count(reply.type(TYPES[0]!).send(new PassThrough())))
  fastify.get('/*', (request, reply) => void scene.serve(request, reply.hijack().raw))
  await fastify.listen({ host: HOST, port: 0 })
  await scene.ask('fastify', fastify.server, [...paths, '/send'])

  const closed = Promise.all([app.close(), fastify.close()])
  await waitFor('the event streams', async () => scene.open.size === 0).catch(() => {})
  expect([...scene.open]).toEqual([])
  scene.download.end('b')
  expect(await Promise.all(scene.bodies)).toEqual(Array(5).fill('ab'))
  await closed
})
