/**
 * `conclave server` reports an invalid command line or a failed start on a single line of stderr,
 * and exits with a non-zero code.
 */

import { spawn } from 'node:child_process'
import { mkdtemp, open, readdir, rm } from 'node:fs/promises'
import { createServer } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, test } from '@jest/globals'
import { GrpcTransport } from '../../client/host/transport-grpc.js'
import { KV } from '../../client/wire/methods.js'
import { findFreePorts } from '../../server/host/network/free-port.js'
import { endWithParent } from '../support/processes/end-with-parent.js'
import { COMMAND, ProcessCluster, waitFor } from '../support/processes/process-cluster.js'
import { type ProgramResult, runProgram } from './run-program.js'

let directory: string
beforeAll(async () => {
  directory = await mkdtemp(join(tmpdir(), 'conclave-cli-'))
})
afterAll(async () => {
  await rm(directory, { recursive: true, force: true })
})

/** Runs the command and waits until it exits. */
function run(args: readonly string[], env?: NodeJS.ProcessEnv): Promise<ProgramResult> {
  return runProgram(COMMAND, args, env)
}

/** Returns the flags for a cluster of one member on free ports. */
async function createFlags(name: string): Promise<string[]> {
  const [client, peer] = await findFreePorts(2)
  return [
    `--name=${name}`,
    `--data-dir=${join(directory, name)}`,
    `--listen-client-urls=http://127.0.0.1:${client}`,
    `--advertise-client-urls=http://127.0.0.1:${client}`,
    `--listen-peer-urls=http://127.0.0.1:${peer}`,
    `--initial-advertise-peer-urls=http://127.0.0.1:${peer}`,
    `--initial-cluster=${name}=http://127.0.0.1:${peer}`,
    '--log-level=error',
  ]
}

describe('`conclave server` rejects', () => {
  test.each([
    [['--no-such-flag=1'], /unknown flag: --no-such-flag/],
    [['--election-timeout=abc'], /--election-timeout must be a whole number/],
    [['--election-timeout=300', '--heartbeat-interval=100'], /at least as 5 times/],
    [['--log-level=loud'], /--log-level must be one of/],
    [['--experimental-enable-v2v3=/v2'], /--experimental-enable-v2v3 is not supported/],
    [['stray'], /'stray' is not a valid flag/],
    [['--data-dir'], /--data-dir needs a value/],
    [['--initial-cluster=nonsense'], /expected name=URL/],
  ])('%j', async (flags, message) => {
    const dataDir = `--data-dir=${join(directory, 'never')}`
    const { code, stderr } = await run(['server', dataDir, ...flags])
    expect(stderr).toMatch(message)
    const lines = stderr.trim().split('\n')
    expect(lines.filter((line) => !line.includes('starting an etcd server'))).toHaveLength(1)
    expect(code).not.toBe(0)
  })

  test.each([
    [
      ['--listen-client-urls=nonsense', '--advertise-client-urls=http://127.0.0.1:1'],
      /"nonsense" is not a URL/,
      2,
    ],
    [['--listen-client-urls=http://127.0.0.1:1'], /--advertise-client-urls is required/, 1],
    [['--listen-peer-urls=http://example.com:2380'], /expected IP in URL for binding/, 1],
    [['--listen-peer-urls=https://127.0.0.1:2380'], /set --peer-cert-file and --peer-key-file/, 1],
  ])('invalid URLs: %j', async (flags, message, exitCode) => {
    const { code, stderr } = await run([
      'server',
      `--data-dir=${join(directory, 'never')}`,
      ...flags,
    ])
    expect(stderr).toMatch(message)
    expect(stderr.trim().split('\n')).toHaveLength(1)
    expect(code).toBe(exitCode)
  })

  test('an invalid environment variable', async () => {
    const { stderr, code } = await run(['server'], { ETCD_ELECTION_TIMEOUT: 'soon' })
    expect(stderr).toMatch(
      /ETCD_ELECTION_TIMEOUT: --election-timeout must be a whole number, not 'soon'/,
    )
    expect(code).toBe(1)
  })
})

describe('a member that cannot start reports', () => {
  test('a port in use', async () => {
    const flags = await createFlags('port')
    const port = Number(/:(\d+)$/.exec(flags[2]!)![1])
    const otherServer = createServer().listen(port, '127.0.0.1')
    try {
      const { code, stderr } = await run(['server', ...flags])
      expect(stderr).toMatch(
        new RegExp(`cannot listen on .*${port}.*Stop the process that is using the port`),
      )
      expect(code).toBe(1)
    } finally {
      otherServer.close()
    }
  })

  test('a data directory in use, and a damaged log', async () => {
    const cluster = await ProcessCluster.start(1)
    const [member] = cluster.members
    try {
      const flags = (await createFlags('m1')).map((flag) =>
        flag.startsWith('--data-dir=') ? `--data-dir=${member!.dataDir}` : flag,
      )
      const second = spawn(process.execPath, [COMMAND, 'server', ...flags, '--log-level=warn'])
      endWithParent(second)
      let stderr = ''
      second.stderr.setEncoding('utf8').on('data', (text) => {
        stderr += text
      })
      const exitCode = new Promise<number | null>((done) => second.once('close', done))
      await waitFor('the warning', () => stderr.includes('waiting for the data directory'))
      second.kill('SIGTERM')
      expect(await exitCode).toBe(0)

      const channel = new GrpcTransport().connect(member!.endpoint)
      for (let i = 0; i < 20; i++)
        await channel.call(KV.put, { key: Buffer.from(`k${i}`), value: Buffer.alloc(500, 'x') })
      channel.close()
      expect(await member!.end('SIGTERM')).toBe(0)

      await damage(join(member!.dataDir, 'member', 'log'))
      member!.start()
      await waitFor('the member to exit', () => !member!.isUp)
      await member!.waitForLog(/^conclave: .*is damaged in the middle.*\n$/)
    } finally {
      await cluster.stop()
    }
  }, 60_000)
})

/** Inverts a byte in an early record of the log. */
async function damage(wal: string): Promise<void> {
  const [segment] = (await readdir(wal)).sort()
  const file = await open(join(wal, segment!), 'r+')
  const byte = Buffer.alloc(1)
  const at = 1000
  await file.read(byte, 0, 1, at)
  await file.write(Buffer.from([byte[0]! ^ 0xff]), 0, 1, at)
  await file.close()
}

test.each([
  [[], 200],
  [['--enable-grpc-gateway=false'], 404],
])('`conclave server` with %j answers the JSON gateway with %i', async (flags, status) => {
  const cluster = await ProcessCluster.start(1, { flags })
  try {
    const request = { method: 'POST', body: '{"key":"YQ=="}' }
    expect((await fetch(`${cluster.endpoints[0]}/v3/kv/put`, request)).status).toBe(status)
  } finally {
    await cluster.stop()
  }
})
