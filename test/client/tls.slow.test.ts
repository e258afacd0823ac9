/** TLS: trusted authorities, client certificates, and the errors when something does not match. */

import { afterAll, beforeAll, expect, test } from '@jest/globals'
import { findFreePorts } from '../../server/host/network/free-port.js'
import type { ServerKind } from '../support/client/server-kind.js'
import { subject } from '../support/client/subject.js'
import { addUser, enableAuth, ROOT, removeAuth } from '../support/client/users.js'
import { expectFailure, takeEvents } from '../support/outcome.js'
import { describeWithTools } from '../support/skip.js'
import {
  type Certificate,
  type Certificates,
  makeCertificates,
} from '../support/tools/certificates.js'
import { findTool } from '../support/tools/find-tool.js'

const openssl = findTool('openssl', 'OPENSSL_BIN')
let certificates: Certificates
/** TLS ports of our server and of etcd, which run at the same time. */
let ports: number[] = []
const portOf = ({ name }: ServerKind) => ports[name === 'etcd' ? 1 : 0]
const secureUrl = (kind: ServerKind) => `https://127.0.0.1:${portOf(kind)}`

/** Returns the TLS flags of a member. Members also listen without TLS, for the readiness check. */
function flagsWith(of: () => Certificate, more: () => readonly string[] = () => []) {
  return (endpoint: string, kind: ServerKind) => [
    `--listen-client-urls=${endpoint},${secureUrl(kind)}`,
    `--advertise-client-urls=${secureUrl(kind)}`,
    ...[`--cert-file=${of().certFile}`, `--key-file=${of().keyFile}`, ...more()],
  ]
}

describeWithTools({ openssl }, 'with certificates', () => {
  beforeAll(async () => {
    certificates = makeCertificates(openssl!)
    ports = await findFreePorts(2)
  })
  afterAll(() => certificates.remove())

  subject(
    'tls',
    (server) => {
      const trusting = () =>
        server.connect({
          endpoints: secureUrl(server.kind),
          tls: { caFile: certificates.ca.certFile },
        })

      test('calls and streams work with the CA certificate from a file or as bytes', async () => {
        const one = trusting()
        const { revision } = await one.kv.put(`${server.keyPrefix}a`, '1')
        const [event] = await takeEvents(
          one.watch(`${server.keyPrefix}a`, { startRevision: revision }),
          1,
        )
        expect(event?.kv.text()).toBe('1')
        const other = server.connect({
          endpoints: `localhost:${portOf(server.kind)}`,
          tls: { ca: certificates.ca.cert },
        })
        expect((await other.kv.get(`${server.keyPrefix}a`))?.text()).toBe('1')
      })

      test('a server with an untrusted certificate is rejected with the code tls, and nothing is written', async () => {
        for (const tls of [{ caFile: certificates.untrusted.certFile }, true])
          expect(
            await expectFailure(
              server.connect({ endpoints: secureUrl(server.kind), tls }).kv.put('a', 'b'),
            ),
          ).toMatchObject({ code: 'tls', outcomeUnknown: false })
      })

      test('calls fail with the code tls if only the client or only the server uses TLS', async () => {
        const [plain] = server.endpoints
        const toPlain = server.connect({
          endpoints: plain!.replace('http:', 'https:'),
          tls: { caFile: certificates.ca.certFile },
        })
        expect((await expectFailure(toPlain.kv.get('a'))).code).toBe('tls')
        const toSecure = server.connect({
          endpoints: secureUrl(server.kind).replace('https:', 'http:'),
        })
        expect((await expectFailure(toSecure.kv.get('a'))).code).toBe('tls')
      })

      test('missing files and invalid certificates are rejected', async () => {
        const tls = { caFile: '/nowhere/ca.pem' }
        for (const wrong of [tls, { ca: 'no certificate' as never }, { cert: 'alone' as never }])
          expect(
            (
              await expectFailure(() =>
                server.connect({ endpoints: secureUrl(server.kind), tls: wrong }),
              )
            ).code,
          ).toBe('invalid-argument')
      })
    },
    { flags: flagsWith(() => certificates.server) },
  )

  subject(
    'mutual tls',
    (server) => {
      const withCertificate = ({ certFile, keyFile }: Certificate) => {
        const tls = { caFile: certificates.ca.certFile, certFile, keyFile }
        return server.connect({ endpoints: secureUrl(server.kind), tls })
      }

      test('a client presents its certificate', async () => {
        const one = withCertificate(certificates.client)
        await one.kv.put(`${server.keyPrefix}a`, '1')
        expect((await one.kv.get(`${server.keyPrefix}a`))?.text()).toBe('1')
      })

      test('a client has the permissions of the user that its certificate names', async () => {
        await addUser(server.client, 'client', [['readwrite', { prefix: server.keyPrefix }]])
        await enableAuth(server.client)
        try {
          const one = withCertificate(certificates.client)
          const key = `${server.keyPrefix}a`
          const lease = await one.lease.grant(60)
          const { revision } = await one.kv.put(key, '1', { lease })
          expect(await one.lease.keepAliveOnce(lease.id)).toBe(60)
          expect(await takeEvents(one.watch(key, { startRevision: revision }), 1)).toHaveLength(1)
          expect((await expectFailure(one.kv.put('other', '1'))).code).toBe('permission-denied')
        } finally {
          await removeAuth(server.connect({ auth: ROOT }))
        }
      })

      test('a client without a certificate, or with an expired one, gets an error that says so', async () => {
        const without = server.connect({
          endpoints: secureUrl(server.kind),
          tls: { caFile: certificates.ca.certFile },
        })
        expect((await expectFailure(without.kv.put('a', 'b'))).code).toBe('tls')
        const error = await expectFailure(withCertificate(certificates.expired).kv.get('a'))
        expect(error.code).toBe('tls')
        expect(error.message).toMatch(/expired|certificate/)
      })
    },
    {
      flags: flagsWith(
        () => certificates.server,
        () => ['--client-cert-auth', `--trusted-ca-file=${certificates.ca.certFile}`],
      ),
    },
  )

  subject(
    'a server whose certificate has expired',
    (server) => {
      test('is rejected', async () => {
        const one = server.connect({
          endpoints: secureUrl(server.kind),
          tls: { caFile: certificates.ca.certFile },
        })
        const error = await expectFailure(one.kv.put('a', 'b'))
        expect(error).toMatchObject({ code: 'tls', outcomeUnknown: false })
        expect(error.message).toContain('expired')
      })
    },
    { flags: flagsWith(() => certificates.expired) },
  )
})
