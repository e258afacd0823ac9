/**
 * Every place that verifies a certificate accepts the same ones. They differ from those of Go, which
 * etcdctl stands for, only in known forms. A refused side sends and receives no data.
 */

import { X509Certificate } from 'node:crypto'
import { once } from 'node:events'
import { writeFileSync } from 'node:fs'
import {
  type AddressInfo,
  connect as connectTcp,
  createServer as createTcpServer,
  type Socket,
} from 'node:net'
import { connect as connectTls, createServer } from 'node:tls'
import { expect, jest, test } from '@jest/globals'
import { splitCertificates } from '../../../client/host/tls/context.js'
import type { Channel } from '../../../client/host/transport.js'
import { GrpcTransport } from '../../../client/host/transport-grpc.js'
import { KV } from '../../../client/wire/methods.js'
import { Http2Transport } from '../../../server/host/http2/client/transport.js'
import { issueCertificate } from '../../../server/host/tls/certificate-issuer.js'
import { resolveTlsConfig } from '../../../server/host/tls/config.js'
import { createTlsContext } from '../../../server/host/tls/context.js'
import { loadMemberTls } from '../../../server/host/tls/member-tls.js'
import { verifyInMemory } from '../../../server/host/tls/memory-handshake.js'
import { createReloadingContext } from '../../../server/host/tls/reloading-context.js'
import type { ServerOptions } from '../../../server/index.js'
import { TcpGateway } from '../../../server/proxy/host/tcp-gateway.js'
import { sampleCases } from '../../support/depth.js'
import type { Certificate } from '../../support/tools/certificates.js'
import { RunningCommand, run } from '../../support/tools/command-run.js'
import { currentEtcd, describeWithCurrentEtcd } from '../../support/tools/current-etcd.js'
import { findTool } from '../../support/tools/find-tool.js'
import {
  afterTest,
  canCallPeer,
  canWrite,
  clientFiles,
  describeTls,
  openChannel,
  peerFiles,
  recordWarnings,
  startMember,
} from '../../support/tools/tls-setup.js'
import {
  ACCEPTED,
  type FormFiles,
  FormWriter,
  OF_TOOLS,
  ONLY_GO,
  ONLY_OPENSSL,
  REFUSED,
  withNames,
} from './certificate-forms.js'

const NO_URLS = {
  listenClientUrls: [],
  listenClientHttpUrls: [],
  listenMetricsUrls: [],
  listenPeerUrls: [],
}

jest.setTimeout(60_000)

/** Starts a TLS server, and reports whether its first client has sent data after the handshake. */
async function serve({ own }: FormFiles) {
  // Only at this level does OpenSSL load a certificate with SHA-1.
  const ciphers = 'DEFAULT@SECLEVEL=0'
  const options = { cert: `${own.cert}`, key: `${own.key}`, ciphers, ALPNProtocols: ['h2'] }
  const server = createServer(options).listen(0, '127.0.0.1')
  await once(server, 'listening')
  afterTest(() => server.close())
  const hasData = new Promise<boolean>((resolve) => {
    server.on('tlsClientError', () => resolve(false))
    server.on('secureConnection', (socket) => {
      socket.on('error', () => {}).on('close', () => resolve(false))
      socket.on('data', () => {
        resolve(true)
        socket.destroy()
      })
    })
  })
  return { url: `https://127.0.0.1:${(server.address() as AddressInfo).port}`, hasData }
}

/** Starts a relay that passes on a few bytes in each turn of the event loop. Returns its URL. */
async function relayInPieces(url: string): Promise<string> {
  const copy = async (from: Socket, to: Socket) => {
    for await (const part of from)
      for (let at = 0; at < part.length; at += 16) {
        to.write(part.subarray(at, at + 16))
        await new Promise(setImmediate)
      }
  }
  const relay = createTcpServer({ noDelay: true }, (client) => {
    const member = connectTcp({ port: Number(new URL(url).port), host: '127.0.0.1', noDelay: true })
    const close = () => [client, member].map((socket) => socket.destroy())
    for (const socket of [client, member]) socket.on('error', close)
    Promise.race([copy(client, member), copy(member, client)]).then(close, close)
  }).listen(0, '127.0.0.1')
  await once(relay, 'listening')
  afterTest(() => relay.close())
  return `https://127.0.0.1:${(relay.address() as AddressInfo).port}`
}

/** Returns why a channel has refused the server, or undefined if it has sent data. */
async function findRefusal(files: FormFiles, open: (url: string) => Channel) {
  const { url, hasData } = await serve(files)
  const channel = open(url)
  const failure = channel.call(KV.put, {}).catch((error: Error) => error.message)
  const reason = (await hasData) ? undefined : await failure
  channel.close()
  return reason
}

/** Returns the connector that a member uses for its peers. */
async function loadConnector(options: ServerOptions) {
  const host = { log: recordWarnings().log, isVolatile: true } as never
  return (await loadMemberTls(host, NO_URLS as never, resolveTlsConfig(options, NO_URLS)))
    .peerConnector
}

describeTls('certificates', (certificates) => {
  const writer = new FormWriter(findTool('openssl', 'OPENSSL_BIN')!, certificates.directory)
  const matches = (reason?: RegExp) => reason && expect.stringMatching(reason)

  async function expectOutgoing(files: FormFiles, reason?: RegExp, serverName = '127.0.0.1') {
    const tls = { ca: files.ca.cert, serverName }
    const connector = await loadConnector({ peerTrustedCaFile: files.ca.certFile })
    expect({
      client: await findRefusal(files, (url) => new GrpcTransport().connect(url, { tls })),
      proxy: await findRefusal(files, (url) => new Http2Transport().connect(url, { tls })),
      peer: await findRefusal(files, (url) =>
        new Http2Transport(() => connector(serverName)).connect(url, {}),
      ),
    }).toEqual({ client: matches(reason), proxy: matches(reason), peer: matches(reason) })
  }

  async function expectIncoming({ ca, own }: FormFiles, reason?: RegExp, more?: ServerOptions) {
    const { server, url, waitForWarning } = await startMember({
      ...clientFiles(certificates.server),
      trustedCaFile: ca.certFile,
      listenPeerUrls: ['https://127.0.0.1:0'],
      ...peerFiles(certificates.server, ca),
      ...more,
    })
    const tls = { ca: certificates.ca.cert, cert: own.cert, key: own.key }
    expect(await canWrite(openChannel(url, tls))).toBe(reason === undefined)
    expect(await canCallPeer(openChannel(server.peerUrls[0]!, tls))).toBe(reason === undefined)
    // This request leaves together with the last message of the handshake.
    const port = Number(new URL(url).port)
    const options = { cert: `${own.cert}`, key: `${own.key}`, rejectUnauthorized: false }
    const socket = connectTls({ host: '127.0.0.1', port, ...options }).on('error', () => {})
    socket.write('GET /version HTTP/1.0\r\n\r\n')
    await new Promise((resolve) => socket.resume().on('close', resolve))
    expect(socket.bytesRead > 0).toBe(reason === undefined)
    if (reason !== undefined) await waitForWarning(reason)
  }

  async function expectGateway(files: FormFiles, reason?: RegExp) {
    const { url } = await serve(files)
    const { log, waitForWarning } = recordWarnings()
    const { client, protocol } = resolveTlsConfig({ trustedCaFile: files.ca.certFile }, NO_URLS)
    const getAuthorities = createReloadingContext(undefined, client.ca, protocol, log)
    const timing = { retryDelayMs: 1, connectTimeoutMs: 30_000 }
    const gateway = new TcpGateway({ endpoints: [url], ...timing, getAuthorities, log })
    afterTest(() => gateway.close())
    const port = Number((await gateway.listen('127.0.0.1:0')).split(':')[1])
    const socket = connectTls({ socket: connectTcp(port, '127.0.0.1'), rejectUnauthorized: false })
    const isPassed = await once(socket, 'secureConnect').then(Boolean, () => false)
    socket.destroy()
    expect(isPassed).toBe(reason === undefined)
    if (reason !== undefined) await waitForWarning(reason)
  }

  async function expectEverywhere(files: FormFiles, reason?: RegExp) {
    await expectOutgoing(files, reason)
    await expectIncoming(files, reason)
    await expectGateway(files, reason)
  }

  test.each(sampleCases(Object.entries(ACCEPTED), 4))(
    'are accepted with %s, unless invalid',
    async (_, form) => {
      const files = writer.write(form)
      await expectEverywhere(files)
      for (const [, reason, invalid] of writer.writeInvalid(form))
        await expectEverywhere(invalid, reason)
      const crl = certificates.revoke('form', [files.own]).derFile
      await expectIncoming(files, /revoked/, { clientCrlFile: crl, peerCrlFile: crl })
      const connector = await loadConnector({
        peerTrustedCaFile: files.ca.certFile,
        peerCrlFile: crl,
      })
      const open = (url: string) => new Http2Transport(connector).connect(url, {})
      expect(await findRefusal(files, open)).toMatch(/revoked/)
    },
  )

  test.each(Object.entries(OF_TOOLS))('of %s are accepted', (_, form) =>
    expectEverywhere(writer.write(form)),
  )

  test.each(sampleCases(Object.entries(ONLY_OPENSSL), 1))('are accepted with %s', (_, form) =>
    expectEverywhere(writer.write(form)),
  )

  test.each(sampleCases(Object.entries({ ...REFUSED, ...ONLY_GO }), 4))(
    'are refused with %s',
    (name, [reason, form]) =>
      (name.includes('SHA-1') ? expectOutgoing : expectEverywhere)(writer.write(form), reason),
  )

  test.each([
    'the second of two roots with one name',
    'roots that have signed each other',
    'a trusted intermediate without its root',
  ])('are accepted with %s when the handshake arrives in pieces', async (name) => {
    const { ca, own } = writer.write(ACCEPTED[name]!)
    const { url } = await startMember({ ...clientFiles(own), trustedCaFile: ca.certFile })
    const tls = { ca: ca.cert, cert: own.cert, key: own.key }
    expect(await canWrite(openChannel(await relayInPieces(url), tls))).toBe(true)
  })

  test('are accepted when an intermediate in the CA file expires while the process runs', async () => {
    const name = 'an expired intermediate in the CA file, and its renewal in the chain'
    const { ca, own } = writer.write(ACCEPTED[name]!)
    const holder = createTlsContext({ cert: own.cert, key: own.key })
    const [old] = splitCertificates(ca.cert)
    // A certificate for -1 days is never valid, so its end is moved to make it valid at first.
    const validTo = jest.spyOn(X509Certificate.prototype, 'validTo', 'get')
    const endMs = Date.now() + 3_600_000
    validTo.mockReturnValueOnce(new Date(endMs).toUTCString())
    const verifier = createTlsContext({ clientCa: ca.cert })
    validTo.mockRestore()
    expect(verifier.authorities).toContain(old)
    await expect(verifyInMemory(holder, 'server', verifier)).rejects.toThrow('has expired')
    const now = jest.spyOn(Date, 'now').mockReturnValue(endMs)
    await verifyInMemory(holder, 'server', verifier).finally(() => now.mockRestore())
  })

  const hosts: [names: string, host: string, isCovered: boolean][] = [
    ['DNS:*.store', 'm1.store', true],
    ['DNS:*.Store', 'M_1.store.', true],
    ['DNS:*.store', 'store', false],
    ['DNS:*.store', 'a.m1.store', false],
    ['DNS:m*.a.test', 'm1.a.test', false],
    ['DNS:*', 'm1', false],
    ['email:a@b.test', 'leaf', false],
    ['DNS:127.0.0.1', '127.0.0.1', false],
    ['IP:::ffff:127.0.0.1', '127.0.0.1', true],
    ['IP:2001:db8::1', '2001:DB8:0:0::1', true],
  ]

  test.each(hosts)('for %s cover %s: %s', async (names, host, isCovered) => {
    const files = writer.write(withNames(names))
    await expectOutgoing(files, isCovered ? undefined : /is valid for/, host)
    await expectIncoming(files, isCovered ? undefined : /not valid for any/, {
      clientCertAllowedHostname: [host],
      peerCertAllowedHostname: [host],
      peerSkipClientSanVerification: true,
    })
  })

  test('for a wildcard are refused when invalid', async () => {
    for (const [, reason, files] of writer.writeInvalid(withNames('DNS:*.store')))
      await expectOutgoing(files, reason, 'm1.store')
  })

  test('need the purpose of their side', async () => {
    const write = (extendedKeyUsage: string) =>
      writer.write(({ authority, leaf }) => {
        const by = authority('root')
        return [[by], [leaf({ by, extensions: { extendedKeyUsage } })]]
      })
    await expectOutgoing(write('serverAuth'))
    await expectIncoming(write('serverAuth'), /purpose.* clientAuth/)
    await expectOutgoing(write('clientAuth'), /purpose.* serverAuth/)
    await expectIncoming(write('clientAuth'))
  })

  test('are refused before their first day', async () => {
    const { ca } = certificates
    const spec = { subject: { CN: 'early' }, usage: ['server'], validMs: 86_400_000 } as const
    const now = jest.spyOn(Date, 'now').mockReturnValue(Date.now() + 86_400_000)
    const own = issueCertificate(spec, { cert: `${ca.cert}`, key: `${ca.key}` })
    now.mockRestore()
    await expectOutgoing({ ca, own: own as never }, /not yet valid/)
  })

  test('of a revoked authority are refused wherever it stands among the sent ones', async () => {
    const upper = certificates.issueAuthority('upper')
    const lower = writer.write(({ authority, leaf }) => {
      const by = authority('lower', { by: { cert: `${upper.cert}`, key: `${upper.key}` } })
      return [[by], [leaf({ by })]]
    })
    const clientCrlFile = certificates.revoke('upper', [certificates.other]).derFile
    const { ca, server, client } = certificates
    const files = { ...clientFiles(server), trustedCaFile: ca.certFile, clientCrlFile }
    const { url } = await startMember(files)
    const write = (...sent: Certificate[]) => {
      const cert = Buffer.concat([lower.own, ...sent].map((each) => each.cert))
      return canWrite(openChannel(url, { ca: ca.cert, cert, key: lower.own.key }))
    }
    const writeAll = async () => [
      await write(upper, lower.ca),
      await write(lower.ca, client, upper),
      await write(lower.ca, upper),
    ]
    expect(await writeAll()).toEqual([true, true, true])
    certificates.revoke('upper', [upper])
    expect(await writeAll()).toEqual([false, false, false])
  })

  test.each(['TLSv1.2', 'TLSv1.3'] as const)(
    'are verified again when a client offers its %s session',
    async (maxVersion) => {
      const { ca, server, client } = certificates
      const trustedCaFile = `${ca.certFile}.${maxVersion}`
      writeFileSync(trustedCaFile, ca.cert)
      const { url } = await startMember({ ...clientFiles(server), trustedCaFile })
      const own = { cert: `${client.cert}`, key: `${client.key}` }
      let session: Buffer | undefined
      const isServed = async (options: object) => {
        const to = { host: '127.0.0.1', port: Number(new URL(url).port), ca: `${ca.cert}` }
        const socket = connectTls({ ...to, maxVersion, session, ...options })
        socket.on('error', () => {}).on('session', (offered) => (session ??= offered))
        socket.write('GET /version HTTP/1.0\r\n\r\n')
        await new Promise((resolve) => socket.resume().on('close', resolve))
        return socket.bytesRead > 0
      }
      expect([await isServed(own), await isServed(own)]).toEqual([true, true])
      expect(session).toBeDefined()
      expect(await isServed({})).toBe(false)
      writeFileSync(trustedCaFile, certificates.other.cert)
      expect(await isServed(own)).toBe(false)
    },
  )

  test('that others would refuse cause a warning at the start', async () => {
    const start = async (extendedKeyUsage: string, peerCa?: Certificate) => {
      const { ca, own } = writer.write(({ authority, leaf }) => {
        const by = authority('root')
        return [[by], [leaf({ by, extensions: { extendedKeyUsage } })]]
      })
      const peers = { listenPeerUrls: ['https://127.0.0.1:0'], ...peerFiles(own, peerCa ?? ca) }
      return (await startMember({ ...clientFiles(own), ...peers })).warnings
    }
    const asServer = matches(/of a server .*purpose/)
    expect(await start('serverAuth,clientAuth')).toEqual([])
    expect(await start('serverAuth')).toEqual([matches(/of a client .*purpose/)])
    expect(await start('clientAuth')).toEqual([asServer, asServer])
    expect(await start('', certificates.ca)).toContainEqual(matches(/unknown authority/))
  })

  test('of the authorities that Node trusts are accepted by the command', async () => {
    const { ca, own } = writer.write(ACCEPTED['intermediates out of order']!)
    const { url } = await startMember(clientFiles(own))
    const command = { program: process.execPath, first: ['dist/server/cli/main.js'] }
    const put = (env: NodeJS.ProcessEnv, endpoint = url) =>
      run(command, ['--endpoints', endpoint, 'put', 'a', '1'], { env })
    expect((await put({ NODE_EXTRA_CA_CERTS: ca.certFile })).stdout).toBe('OK\n')
    expect((await put({})).stderr).toMatch(/unknown authority/)
    const usual = await startMember(clientFiles(certificates.server))
    const env = { NODE_OPTIONS: '--use-openssl-ca', SSL_CERT_FILE: certificates.ca.certFile }
    expect((await put(env, usual.url)).stdout).toBe('OK\n')
  })

  test('cannot be replaced by a renegotiation', async () => {
    const { url } = await startMember(clientFiles(certificates.server))
    const port = Number(new URL(url).port)
    const socket = connectTls({
      host: '127.0.0.1',
      port,
      rejectUnauthorized: false,
      maxVersion: 'TLSv1.2',
    })
    await once(socket, 'secureConnect')
    const outcome = await new Promise((resolve) => {
      socket.on('error', () => {}).on('close', () => resolve('closed'))
      socket.resume().renegotiate({}, () => resolve('renegotiated'))
    })
    expect(outcome).toBe('closed')
  })

  describeWithCurrentEtcd('in etcdctl', () => {
    async function isAccepted(files: FormFiles) {
      const { url, hasData } = await serve(files)
      const args = ['--endpoints', url, '--cacert', files.ca.certFile, '--dial-timeout=30s']
      const tool = { program: currentEtcd.etcdctl, first: [] }
      const etcdctl = new RunningCommand(tool, [...args, 'get', 'a'])
      return hasData.finally(() => etcdctl.signal('SIGKILL'))
    }

    const accepted = [
      ...Object.entries(ACCEPTED),
      ...Object.entries(ONLY_GO).map(([name, [, form]]) => [name, form] as const),
    ]
    const refused = [
      ...Object.entries(REFUSED).map(([name, [, form]]) => [name, form] as const),
      ...Object.entries(ONLY_OPENSSL),
    ]

    test.each(sampleCases(accepted, 4))('are accepted with %s', async (_, form) => {
      expect(await isAccepted(writer.write(form))).toBe(true)
    })

    test.each(sampleCases(refused, 4))('are refused with %s', async (_, form) => {
      expect(await isAccepted(writer.write(form))).toBe(false)
    })
  })
})
