/** TLS between members: each side of a connection verifies the other. */

import { X509Certificate } from 'node:crypto'
import { copyFileSync } from 'node:fs'
import { expect, test } from '@jest/globals'
import { findFreePorts } from '../../../server/host/network/free-port.js'
import {
  checkPeerAddress,
  findHostNames,
  type PeerResolver,
} from '../../../server/host/tls/peer-address.js'
import { type ServerOptions, startCluster, startServer } from '../../../server/index.js'
import type { Certificate } from '../../support/tools/certificates.js'
import {
  afterTest,
  canCallPeer,
  canWrite,
  describeTls,
  openChannel,
  peerFiles,
  recordWarnings,
  startMember,
} from '../../support/tools/tls-setup.js'

describeTls('peer URLs with TLS', (certificates) => {
  const { ca, server, expired, untrusted } = certificates
  const second = certificates.issue('second', 'IP:127.0.0.1')
  const elsewhere = certificates.issue('elsewhere', 'IP:127.0.0.2')
  const named = certificates.issue('named', 'DNS:localhost')
  const peerCrlFile = certificates.revoke('peers', [second]).derFile
  const refusals: [string, ServerOptions, Certificate, RegExp][] = [
    ['is untrusted', {}, untrusted, /issuer|unable to verify/i],
    ['has expired', {}, expired, /has.expired/i],
    ['is revoked', { peerCrlFile }, second, /serial \w+ revoked/],
    ['has another name', { peerCertAllowedCn: ['a', 'server'] }, second, /"second" is not one of/],
    [
      'is for another host',
      { peerCertAllowedHostname: ['localhost'] },
      second,
      /not valid for any/,
    ],
    ['is for another address', {}, elsewhere, /valid for IP Address:127.0.0.2/],
  ]

  async function listen(options: ServerOptions) {
    const member = await startMember({
      listenClientUrls: [],
      listenPeerUrls: ['https://127.0.0.1:0'],
      ...peerFiles(server, ca),
      ...options,
    })
    const accepts = (certificate?: Certificate) =>
      canCallPeer(openChannel(member.server.peerUrls[0]!, { ca: ca.cert, ...certificate }))
    return { ...member, accepts }
  }

  async function startPair(a: ServerOptions, b: ServerOptions, urls?: string[]) {
    urls ??= (await findFreePorts(2)).map((port) => `https://127.0.0.1:${port}`)
    const initialCluster = { a: [urls[0]!], b: [urls[1]!] }
    const start = async (name: 'a' | 'b', options: ServerOptions) => {
      const own = initialCluster[name]
      const member = await startServer({
        name,
        storage: 'memory',
        listenClientUrls: [],
        listenPeerUrls: own,
        initialAdvertisePeerUrls: own,
        initialCluster,
        heartbeatIntervalMs: 20,
        electionTimeoutMs: 200,
        ...options,
      })
      afterTest(() => member.stop())
      return member
    }
    await start('b', b)
    return start('a', a)
  }

  test.each(refusals)(
    'refuse a peer whose certificate %s',
    async (_, options, certificate, reason) => {
      const { accepts, waitForWarning } = await listen(options)
      expect(await accepts(certificate)).toBe(false)
      await waitForWarning(reason)
      expect(await accepts(server)).toBe(true)
    },
  )

  test.each(refusals)(
    'do not send to a peer whose certificate %s, until it is replaced',
    async (_, options, certificate, reason) => {
      const live = certificates.issue('live')
      const install = ({ certFile, keyFile }: Certificate) => {
        copyFileSync(certFile, live.certFile)
        copyFileSync(keyFile, live.keyFile)
      }
      install(certificate)
      const { log, waitForWarning } = recordWarnings()
      // The connections in the other direction have a valid certificate.
      const outgoing = { peerClientCertFile: server.certFile, peerClientKeyFile: server.keyFile }
      const member = await startPair(
        { ...peerFiles(server, ca), ...options, log },
        { ...peerFiles(live, ca), ...outgoing },
      )
      await waitForWarning(reason)
      install(server)
      await expect(member.ready()).resolves.toBeUndefined()
    },
  )

  test('verify the certificate of each connection', async () => {
    const { accepts } = await listen({})
    const results = []
    for (const certificate of [server, undefined, named, elsewhere])
      results.push(await accepts(certificate))
    expect(results).toEqual([true, false, true, false])
    const lenient = await listen({ peerSkipClientSanVerification: true })
    expect(await lenient.accepts(elsewhere)).toBe(true)
  })

  test.each([
    ['IP:10.0.0.1', '::ffff:10.0.0.1', true],
    ['IP:fe80::1', 'fe80::1%eth0', true],
    ['DNS:*.cluster.test', '10.0.0.1', true],
    ['DNS:*.cluster.test', '10.0.0.2', false],
    ['DNS:*.luster.test', '10.0.0.1', false],
    ['IP:10.0.0.9,DNS:unknown.test,DNS:m2.test', '10.0.0.2', true],
    ['DNS:m2.test', '10.0.0.1', false],
    ['email:a@b.test', '10.0.0.1', true],
  ])('match %s against the address %s: %s', async (hosts, remoteAddress, isAccepted) => {
    const unknown = () => Promise.reject(new Error('not found'))
    const resolver: PeerResolver = {
      namesOf: async (address) =>
        address === '10.0.0.1' ? ['box', 'm1.cluster.test.'] : unknown(),
      addressesOf: async (name) => (name === 'm2.test' ? ['10.0.0.3', '10.0.0.2'] : unknown()),
    }
    const certificate = new X509Certificate(certificates.issue('matched', hosts).cert)
    const result = checkPeerAddress(certificate, { remoteAddress, destroyed: false }, resolver)
    if (isAccepted) await expect(result).resolves.toBeUndefined()
    else await expect(result).rejects.toThrow(`connects from ${remoteAddress}`)
  })

  test('know every name that the hosts file gives to an address', () => {
    const file =
      '# 10.0.0.1 old\n10.0.0.1\tbox m1.test # m9.test\r\n10.0.0.10 m2.test\n 10.0.0.1 m3.test'
    expect(findHostNames(file, '10.0.0.1')).toEqual(['box', 'm1.test', 'm3.test'])
  })

  test('work on Unix sockets', async () => {
    const urls = ['a', 'b'].map((name) => `unixs://${certificates.directory}/${name}`)
    const member = await startPair(peerFiles(server, ca), peerFiles(named, ca), urls)
    await expect(member.ready()).resolves.toBeUndefined()
  })

  test('are used by startCluster', async () => {
    const cluster = await startCluster({ storage: 'memory', autoTls: true, peerAutoTls: true })
    afterTest(() => cluster.stop())
    for (const { peerUrls, clientUrls } of cluster.members) {
      expect(`${peerUrls} ${clientUrls}`).toMatch(/^https:.* https:/)
      expect(await canWrite(openChannel(clientUrls[0]!, { insecureSkipVerify: true }))).toBe(true)
    }
  })
})
