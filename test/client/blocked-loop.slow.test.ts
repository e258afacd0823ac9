/** Leases and calls while the real event loop is blocked, with TLS and users. */

import { copyFileSync } from 'node:fs'
import { join } from 'node:path'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { afterAll, beforeAll, expect, test } from '@jest/globals'
import type { Client, ConnectOptions } from '../../client/index.js'
import { findFreePorts } from '../../server/host/network/free-port.js'
import type { ServerKind } from '../support/client/server-kind.js'
import { subject } from '../support/client/subject.js'
import { addUser, enableAuth, ROOT, removeAuth } from '../support/client/users.js'
import { blockEventLoop } from '../support/clock/block-event-loop.js'
import { describeWithTools } from '../support/skip.js'
import { type Certificates, makeCertificates } from '../support/tools/certificates.js'
import { findTool } from '../support/tools/find-tool.js'

const TTL_SECONDS = 5
const BLOCK_MS = 7_000

const openssl = findTool('openssl', 'OPENSSL_BIN')
let certificates: Certificates
let ports: number[] = []
const getSecureUrl = ({ name }: ServerKind) => `https://127.0.0.1:${ports[name === 'etcd' ? 1 : 0]}`

async function hold(client: Client, key: string) {
  const lease = await client.lease.grant(TTL_SECONDS)
  const alive = client.lease.keepAlive(lease, { blockedMsMax: 60_000 })
  await client.kv.put(key, '', { lease })
  return () => alive.aliveUntilMs! > client.clock.now()
}

describeWithTools({ openssl }, 'with certificates', () => {
  beforeAll(async () => {
    certificates = makeCertificates(openssl!)
    ports = await findFreePorts(3)
  })
  afterAll(() => certificates.remove())

  subject(
    'a blocked event loop',
    (server) => {
      test('fails no call, and keeps the leases of all clients that trust the server', async () => {
        const { keyPrefix: prefix } = server
        const { ca, client: own, untrusted, directory } = certificates
        const auth = await addUser(server.client, 'app', [['readwrite', { prefix }]])
        const refused = await addUser(server.client, 'other', [['readwrite', { prefix }]])
        await enableAuth(server.client)
        const root = server.connect({ auth: ROOT })
        const caFile = join(directory, 'replaced.pem')
        copyFileSync(ca.certFile, caFile)
        const endpoints = getSecureUrl(server.kind)
        const tls = { caFile: ca.certFile, certFile: own.certFile, keyFile: own.keyFile }
        const variants: Record<string, ConnectOptions> = {
          'dead endpoint': { auth, endpoints: [`127.0.0.1:${ports[2]}`, ...server.endpoints] },
          'old token': { auth: refused },
          tls: { auth, endpoints, tls },
          'untrusted now': { auth, endpoints, tls: { ...tls, caFile } },
        }
        const beliefs = await Promise.all(
          Object.entries(variants).map(([name, options]) =>
            hold(server.connect(options), `${prefix}held/${name}`),
          ),
        )
        copyFileSync(untrusted.certFile, caFile)
        await root.auth.users.changePassword(refused.username, refused.password)

        const limit = { timeoutMs: 5_000 }
        const calls: Promise<unknown>[] = []
        // The block meets each of these calls at another step.
        for (let turn = 0; turn < 4; turn++) {
          calls.push(server.connect(variants.tls).kv.put(`${prefix}a`, '', limit))
          calls.push(root.kv.put(`${prefix}b`, Buffer.alloc(500_000), limit))
          calls.push(root.kv.get(`${prefix}a`, limit))
          await nextTurn()
        }
        blockEventLoop(BLOCK_MS)

        expect(beliefs.map((isBelieved) => isBelieved())).toEqual([true, true, true, false])
        await Promise.all(calls)
        for (const name of ['dead endpoint', 'old token', 'tls'])
          expect(await root.kv.get(`${prefix}held/${name}`)).toBeDefined()
        await removeAuth(root)
      })
    },
    {
      flags: (endpoint, kind) => [
        `--listen-client-urls=${endpoint},${getSecureUrl(kind)}`,
        `--cert-file=${certificates.server.certFile}`,
        `--key-file=${certificates.server.keyFile}`,
        `--trusted-ca-file=${certificates.ca.certFile}`,
        '--client-cert-auth',
        '--bcrypt-cost=4',
      ],
    },
  )
})
