/** Tests the Fastify plugin on a test cluster. */

import { expect, test } from '@jest/globals'
import Fastify from 'fastify'
import { cleanups } from '../../../test/support/cleanups.js'
import { startTestCoordinator } from '../../../testing/index.js'
import { fastifyConclave } from './fastify.js'

async function startCluster() {
  const started = await startTestCoordinator({ service: 'orders', closeTimeoutMs: 20_000 })
  cleanups.push(started.stop)
  return started
}

test('leaves the registry while it still serves, and a running request can take a lock', async () => {
  const { app, addReplica } = await startCluster()
  const caller = addReplica({ service: 'caller' })
  const fastify = Fastify()
  cleanups.push(() => fastify.close())
  let [onRequest, onPreClose] = [() => {}, () => {}]
  const requested = new Promise<void>((resolve) => (onRequest = resolve))
  const refusing = new Promise<void>((resolve) => (onPreClose = resolve))
  let keysWhenRefusing: unknown
  fastify.addHook('preClose', async () => {
    keysWhenRefusing = (await caller.client.kv.getAll('conclave/services/')).kvs
    onPreClose()
  })
  await fastify.register(async (child) => {
    await child.register(fastifyConclave, { coordinator: app })
    child.get('/', async () => {
      onRequest()
      await refusing
      return child.conclave.lock('order', () => 'charged')
    })
  })
  await fastify.listen({ host: '127.0.0.1', port: 0 })
  const response = caller.fetch('http://orders/').then((one) => one.text())
  await requested
  await new Promise<void>((resolve) => fastify.close(resolve))
  expect([await response, keysWhenRefusing, app.client.closed]).toEqual(['charged', [], true])
})

test('the onClose hook of an earlier plugin can use the coordinator', async () => {
  const { app, addReplica } = await startCluster()
  const [fastify, lock] = [Fastify(), await app.lock('only-bot')]
  fastify.addHook('onClose', () =>
    app
      .queue('audit')
      .enqueue(1)
      .then(() => lock.release()),
  )
  await fastify.register(fastifyConclave, { coordinator: app })
  await fastify.close()
  expect([await addReplica().queue('audit').length(), lock.signal.aborted]).toEqual([1, false])
})

test('closes a server that never listened', async () => {
  const fastify = Fastify()
  await fastify.register(fastifyConclave, { service: 'orders' })
  await fastify.close()
  expect(fastify.conclave.client.closed).toBe(true)
})

test('refuses invalid options at the start', async () => {
  const { app } = await startCluster()
  const start = async (options: object) =>
    void (await Fastify().register(fastifyConclave, options as never))
  await expect(start({})).rejects.toThrow('service')
  await expect(start({ coordinator: app, service: 'a' })).rejects.toThrow('Pass either')
  await expect(start({ coordinator: app, register: { wieght: 1 } })).rejects.toThrow('wieght')
})
