/** etcdctl gets the same results from our server and from etcd, with each combination of TLS flags. */

import { describe, expect, test } from '@jest/globals'
import { findFreePorts } from '../../../server/host/network/free-port.js'
import {
  etcdServer,
  OUR_COMMAND,
  ProcessCluster,
  type ProcessClusterOptions,
  waitFor,
} from '../../support/processes/process-cluster.js'
import type { Certificate, Certificates } from '../../support/tools/certificates.js'
import { findEtcd, findTool } from '../../support/tools/find-tool.js'
import { afterTest, describeTls } from '../../support/tools/tls-setup.js'
import { EtcdctlProcess } from '../etcdctl-process.js'

const etcd = findEtcd()
const etcdctl = findTool('etcdctl', 'ETCDCTL_BIN')

/** Returns the last line of the output. */
async function run(endpoint: string, ...args: string[]): Promise<string> {
  const command = new EtcdctlProcess(
    etcdctl!,
    [endpoint],
    ['--command-timeout=20s', '--dial-timeout=20s', ...args],
  )
  await command.ended
  return command.lines.at(-1) ?? ''
}

async function start(size: number, options: ProcessClusterOptions): Promise<ProcessCluster> {
  const cluster = await ProcessCluster.start(size, options)
  afterTest(() => cluster.stop())
  return cluster
}

function declareTests(certificates: Certificates): void {
  const { ca, server, client, other, expired, untrusted } = certificates
  const crl = certificates.revoke('list', [other]).derFile
  const tls = { ...client, insecureSkipVerify: true }
  const trust = `--cacert=${ca.certFile}`
  const presenting = ({ certFile, keyFile }: Certificate) => [
    trust,
    `--cert=${certFile}`,
    `--key=${keyFile}`,
  ]
  const callers = {
    plain: [],
    withoutCa: [],
    unverified: ['--insecure-skip-tls-verify', '--insecure-transport=false'],
    anonymous: [trust],
    client: presenting(client),
    other: presenting(other),
    expired: presenting(expired),
    untrusted: presenting(untrusted),
  }
  const withTls = ['unverified', 'anonymous', 'client', 'other', 'expired', 'untrusted']
  const files = [`--cert-file=${server.certFile}`, `--key-file=${server.keyFile}`]
  const withCa = [...files, `--trusted-ca-file=${ca.certFile}`]
  const mutual = [...withCa, '--client-cert-auth']
  const peerMutual = mutual.map((flag) => flag.replace('--', '--peer-'))
  const toPlain = (url: string) => url.replace('https:', 'http:')

  describe.each([
    ['conclave', OUR_COMMAND],
    ['etcd', etcdServer(etcd!)],
  ])('on %s', (_, program) => {
    test.each<[string, ProcessClusterOptions, string[]]>([
      ['a certificate', { tls, flags: files }, withTls],
      ['auto TLS', { tls, flags: ['--auto-tls'] }, ['unverified']],
      ['a trusted authority', { tls, flags: withCa }, ['client', 'other']],
      ['a revocation list', { tls, flags: [...mutual, `--client-crl-file=${crl}`] }, ['client']],
      [
        'an allowed host',
        { tls, flags: [...mutual, '--client-cert-allowed-hostname=client'] },
        ['client'],
      ],
      [
        'one cipher suite',
        { tls, flags: [...mutual, '--cipher-suites=TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256'] },
        ['client', 'other'],
      ],
      ['no TLS', {}, ['plain']],
    ])('client URLs with %s', async (_, options, accepted) => {
      const plainUrl = toPlain((await start(1, { server: program, ...options })).endpoints[0]!)
      await Promise.all(
        Object.entries(callers).map(async ([name, flags]) => {
          const url = name === 'plain' ? plainUrl : plainUrl.replace('http:', 'https:')
          const isAccepted = accepted.includes(name)
          // etcdctl repeats a failed handshake until its timeout.
          const timeouts = isAccepted ? [] : ['--command-timeout=1s', '--dial-timeout=1s']
          const output = await run(url, ...flags, ...timeouts, 'put', name, '1')
          expect([name, output]).toEqual([
            name,
            isAccepted ? 'OK' : expect.stringMatching(/^Error: .*deadline exceeded/),
          ])
        }),
      )
    })

    test.each<[string, string[], string[], string[]]>([
      [
        'mutual TLS, and clients without TLS',
        [...peerMutual, '--peer-cert-allowed-cn=server'],
        [],
        [],
      ],
      [
        'mutual TLS, like the clients',
        [...peerMutual, '--peer-cert-allowed-hostname=localhost', `--peer-crl-file=${crl}`],
        mutual,
        callers.client,
      ],
      ['auto TLS, like the clients', ['--peer-auto-tls'], ['--auto-tls'], callers.unverified],
    ])('three peers with %s', async (_, peerFlags, clientFlags, caller) => {
      const flags = [...peerFlags, ...clientFlags]
      const { endpoints } = await start(3, {
        server: program,
        peerTls: true,
        flags,
        ...(clientFlags.length > 0 && { tls }),
      })
      expect(await run(endpoints[0]!, ...caller, 'put', 'a', 'replicated')).toBe('OK')
      for (const url of endpoints) expect(await run(url, ...caller, 'get', 'a')).toBe('replicated')
    })

    test('client URLs with and without TLS side by side', async () => {
      const plainUrl = `http://127.0.0.1:${(await findFreePorts(1))[0]}`
      const flags = (url: string) => [...mutual, `--listen-client-urls=${url},${plainUrl}`]
      const { endpoints } = await start(1, { server: program, tls, flags })
      expect(await run(plainUrl, 'put', 'a', 'shared')).toBe('OK')
      expect(await run(endpoints[0]!, ...callers.client, 'get', 'a')).toBe('shared')
    })

    test('a member with an https peer URL is added and updated', async () => {
      const cluster = await start(1, { server: program, peerTls: true, flags: peerMutual })
      const url = cluster.endpoints[0]!
      const added = await cluster.prepareMember()
      expect(await run(url, 'member', 'add', added.name, `--peer-urls=${added.peerUrl}`)).toContain(
        '"existing"',
      )
      added.start()
      await cluster.leader(true)
      const update = ['member', 'update', (await added.id()).toString(16)]
      expect(
        await run(url, ...update, `--peer-urls=${added.peerUrl.replace('127.0.0.1', 'localhost')}`),
      ).toContain('updated in cluster')
      await waitFor('a write', async () => (await run(added.endpoint, 'put', 'a', '1')) === 'OK')
    })

    test.each([
      ['is the user with --client-cert-auth', mutual, /^OK$/, /permission denied/],
      ['is no user without it', withCa, /user name is empty/, /user name is empty/],
    ])('the common name %s', async (_, flags, asRoot, asOther) => {
      const url = (await start(1, { server: program, tls, flags })).endpoints[0]!
      const root = presenting(certificates.issue('root'))
      await run(url, ...root, 'user', 'add', 'root:secret')
      expect(await run(url, ...root, 'auth', 'enable')).toBe('Authentication Enabled')
      expect(await run(url, ...root, 'put', 'a', '1')).toMatch(asRoot)
      expect(await run(url, ...callers.other, 'put', 'a', '1')).toMatch(asOther)
    })
  })
}

describeTls('etcdctl with TLS', declareTests, { etcd, etcdctl })
