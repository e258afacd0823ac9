/**
 * A Fastify service that calls another one without a pause. Prints `ready`, and `ok` or
 * `failed <reason>` for each call. The arguments are its own name and that of the other service.
 */

import { setTimeout as sleep } from 'node:timers/promises'
import Fastify from 'fastify'
import { fastifyConclave } from '../../../recipes/adapters/fastify/fastify.js'

const [service, other] = process.argv.slice(2) as [string, string]
const WORK_MS = 20

const fastify = Fastify()
await fastify.register(fastifyConclave, { service, closeOnSignals: true })
fastify.post('/', () => sleep(WORK_MS, 'ok'))
await fastify.listen({ host: '127.0.0.1', port: 0 })
console.log('ready')

const app = fastify.conclave
while (!app.closed) {
  const response = app.fetch(`http://${other}/`, { method: 'POST', waitMs: 60_000 })
  const text = await response.then((one) => one.text()).catch((error) => `${error} ${error.cause}`)
  if (!app.closed) console.log(text === 'ok' ? text : `failed ${text}`)
}
