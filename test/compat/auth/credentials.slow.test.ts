/** How our command gets its credentials: from a terminal, a pipe, a token or a certificate. */

import { afterAll, beforeAll, describe, expect, jest, test } from '@jest/globals'
import { type Client, connect } from '../../../client/index.js'
import { Auth } from '../../../client/wire/methods.js'
import {
  COMMAND,
  etcdServer,
  ProcessCluster,
  waitFor,
} from '../../support/processes/process-cluster.js'
import { describeWithTools } from '../../support/skip.js'
import { type Certificates, makeCertificates } from '../../support/tools/certificates.js'
import { RunningCommand, type RunOptions, run } from '../../support/tools/command-run.js'
import { findEtcd, findTool } from '../../support/tools/find-tool.js'
import { conclave } from '../../support/tools/own-command.js'
import { endpointsFlag } from '../compared-clusters.js'
import { findEtcdctl, startMember } from './steps.js'

const script = process.platform === 'linux' ? findTool('script', 'SCRIPT_BIN') : undefined
const openssl = findTool('openssl', 'OPENSSL_BIN')
const etcd = findEtcd()
const etcdctl = findEtcdctl()

jest.setTimeout(120_000)

let cluster: ProcessCluster
let root: Client

const runOurs = (line: string, options?: RunOptions) =>
  run(conclave, [endpointsFlag(cluster.endpoints), ...line.split(' ')], options)
const logIn = async (name: string, password: string) =>
  (await root.rpc(Auth.authenticate, { name, password })).token

beforeAll(async () => {
  cluster = await startMember()
  root = connect({ endpoints: cluster.endpoints, auth: { username: 'root', password: 'pw' } })
  await root.auth.users.add('root', 'pw')
  await root.auth.users.grantRole('root', 'root')
  await root.auth.enable()
})
afterAll(async () => {
  root?.close()
  await cluster?.stop()
})

describeWithTools({ script }, 'on a terminal', () => {
  /** Types an answer after each prompt. Resolves with the screen, which ends with the echo mode. */
  async function type(line: string, ...answers: string[]): Promise<string> {
    const command = `"$NODE" "$COMMAND" ${endpointsFlag(cluster.endpoints)} ${line}`
    const shell = `${command}; echo "exit $?"; stty -a | grep -ow -- '-\\?echo'`
    const env = { NODE: process.execPath, COMMAND, SHELL: '/bin/sh' }
    const terminal = new RunningCommand(
      { program: script!, first: ['-qc'] },
      [shell, '/dev/null'],
      env,
    )
    for (const [i, answer] of answers.entries()) {
      await waitFor('a prompt', async () => terminal.stdout.split(': ').length > i + 1)
      terminal.write(answer)
    }
    return (await terminal.ended).stdout.replaceAll('\r', '')
  }

  test('passwords are hidden and can be corrected', async () => {
    expect(await type('--user=root user add ann', 'grüö\x7fn\r', 'x\x15grün\r', 'pw\r')).toBe(
      'Password of ann: \nType password of ann again for confirmation: \nPassword: \nUser ann created\nexit 0\necho\n',
    )
    expect(await logIn('ann', 'grün')).not.toBe('')
  })

  test('Ctrl-C ends the command and restores the echo', async () => {
    expect(await type('--user=root user list', 'p\x03')).toMatch(/^Password: \s*exit 130\necho\n$/)
  })
})

describe('from a pipe', () => {
  test('the command ends although the pipe stays open', async () => {
    const command = new RunningCommand(conclave, [
      endpointsFlag(cluster.endpoints),
      '--user=root',
      'get',
      'none',
    ])
    command.write('\ufeffpw\r\n')
    expect(await command.ended).toEqual({ stdout: 'Password: \n', stderr: '', code: 0 })
  })

  test.each([
    ['UTF-16', Buffer.from('pw\n', 'utf16le')],
    ['longer than 4096 bytes', 'x'.repeat(5000)],
  ])('a password that is %s is refused', async (reason, stdin) => {
    expect(await runOurs('--user=root get k', { stdin })).toMatchObject({
      stderr: expect.stringContaining(reason),
      code: 128,
    })
  })

  test('--interactive=false warns if it reads only a part of the line', async () => {
    const { stderr } = await runOurs('--user=root:pw user add bob --interactive=false', {
      stdin: 'a b\n',
    })
    expect(stderr).toContain('the password ends at the first space')
    expect(await logIn('bob', 'a')).not.toBe('')
  })
})

test('a token takes precedence over --user, in calls and streams', async () => {
  const token = await logIn('root', 'pw')
  expect((await runOurs(`--user=none --auth-jwt-token=${token} put k v`)).stdout).toBe('OK\n')
  const env = { ETCDCTL_AUTH_JWT_TOKEN: `${token}\r` }
  expect((await runOurs('watch k --rev=1 -- false', { env })).stdout).toBe('PUT\nk\nv\n')
})

test('the client refuses a malformed token without showing it, and a token with a user', () => {
  const { endpoints } = cluster
  expect(() => connect({ endpoints, auth: { token: 'a\nb' } })).toThrow(
    /^The auth token must be one non-empty line of printable ASCII\.$/,
  )
  expect(() => connect({ endpoints, auth: { token: 'a', username: 'b' } })).toThrow('Set either')
})

describeWithTools({ openssl, etcd, etcdctl }, 'flags with the same effect as in etcdctl', () => {
  let certificates: Certificates
  let secure: ProcessCluster

  beforeAll(async () => {
    certificates = makeCertificates(openssl!)
    const { ca, server, client } = certificates
    secure = await ProcessCluster.start(1, {
      server: etcdServer(etcd!),
      tls: { ca: ca.cert, cert: client.cert, key: client.key },
      flags: [
        '--cert-file',
        server.certFile,
        '--key-file',
        server.keyFile,
        '--client-cert-auth',
        '--trusted-ca-file',
        ca.certFile,
      ],
    })
  })
  afterAll(async () => {
    await secure?.stop()
    certificates?.remove()
  })

  /** Runs a read with both tools. Only a read that must fail has a short timeout. */
  async function expectRead(succeeds: boolean, flags: readonly string[], env = {}): Promise<void> {
    const time = succeeds ? '30s' : '1s'
    const args = [...flags, `--dial-timeout=${time}`, `--command-timeout=${time}`, 'get', 'none']
    const results = await Promise.all([conclave, etcdctl!].map((tool) => run(tool, args, { env })))
    const outcome = succeeds ? { code: 0 } : { stderr: expect.stringContaining('Error: ') }
    expect(results).toMatchObject([outcome, outcome])
  }

  test('certificates and verification', async () => {
    const { ca, client } = certificates
    const address = `--endpoints=${new URL(secure.endpoints[0]!).host}`
    const withClient = [address, '--cert', client.certFile, '--key', client.keyFile]
    await expectRead(true, [...withClient, '--cacert', ca.certFile])
    await expectRead(true, [...withClient, '--insecure-skip-tls-verify'])
    await expectRead(true, withClient, { ETCDCTL_INSECURE_SKIP_TLS_VERIFY: 'true' })
    await expectRead(false, withClient, { ETCDCTL_INSECURE_SKIP_TLS_VERIFY: 'false' })
    await expectRead(false, [address, '--cacert', ca.certFile])
    await expectRead(true, [address], {
      ETCDCTL_CACERT: ca.certFile,
      ETCDCTL_CERT: client.certFile,
      ETCDCTL_KEY: client.keyFile,
    })
  })

  test('--insecure-transport=false requires TLS, unless the scheme is http', async () => {
    const plain = [endpointsFlag(cluster.endpoints), '--user=root:pw']
    await expectRead(true, [...plain, '--insecure-transport'])
    await expectRead(false, [...plain, '--insecure-transport=false'])
    await expectRead(false, plain, { ETCDCTL_INSECURE_TRANSPORT: 'false' })
    await expectRead(true, [
      `--endpoints=${cluster.endpoints[0]}`,
      '--user=root:pw',
      '--insecure-transport=false',
    ])
  })

  test('-w protobuf', async () => {
    const line = '--user=root:pw user get root -w protobuf'
    const theirs = await run(etcdctl!, [endpointsFlag(cluster.endpoints), ...line.split(' ')])
    expect(theirs.stdout).toContain('\x12\x04root')
    expect(await runOurs(line)).toEqual(theirs)
  })
})
