/** Tests the fault-injecting proxy with real sockets. */

import { once } from 'node:events'
import { type AddressInfo, connect, createServer, type Socket } from 'node:net'
import { expect, test } from '@jest/globals'
import { cleanups } from '../cleanups.js'
import { LINUX, testWithTools } from '../skip.js'
import { Link } from './link.js'
import { TcpProxy } from './proxy.js'
import { findSocketOwner } from './socket-owner.js'

/** Collects the text that a socket receives. */
class Receiver {
  text = ''
  isClosed = false
  #wake: () => void = () => {}

  constructor(socket: Socket) {
    socket.setEncoding('latin1')
    socket.on('data', (part: string) => {
      this.text += part
      this.#wake()
    })
    socket.on('error', () => {})
    socket.on('close', () => {
      this.isClosed = true
      this.#wake()
    })
  }

  async until(condition: (receiver: Receiver) => boolean): Promise<void> {
    while (!condition(this))
      await new Promise<void>((resolve) => {
        this.#wake = resolve
      })
  }
}

/** Creates a server behind a proxy, a client, and the link between them. */
async function openLink() {
  const accepted: Socket[] = []
  const server = createServer((socket) => {
    socket.on('error', () => {})
    accepted.push(socket)
  })
  server.listen(0, '127.0.0.1')
  await once(server, 'listening')
  const link = new Link('client', 'server')
  const proxy = await TcpProxy.open((server.address() as AddressInfo).port, () => link)
  cleanups.push(async () => {
    await proxy.close()
    server.close()
  })
  const begin = () => {
    const socket = connect(proxy.port, '127.0.0.1')
    socket.on('error', () => {})
    cleanups.push(() => socket.destroy())
    return socket
  }
  const dial = async () => {
    const socket = begin()
    await once(socket, 'connect')
    return socket
  }
  const pair = async () => {
    const near = await dial()
    const far = accepted[0] ?? ((await once(server, 'connection')) as [Socket])[0]
    return { near, far, nearReceiver: new Receiver(near), farReceiver: new Receiver(far) }
  }
  return { link, proxy, begin, dial, pair, accepted }
}

test('passes data and the end of the stream in both directions', async () => {
  const { near, far, nearReceiver, farReceiver } = await (await openLink()).pair()
  near.write('there')
  await farReceiver.until(({ text }) => text === 'there')
  far.write('back')
  await nearReceiver.until(({ text }) => text === 'back')
  near.end()
  await farReceiver.until(({ isClosed }) => isClosed)
})

test('a one-way cut holds back the data in one direction only, and loses none', async () => {
  const { link, pair } = await openLink()
  const { near, far, nearReceiver, farReceiver } = await pair()
  const heal = link.addEffect({ there: { hold: true } })
  near.write('held')
  far.write('passes')
  await nearReceiver.until(({ text }) => text === 'passes')
  expect(farReceiver.text).toBe('')
  heal()
  await farReceiver.until(({ text }) => text === 'held')
})

test('latency delays data', async () => {
  const { link, pair } = await openLink()
  const { near, farReceiver } = await pair()
  link.addEffect({ there: { latencyMs: 80 } })
  const startedMs = performance.now()
  near.write('late')
  await farReceiver.until(({ text }) => text === 'late')
  expect(performance.now() - startedMs).toBeGreaterThanOrEqual(79)
})

test('limited bandwidth delays data in proportion to its size', async () => {
  const { link, pair } = await openLink()
  const { near, farReceiver } = await pair()
  link.addEffect({ there: { bytesPerSecond: 10_000 } })
  const startedMs = performance.now()
  near.write(Buffer.alloc(1000))
  await farReceiver.until(({ text }) => text.length === 1000)
  near.write('x')
  await farReceiver.until(({ text }) => text.length === 1001)
  expect(performance.now() - startedMs).toBeGreaterThanOrEqual(99)
})

test('a refusing link resets open and new connections', async () => {
  const { link, pair, begin, dial } = await openLink()
  const { nearReceiver, farReceiver } = await pair()
  const heal = link.addEffect({ refuse: true })
  await nearReceiver.until(({ isClosed }) => isClosed)
  await farReceiver.until(({ isClosed }) => isClosed)
  await new Receiver(begin()).until(({ isClosed }) => isClosed)
  heal()
  expect((await dial()).destroyed).toBe(false)
})

test('a silent link accepts connections but does not respond; healing it closes them', async () => {
  const { link, dial, accepted } = await openLink()
  const heal = link.addEffect({ silent: true })
  const socket = await dial()
  const receiver = new Receiver(socket)
  await new Promise((resolve) => socket.write('hello', resolve))
  expect(accepted).toEqual([])
  heal()
  await receiver.until(({ isClosed }) => isClosed)
})

test('effects add up and can be removed separately', async () => {
  const { link, pair } = await openLink()
  const { near, farReceiver } = await pair()
  const heals = [link.addEffect({ there: { hold: true } }), link.addEffect({ silent: true })]
  near.write('x')
  heals[0]!()
  expect(farReceiver.text).toBe('')
  heals[1]!()
  await farReceiver.until(({ text }) => text === 'x')
})

testWithTools(LINUX, 'the process that opened a connection can be identified', async () => {
  const { proxy, dial } = await openLink()
  const socket = await dial()
  const processes = new Map([
    ['nobody', 2 ** 22 + 1],
    ['me', process.pid],
  ])
  expect(await findSocketOwner(socket.localPort!, proxy.port, processes)).toBe('me')
  expect(await findSocketOwner(1, proxy.port, processes)).toBeUndefined()
})
