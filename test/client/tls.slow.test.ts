/** TLS: trusted authorities, client certificates, and the errors when something does not match. */

import { randomBytes } from 'node:crypto'
import { afterAll, beforeAll, expect, test } from '@jest/globals'
import type { ConnectOptions } from '../../client/index.js'
import { type ServerUnderTest, subject } from '../support/client/subject.js'
import { addUser, enableAuth, ROOT, removeAuth } from '../support/client/users.js'
import { expectFailure, takeEvents } from '../support/outcome.js'
import { ProcessCluster, type RunningCluster } from '../support/processes/process-cluster.js'
import { describeWithTools } from '../support/skip.js'
import {
  type Certificate,
  type Certificates,
  makeCertificates,
} from '../support/tools/certificates.js'
import { findTool } from '../support/tools/find-tool.js'

const openssl = findTool('openssl', 'OPENSSL_BIN')

/**
 * Timeout for calls. It is longer than a test may take, so a client that retries endlessly fails
 * the test.
 */
const TIMEOUT_MS = 120_000

describeWithTools({ openssl }, 'with certificates', () => subject('tls', declareTests))

function declareTests(plain: ServerUnderTest): void {
  const server = plain.kind.program!
  let certificates: Certificates
  /** Separate clusters, because their certificates differ. */
  let secure: RunningCluster
  let mutual: RunningCluster
  let other: RunningCluster

  beforeAll(async () => {
    certificates = makeCertificates(openssl!)
    const { ca, client } = certificates
    const serverCertFlags = ({ certFile, keyFile }: Certificate) => [
      ...['--cert-file', certFile, '--key-file', keyFile],
    ]
    const tls = { ca: ca.cert, cert: client.cert, key: client.key }
    const clientCertFlags = ['--client-cert-auth', '--trusted-ca-file', ca.certFile]
    ;[secure, mutual, other] = await Promise.all([
      ProcessCluster.start(1, { server, tls, flags: serverCertFlags(certificates.server) }),
      ProcessCluster.start(1, {
        server,
        tls,
        flags: [...serverCertFlags(certificates.server), ...clientCertFlags],
      }),
      ProcessCluster.start(1, {
        server,
        tls: { ...tls, serverName: 'other.example' },
        flags: serverCertFlags(certificates.other),
      }),
    ])
  }, 60_000)

  afterAll(async () => {
    await Promise.all([secure, mutual, other].map((cluster) => cluster?.stop()))
    certificates?.remove()
  }, 60_000)

  const client = ({ endpoints }: { endpoints: string[] }, options: ConnectOptions) =>
    plain.connect({ endpoints, env: {}, timeoutMs: TIMEOUT_MS, ...options })

  /**
   * Checks that a read, a write and a watch fail with `tls` before their timeout. Resolves with the
   * message of the read's error.
   */
  const rejection = async (cluster: { endpoints: string[] }, options: ConnectOptions) => {
    const one = client(cluster, options)
    const read = await expectFailure(one.kv.get('k'))
    expect(read.code).toBe('tls')
    expect(await expectFailure(one.kv.put('k', 'v'))).toMatchObject({
      code: 'tls',
      outcomeUnknown: false,
    })
    expect((await expectFailure(takeEvents(one.watch('k'), 1))).code).toBe('tls')
    return read.message
  }

  test('a server with a known authority is accepted, with the CA certificate given as text, bytes, a file or a variable', async () => {
    const { ca } = certificates
    const pem = Buffer.from(ca.cert).toString()
    for (const tls of [{ ca: ca.cert }, { ca: pem }, { caFile: ca.certFile }])
      await client(secure, { tls }).kv.put('k', 'v')
    for (const prefix of ['CONCLAVE', 'ETCDCTL'])
      await client(secure, { env: { [`${prefix}_CACERT`]: ca.certFile } }).kv.put('k', 'v')
    const host = secure.endpoints[0]!.replace('https://127.0.0.1', 'localhost')
    await client(secure, { endpoints: host, tls: { ca: ca.cert } }).kv.put('k', 'v')
    const watcher = client(secure, { tls: { ca: ca.cert } }).watch('k', { startRevision: 2 })
    const [event] = await takeEvents(watcher, 1)
    expect(event?.kv.text()).toBe('v')
  })

  test('an unknown authority is rejected, unless the client is configured to accept it', async () => {
    expect(await rejection(secure, { tls: true })).toMatch(/certificate/)
    await rejection(secure, { tls: { caFile: certificates.untrusted.certFile } })
    await client(secure, { tls: { insecureSkipVerify: true } }).kv.get('k')
    const env = { ETCDCTL_INSECURE_SKIP_TLS_VERIFY: 'true' }
    await client(secure, { env }).kv.get('k')
  })

  test('a certificate for another host is rejected, unless that name is configured', async () => {
    const ca = certificates.ca.cert
    expect(await rejection(other, { tls: { ca } })).toMatch(/valid for DNS:other.example/)
    await client(other, { tls: { ca, serverName: 'other.example' } }).kv.get('k')
  })

  test('metrics are read with the TLS settings of the client', async () => {
    const { ca, client: mine } = certificates
    const read = (cluster: RunningCluster, tls: ConnectOptions['tls']) =>
      client(cluster, { tls }).maintenance.memberMetrics(cluster.endpoints[0]!, [
        'etcd_server_has_leader',
      ])
    const tls = { ca: ca.cert, cert: mine.cert, key: mine.key }
    expect(await read(mutual, tls)).toEqual({ etcd_server_has_leader: 1 })
    await expect(read(other, tls)).rejects.toThrow(/valid for DNS:other.example/)
  })

  test('a server that requires client certificates accepts only those that its authority has signed', async () => {
    const { ca, client: mine, untrusted } = certificates
    expect(await rejection(mutual, { tls: { ca: ca.cert } })).toMatch(/client certificate/)
    const wrong = { ca: ca.cert, cert: untrusted.cert, key: untrusted.key }
    expect(await rejection(mutual, { tls: wrong })).toMatch(/client certificate/)
    const expired = { ca: ca.cert, cert: certificates.expired.cert, key: certificates.expired.key }
    expect(await rejection(mutual, { tls: expired })).toMatch(/expired|certificate/)
    const { certFile, keyFile } = mine
    await client(mutual, { tls: { ca: ca.cert, certFile, keyFile } }).kv.get('k')
    const env = {
      ETCDCTL_CACERT: ca.certFile,
      ETCDCTL_CERT: certFile,
      CONCLAVE_KEY: keyFile,
    }
    await client(mutual, { env }).kv.get('k')
  })

  test('an expired certificate is rejected', async () => {
    const { ca, expired } = certificates
    const late = await ProcessCluster.start(1, {
      server,
      tls: { insecureSkipVerify: true },
      flags: ['--cert-file', expired.certFile, '--key-file', expired.keyFile],
    })
    try {
      expect(await rejection(late, { tls: { ca: ca.cert } })).toMatch(/expired/)
    } finally {
      await late.stop()
    }
  }, 40_000)

  test('an endpoint with the wrong scheme is reported, for servers with and without TLS', async () => {
    const toTls = secure.endpoints[0]!.replace('https:', 'http:')
    expect(await rejection(secure, { endpoints: toTls })).toMatch(/begins with https:/)
    const toMutual = mutual.endpoints[0]!.replace('https:', 'http:')
    expect(await rejection(mutual, { endpoints: toMutual })).toMatch(/begins with https:/)
    const toPlain = plain.endpoints[0]!.replace('http:', 'https:')
    const tls = { ca: certificates.ca.cert }
    expect(await rejection(plain, { endpoints: toPlain, tls })).toMatch(/begins with http:/)
  })

  test('a working endpoint is found among others that fail', async () => {
    const ca = certificates.ca.cert
    const endpoints = [other, mutual, secure].flatMap((cluster) => cluster.endpoints)
    for (let first = 0; first < 3; first++) {
      const random = { next: () => first / 3, bytes: randomBytes }
      const one = client(secure, { endpoints, tls: { ca }, random })
      await one.kv.put('k', 'v')
      const [event] = await takeEvents(one.watch('k', { startRevision: 2 }), 1)
      expect(event?.kv.text()).toBe('v')
    }
  })

  test('missing files and invalid certificates are rejected', async () => {
    for (const tls of [{ caFile: '/nowhere/ca.pem' }, { ca: 'no certificate' }, { cert: 'alone' }])
      expect((await expectFailure(() => client(secure, { tls }))).code).toBe('invalid-argument')
  })

  test('a client has the permissions of the user that its certificate names', async () => {
    const { cert, key } = certificates.client
    const tls = { ca: certificates.ca.cert, cert, key }
    const admin = client(mutual, { tls })
    await addUser(admin, 'client', [['readwrite', { prefix: 'own/' }]])
    await enableAuth(admin)
    try {
      const one = client(mutual, { tls })
      const lease = await one.lease.grant(60)
      const { revision } = await one.kv.put('own/a', '1', { lease })
      expect(await one.lease.keepAliveOnce(lease.id)).toBe(60)
      expect(await takeEvents(one.watch('own/a', { startRevision: revision }), 1)).toHaveLength(1)
      expect((await expectFailure(one.kv.put('other', '1'))).code).toBe('permission-denied')
    } finally {
      await removeAuth(client(mutual, { tls, auth: ROOT }))
    }
  })
}
