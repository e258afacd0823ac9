/** TLS on a listener: certificates, handshakes that fail, and clients without TLS. */

import { once } from 'node:events'
import { connect as connectTcp, type Socket } from 'node:net'
import { connect as connectTls, TLSSocket } from 'node:tls'
import { afterAll, beforeAll, expect, jest, test } from '@jest/globals'
import { unary } from '../../../../client/host/calls/service.js'
import { type Log, type LogFields, silentLog } from '../../../../client/host/log.js'
import type { TlsOptions } from '../../../../client/host/transport.js'
import { GrpcTransport } from '../../../../client/host/transport-grpc.js'
import { KV } from '../../../../client/wire/methods.js'
import { cleanups } from '../../../../test/support/cleanups.js'
import { waitFor } from '../../../../test/support/processes/process-cluster.js'
import { describeWithTools } from '../../../../test/support/skip.js'
import { type Certificates, makeCertificates } from '../../../../test/support/tools/certificates.js'
import { findTool } from '../../../../test/support/tools/find-tool.js'
import type { ListenOptions } from '../../network/listener.js'
import { createTlsContext } from '../../tls/context.js'
import { Http2Listener } from './listener.js'

const openssl = findTool('openssl', 'OPENSSL_BIN')

describeWithTools({ openssl }, 'a listener with TLS', () => {
  let certificates: Certificates

  beforeAll(() => {
    certificates = makeCertificates(openssl!)
  })
  afterAll(() => certificates?.remove())

  /** Warnings of the listener. */
  class Warnings {
    readonly lines: string[] = []
    #onLine: () => void = () => {}
    readonly log: Log = {
      ...silentLog,
      warn: (message: string, fields: LogFields = {}) => {
        this.lines.push(`${message} ${JSON.stringify(fields)}`)
        this.#onLine()
      },
    }

    /** Resolves with the first warning. */
    async first(): Promise<string> {
      if (this.lines.length === 0)
        await new Promise<void>((resolve) => {
          this.#onLine = resolve
        })
      return this.lines[0]!
    }
  }

  async function listen(options: Partial<ListenOptions> = {}) {
    const warnings = new Warnings()
    const listening = await new Http2Listener({ log: warnings.log }).listen(
      {
        url: 'https://127.0.0.1:0',
        requestBytesMax: 1_000_000,
        tls: { certificate: certificates.server },
        ...options,
      },
      [unary(KV.put, ({ value }) => ({ prevKv: { value } }))],
    )
    cleanups.push(() => listening.close(0))
    return { url: listening.url, port: Number(new URL(listening.url).port), warnings }
  }

  /** Sends a request of 100 kB and returns the size of the response. */
  async function put(url: string, tls: TlsOptions = {}): Promise<number> {
    const channel = new GrpcTransport().connect(url, {
      tls: { ca: certificates.ca.cert, ...tls },
    })
    cleanups.push(() => channel.close())
    const value = Buffer.alloc(100_000, 7)
    const { prevKv } = await channel.call(KV.put, { value }, { timeoutMs: 10_000 })
    return prevKv!.value.length
  }

  function openSocket(port: number): Socket {
    const socket = connectTcp(port, '127.0.0.1')
    socket.on('error', () => {})
    cleanups.push(() => socket.destroy())
    return socket
  }

  test('serves clients by address and by host name', async () => {
    const { url } = await listen()
    expect(await put(url)).toBe(100_000)
    expect(await put(url.replace('127.0.0.1', 'localhost'))).toBe(100_000)
  })

  test('agrees on HTTP/2 by ALPN, which grpc-go needs', async () => {
    const { port } = await listen()
    const { cert: ca } = certificates.ca
    const ALPNProtocols = ['http/1.1', 'h2']
    const socket = connectTls({ port, host: '127.0.0.1', ca: Buffer.from(ca), ALPNProtocols })
    await once(socket, 'secureConnect')
    cleanups.push(() => socket.destroy())
    expect(socket.alpnProtocol).toBe('h2')
  })

  test('uses a renewed certificate for new connections', async () => {
    let context = createTlsContext(certificates.other)
    const { url } = await listen({ tls: { certificate: () => context } })
    await expect(put(url)).rejects.toThrow(/valid for DNS:other.example, not 127/)
    context = createTlsContext(certificates.server)
    expect(await put(url)).toBe(100_000)
  })

  test('accepts only client certificates of the given authority', async () => {
    const { client, untrusted, ca, server } = certificates
    const { url, warnings } = await listen({
      tls: { certificate: { ...server, clientCa: ca.cert } },
    })
    await expect(put(url)).rejects.toThrow(/client certificate/)
    expect(await warnings.first()).toMatch(/TLS handshake failed.*did not return a certificate/)
    await expect(put(url, untrusted)).rejects.toThrow()
    expect(await put(url, client)).toBe(100_000)
  })

  test.each([
    ['_releaseControl', 100_000],
    ['ssl', 'refused'],
  ])('accepts no untrusted client on a version of Node without %s', async (internal, outcome) => {
    const { client, untrusted, ca, server } = certificates
    const { url } = await listen({ tls: { certificate: { ...server, clientCa: ca.cert } } })
    const { emit } = TLSSocket.prototype
    const spy = jest.spyOn(TLSSocket.prototype, 'emit')
    cleanups.push(() => spy.mockRestore())
    spy.mockImplementation(function (this: TLSSocket, ...args) {
      if (String(args[0]) === 'secure' && url.endsWith(`:${this.localPort}`))
        Object.assign(this, { [internal]: undefined })
      return emit.apply(this, args)
    })
    await expect(put(url, untrusted)).rejects.toThrow()
    expect(await put(url, client).catch(() => 'refused')).toBe(outcome)
  })

  test('refuses to listen without a valid certificate', async () => {
    const { server, other } = certificates
    const failure = async (options: Partial<ListenOptions>) => {
      const error = await listen(options).catch((reason: unknown) => reason)
      expect(error).toBeInstanceOf(TypeError)
      return (error as Error).message
    }
    const mixed = { cert: server.cert, key: other.key }
    expect(await failure({ tls: { certificate: mixed } })).toMatch(/key values mismatch/)
    expect(await failure({ tls: { certificate: { ...server, cert: 'x' } } })).toMatch(/PEM/)
    expect(await failure({ tls: undefined as never })).toMatch(/without a TLS certificate/)
  })

  test('tells clients without TLS to use it', async () => {
    const { url, warnings } = await listen()
    const plainUrl = url.replace('https:', 'http:')
    await expect(put(plainUrl)).rejects.toThrow(/begins with https:/)
    expect(await warnings.first()).toContain(`a client without TLS connected to https:`)
    const response = await fetch(plainUrl)
    expect(response.status).toBe(400)
    expect(await response.text()).toContain('use https:')
    expect(await put(url)).toBe(100_000)
  })

  test('without TLS, tells clients that use it', async () => {
    const { url, warnings } = await listen({ url: 'http://127.0.0.1:0' })
    await expect(put(url.replace('http:', 'https:'))).rejects.toThrow(/begins with http:/)
    expect(await warnings.first()).toContain(`a client with TLS connected to http:`)
    expect(await put(url)).toBe(100_000)
  })

  test('limits the unfinished handshakes of one address', async () => {
    // Keeps the handshakes from timing out.
    jest.useFakeTimers({ doNotFake: ['nextTick', 'setImmediate', 'queueMicrotask', 'performance'] })
    cleanups.push(() => jest.useRealTimers())
    const { url, port, warnings } = await listen()
    const sockets: Socket[] = []
    while (sockets.length <= 1000) {
      const socket = openSocket(port)
      sockets.push(socket)
      await once(socket, 'connect')
    }
    for (const socket of sockets) socket.write(Buffer.of(0x16))
    expect(await warnings.first()).toContain('already has 1000 unfinished handshakes')
    for (const socket of sockets) socket.destroy()
    jest.useRealTimers()
    await waitFor('a call to succeed', async () => (await put(url).catch(() => 0)) > 0)
  })

  test('closes connections whose handshake does not finish', async () => {
    jest.useFakeTimers({ doNotFake: ['nextTick', 'setImmediate', 'queueMicrotask', 'performance'] })
    try {
      const { url, port, warnings } = await listen()
      const [silent, half] = [openSocket(port), openSocket(port)]
      // The header of a TLS record of 512 bytes, which never arrives.
      half.write(Buffer.from([0x16, 3, 1, 2, 0, 1]))
      const closed = Promise.all([once(silent, 'close'), once(half, 'close')])
      // The listener has accepted both by the time it has served a later client.
      await put(url)
      jest.advanceTimersByTime(9_000)
      expect([silent.destroyed, half.destroyed]).toEqual([false, false])
      jest.advanceTimersByTime(1_000)
      await closed
      expect(await warnings.first()).toMatch(/TLS handshake failed.*within 10 s/)
      await put(url)
    } finally {
      jest.useRealTimers()
    }
  })
})
