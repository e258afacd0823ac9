/** TLS on client URLs: which clients are accepted, and files that change while the member runs. */

import { once } from 'node:events'
import { copyFileSync, readFileSync, statSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { type ConnectionOptions, connect } from 'node:tls'
import { expect, test } from '@jest/globals'
import type { TlsOptions } from '../../../client/host/transport.js'
import { findFreePorts } from '../../../server/host/network/free-port.js'
import {
  afterTest,
  canWrite,
  clientFiles,
  describeTls,
  openChannel,
  startMember,
} from '../../support/tools/tls-setup.js'

describeTls('client URLs with TLS', (certificates) => {
  const { ca, server, client, other, expired, untrusted, directory } = certificates
  const mutual = { ...clientFiles(server), trustedCaFile: ca.certFile }
  const open = (url: string, tls: TlsOptions = {}) => openChannel(url, { ca: ca.cert, ...tls })
  const copy = (from: string, name: string) => {
    copyFileSync(from, join(directory, name))
    return join(directory, name)
  }

  async function handshake(url: string, options: ConnectionOptions) {
    const socket = connect({
      host: '127.0.0.1',
      port: Number(new URL(url).port),
      ca: Buffer.from(ca.cert),
      ...options,
    })
    afterTest(() => socket.destroy())
    await once(socket, 'secureConnect')
    return socket
  }

  test('refuse an expired certificate, and log the reason', async () => {
    const { url, waitForWarning } = await startMember(mutual)
    expect(await canWrite(open(url, expired))).toBe(false)
    await waitForWarning(/127\.0\.0\.1.*has expired/)
    expect(await canWrite(open(url, client))).toBe(true)
  })

  test('enforce the current revocation list on every listener', async () => {
    const clientCrlFile = certificates.revoke('current', []).pemFile
    const listenClientUrls = ['https://127.0.0.1:0', `unixs://${directory}/socket`]
    const member = await startMember({ ...mutual, clientCrlFile, listenClientUrls })
    const write = (tls: TlsOptions) =>
      Promise.all(member.server.clientUrls.map((url) => canWrite(open(url, tls))))
    expect(await write(client)).toEqual([true, true])
    certificates.revoke('current', [client])
    expect(await write(client)).toEqual([false, false])
    expect(await write(other)).toEqual([true, true])
    await member.waitForWarning(/certificate serial \w+ revoked/)
    const list = readFileSync(clientCrlFile)
    writeFileSync(clientCrlFile, list.subarray(0, 100))
    expect(await write(other)).toEqual([false, false])
    // Logged although another handshake has just failed.
    await member.waitForWarning(new RegExp(clientCrlFile))
    writeFileSync(clientCrlFile, list)
    expect(await write(other)).toEqual([true, true])
  })

  test('accept the certificates of an intermediate authority until it is revoked', async () => {
    const authority = certificates.issueAuthority('intermediate')
    const leaf = certificates.issue('leaf', undefined, authority)
    const chain = { key: leaf.key, cert: Buffer.concat([leaf.cert, other.cert, authority.cert]) }
    const { url } = await startMember({
      ...mutual,
      clientCrlFile: certificates.revoke('chain', []).derFile,
    })
    expect(await canWrite(open(url, chain))).toBe(true)
    certificates.revoke('chain', [authority])
    expect(await canWrite(open(url, chain))).toBe(false)
    const withoutRoot = await startMember({ ...mutual, trustedCaFile: authority.certFile })
    expect(await canWrite(open(withoutRoot.url, leaf))).toBe(true)
    expect(await canWrite(open(withoutRoot.url, client))).toBe(false)
  })

  test('use a renewed certificate once it is complete, and keep open connections', async () => {
    const files = {
      certFile: copy(server.certFile, 'live.pem'),
      keyFile: copy(server.keyFile, 'live.key'),
    }
    const { url, waitForWarning } = await startMember(files)
    // This channel could not connect again: the new certificate is for another host.
    const early = open(url)
    expect(await canWrite(early)).toBe(true)
    for (const length of [0, 200, other.cert.length]) {
      writeFileSync(files.certFile, other.cert.subarray(0, length))
      expect(await canWrite(open(url))).toBe(true)
    }
    await waitForWarning(/cannot reload the TLS files.*live\.pem/)
    writeFileSync(files.keyFile, other.key)
    expect(await canWrite(open(url))).toBe(false)
    expect(await canWrite(open(url, { serverName: 'other.example' }))).toBe(true)
    expect(await canWrite(early)).toBe(true)
  })

  test('trust the authorities that the file contains now', async () => {
    const { url } = await startMember({
      ...mutual,
      trustedCaFile: copy(ca.certFile, 'live-ca.pem'),
    })
    expect(await canWrite(open(url, untrusted))).toBe(false)
    copy(join(directory, 'other-ca.pem'), 'live-ca.pem')
    expect(await canWrite(open(url, untrusted))).toBe(true)
    expect(await canWrite(open(url, client))).toBe(false)
  })

  test('can share their port with a URL without TLS', async () => {
    const [port] = await findFreePorts(1)
    const listenClientUrls = [`https://127.0.0.1:${port}`, `http://127.0.0.1:${port}`]
    const member = await startMember({ ...mutual, listenClientUrls })
    expect(member.server.clientUrls).toEqual(listenClientUrls)
    for (const url of listenClientUrls) expect(await canWrite(open(url, client))).toBe(true)
  })

  const cbc = { maxVersion: 'TLSv1.2', ciphers: 'ECDHE-ECDSA-AES128-SHA' } as const

  test('refuse old versions and weak cipher suites by default', async () => {
    const { url } = await startMember(clientFiles(server))
    const old = { minVersion: 'TLSv1', maxVersion: 'TLSv1.1', ciphers: 'ALL:@SECLEVEL=0' } as const
    await expect(handshake(url, old)).rejects.toThrow(/alert protocol version/)
    await expect(handshake(url, cbc)).rejects.toThrow(/alert handshake failure/)
    expect((await handshake(url, {})).getProtocol()).toBe('TLSv1.3')
  })

  test('use the configured versions and cipher suites', async () => {
    const newest = await startMember({ ...clientFiles(server), tlsMinVersion: 'TLS1.3' })
    await expect(handshake(newest.url, { maxVersion: 'TLSv1.2' })).rejects.toThrow(/version/)
    const cipherSuites = ['TLS_ECDHE_ECDSA_WITH_AES_128_CBC_SHA']
    const { url } = await startMember({
      ...clientFiles(server),
      tlsMaxVersion: 'TLS1.2',
      cipherSuites,
    })
    expect((await handshake(url, {})).getCipher().standardName).toBe(cipherSuites[0])
  })

  test('do not resume sessions, which would skip verification', async () => {
    const { url } = await startMember(mutual)
    const identity = { cert: Buffer.from(client.cert), key: Buffer.from(client.key) }
    const [session] = await once((await handshake(url, identity)).resume(), 'session')
    expect((await handshake(url, { ...identity, session })).isSessionReused()).toBe(false)
  })

  test('keep a self-signed certificate across restarts until it expires', async () => {
    const dataDir = join(directory, 'data')
    const path = (name: string) => join(dataDir, 'fixtures/client', name)
    const run = async () => {
      const member = await startMember({ autoTls: true, storage: 'disk', dataDir })
      const cert = readFileSync(path('cert.pem'))
      expect(await canWrite(open(member.url, { ca: cert }))).toBe(true)
      await member.server.stop()
      return cert
    }
    const first = await run()
    expect(statSync(path('key.pem')).mode & 0o777).toBe(0o600)
    expect(await run()).toEqual(first)
    writeFileSync(path('cert.pem'), expired.cert)
    writeFileSync(path('key.pem'), expired.key)
    expect(await run()).not.toEqual(expired.cert)
  })
})
