/** Users on server processes: JSON web tokens, certificates, and where secrets must not appear. */

import { chmod, readdir, readFile, stat } from 'node:fs/promises'
import { join } from 'node:path'
import { inspect } from 'node:util'
import { afterAll, afterEach, expect, jest, test } from '@jest/globals'
import { GrpcTransport } from '../../client/host/transport-grpc.js'
import { type Client, type ConnectOptions, connect } from '../../client/index.js'
import { Auth, KV } from '../../client/wire/methods.js'
import { enableUsers, ROOT, USER } from '../support/auth/enable-users.js'
import { JWT_SECRET, JwtFiles } from '../support/auth/jwt-files.js'
import { put, range } from '../support/model/requests.js'
import { takeEvents } from '../support/outcome.js'
import {
  ProcessCluster,
  type ProcessClusterOptions,
  waitFor,
} from '../support/processes/process-cluster.js'
import { testWithTools } from '../support/skip.js'
import { makeCertificates } from '../support/tools/certificates.js'
import { findTool } from '../support/tools/find-tool.js'

jest.setTimeout(120_000)

const files = new JwtFiles()
const JWT = files.createOption('HS256')
const openssl = findTool('openssl', 'OPENSSL_BIN')

let cluster: ProcessCluster
let tls: Pick<ProcessClusterOptions, 'tls'>
const opened: { close(): void }[] = []

afterEach(async () => {
  for (const each of opened.splice(0)) each.close()
  await cluster?.stop()
})
afterAll(() => files.remove())

async function start(size: number, flags: string[], options: typeof tls = {}): Promise<void> {
  tls = options
  cluster = await ProcessCluster.start(size, { flags: ['--bcrypt-cost=4', ...flags], ...tls })
  await enableUsers({ endpoints: cluster.endpoints, ...tls })
}

function openClient(options: ConnectOptions = {}): Client {
  const client = connect({
    endpoints: cluster.endpoints,
    env: {},
    timeoutMs: 30_000,
    ...tls,
    ...options,
  })
  opened.push(client)
  return client
}

function openChannel(endpoint = cluster.endpoints[0]!) {
  const channel = new GrpcTransport().connect(endpoint, tls)
  opened.push(channel)
  return channel
}

async function login({ username: name, password } = USER): Promise<string> {
  return (await openChannel().call(Auth.authenticate, { name, password })).token
}

function canRead(token: string, endpoint?: string): Promise<boolean> {
  return openChannel(endpoint)
    .call(KV.range, range('app/a'), { metadata: { token } })
    .then(
      () => true,
      () => false,
    )
}

/** Writes, reads, watches and renews a lease. */
async function useAllStreams(client: Client, key: string): Promise<void> {
  const watcher = client.watch(key)
  await watcher.created
  const lease = await client.lease.grant(600)
  await client.kv.put(key, 'v', { lease: lease.id })
  await client.lease.keepAliveOnce(lease.id)
  expect(await client.kv.get(key)).toBeDefined()
  expect(await takeEvents(watcher, 1)).toHaveLength(1)
}

test('all members accept a JSON web token, also after a restart', async () => {
  await start(3, [`--auth-token=${JWT}`])
  const token = await login()
  for (const endpoint of cluster.endpoints) expect(await canRead(token, endpoint)).toBe(true)
  await cluster.restart(true)
  await waitFor('a read with the token', () => canRead(token))
})

test('a client continues when its JSON web token is outdated or expires, until its user is deleted', async () => {
  await start(1, [`--auth-token=${JWT},ttl=4s`])
  const [client, root] = [openClient({ auth: USER }), openClient({ auth: ROOT })]
  const watcher = client.watch('app/expired')
  await useAllStreams(client, 'app/first')
  await root.auth.roles.add('other')
  await useAllStreams(client, 'app/outdated')
  const token = await login()
  await waitFor('the expiry', async () => !(await canRead(token)))
  await useAllStreams(client, 'app/expired')
  expect(await takeEvents(watcher, 1)).toHaveLength(1)
  const last = client.watch('app/last')
  await last.created
  await root.auth.users.delete(USER.username)
  await root.kv.put('app/last', 'v')
  await expect(takeEvents(last, 1)).rejects.toThrow(/permission denied/)
})

testWithTools(
  { openssl },
  'the common name of a certificate is the user of calls, streams and pipelines',
  async () => {
    const { ca, server, client, remove } = makeCertificates(openssl!)
    opened.push({ close: remove })
    const flags = [
      `--cert-file=${server.certFile}`,
      `--key-file=${server.keyFile}`,
      `--trusted-ca-file=${ca.certFile}`,
      '--client-cert-auth',
    ]
    await start(1, flags, { tls: { ca: ca.cert, cert: client.cert, key: client.key } })
    for (const pipeline of ['require', 'off'] as const) {
      const user = openClient({ pipeline })
      await useAllStreams(user, `app/${pipeline}`)
      await expect(user.kv.put('other', 'v')).rejects.toThrow(/permission denied/)
      await expect(user.kv.get('other')).rejects.toThrow(/permission denied/)
      await expect(takeEvents(user.watch('other'), 1)).rejects.toThrow(/permission denied/)
      // A token takes precedence over the certificate.
      await openClient({ auth: ROOT }).auth.users.changePassword(USER.username, 'new')
      await useAllStreams(user, `app/${pipeline}/again`)
    }
    expect(await canRead('invalid.1')).toBe(false)
  },
)

test.each([
  ['simple tokens', 'simple'],
  ['JSON web tokens', JWT],
])('no secret is in the debug log, an error or the data directory: %s', async (_, option) => {
  await start(1, [`--auth-token=${option}`, '--log-level=debug'])
  const member = cluster.members[0]!
  const { users } = openClient({ auth: ROOT }).auth
  const token = await login()
  await openChannel().call(KV.put, put('app/stored', ''), { metadata: { token } })
  await users.changePassword(USER.username, 'password-of-change')
  const failures = await Promise.allSettled([
    openChannel().call(KV.put, put('app/a', ''), { metadata: { token } }),
    openChannel().call(KV.put, put('app/a', ''), { metadata: { authorization: `${token}x` } }),
    openClient({ auth: USER }).kv.get('app/a'),
    users.add(ROOT.username, 'password-of-duplicate'),
    users.add('long', 'password-of-long'.repeat(5)),
    users.changePassword('nobody', 'password-of-nobody'),
  ])
  expect(failures.filter(({ status }) => status !== 'rejected')).toEqual([])
  await member.end('SIGTERM')
  const data = await readAllFiles(member.dataDir)
  expect(data.includes('app/stored')).toBe(true)
  await member.waitForLog('"level":"info"')
  const output = member.stderr + inspect(failures, { depth: null })
  const secretPart = token.split('.').at(option === JWT ? -1 : 0)!
  const secrets = ['password-of-', JWT_SECRET.trim(), secretPart]
  expect([...secrets, '$2a$'].filter((secret) => output.includes(secret))).toEqual([])
  expect(secrets.filter((secret) => data.includes(secret))).toEqual([])
})

async function readAllFiles(directory: string): Promise<Buffer> {
  const entries = await readdir(directory, { recursive: true, withFileTypes: true })
  const paths = entries
    .filter((each) => each.isFile())
    .map((each) => join(each.parentPath, each.name))
  return Buffer.concat(await Promise.all(paths.map((path) => readFile(path))))
}

test('a new data directory has mode 0700, and a wider mode causes a warning at the start', async () => {
  cluster = await ProcessCluster.start(1)
  const member = cluster.members[0]!
  for (const path of [member.dataDir, join(member.dataDir, 'member')])
    expect((await stat(path)).mode & 0o777).toBe(0o700)
  expect(member.stderr).not.toContain('chmod')
  await chmod(member.dataDir, 0o755)
  await cluster.restart()
  await waitFor('the warning', () =>
    /"mode":"755".*chmod 700|chmod 700.*"mode":"755"/.test(member.stderr),
  )
})
