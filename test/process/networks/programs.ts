/** The programs of networks.slow.test.ts. The first argument chooses one. They report in lines. */

import { createSocket } from 'node:dgram'
import { createServer } from 'node:http'
import { setTimeout } from 'node:timers/promises'
import { Coordinator } from '../../../recipes/index.js'

const [program, ...args] = process.argv.slice(2) as [string, ...string[]]
/** Health checks that fail before an instance is ready. */
const WARM_UP_CHECKS = 5
const LOCK_HOLDERS = 6

/** @param port the one to register, if a proxy stands in front of the server. */
async function serve(service: string, instance: string, port = '8080'): Promise<void> {
  let checks = 0
  const isReady = () => checks > WARM_UP_CHECKS
  const server = createServer((request, response) => {
    console.log('got', request.headers.host, request.url, isReady() ? 'ready' : 'early')
    response.end(instance)
  })
  const app = new Coordinator({ service, instance }).closeOnSignals()
  await app.register({
    server: server.listen(8080),
    port: Number(port),
    health: () => ++checks > WARM_UP_CHECKS,
  })
}

/** Sends POST requests at a steady rate, and holds locks through several connections. */
async function call(services: readonly string[]): Promise<void> {
  for (let i = 0; i < LOCK_HOLDERS; i++) {
    const lock = await new Coordinator({ service: 'holder', ttlSeconds: 15 }).lock(`${i}`)
    lock.signal.addEventListener('abort', () => console.log('lost a lock'))
  }
  const app = new Coordinator({ service: 'web', discovery: { protectThreshold: 0.5 } })
  for (let i = 0; ; i++) {
    for (const service of services)
      app
        .fetch(`http://${service}/${i}`, { method: 'POST', waitMs: 60_000 })
        .then((response) =>
          response.ok
            ? response.text()
            : Promise.reject(new Error(`${response.status} ${response.headers.get('instance')}`)),
        )
        .then(
          (instance) => console.log('served', service, instance),
          (error) => console.log('failed', service, error.message),
        )
    await setTimeout(50)
  }
}

/** A name server. It answers `host-<n>.test` with `<network>.<n>`. */
function answerNames(network: string): void {
  const socket = createSocket('udp4')
  socket.bind(53, () => console.log('listening'))
  socket.on('message', (query, { port, address }) => {
    const questionEnd = query.indexOf(0, 12) + 5
    const [, host] = /host-(\d+)/.exec(query.toString('latin1', 12, questionEnd)) ?? []
    const isKnown = host !== undefined && query.readUInt16BE(questionEnd - 4) === 1
    const header = Buffer.from(`0000818000010${isKnown ? '001' : '000'}00000000`, 'hex')
    query.copy(header, 0, 0, 2)
    const ip = Buffer.from(`${network}.${host}`.split('.').map(Number))
    const record = isKnown ? [Buffer.from('c00c00010001000000000004', 'hex'), ip] : []
    socket.send([header, query.subarray(12, questionEnd), ...record], port, address)
  })
}

if (program === 'serve') await serve(args[0]!, args[1]!, args[2])
else if (program === 'call') await call(args)
else answerNames(args[0]!)
