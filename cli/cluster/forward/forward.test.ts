/** `conclave forward` against three members, with a small TCP forwarder in place of kubectl. */

import { existsSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterAll, beforeAll, beforeEach, expect, test } from '@jest/globals'
import type { Report } from '../../../doctor/internal.js'
import { findFreePorts } from '../../../server/host/network/free-port.js'
import { type Server, startServer } from '../../../server/start-server.js'
import { cleanups } from '../../../test/support/cleanups.js'
import { initCluster } from '../../../test/support/cluster-folder.js'
import { POSIX, testWithTools } from '../../../test/support/skip.js'
import { createTerminal, runInProcess } from '../../../test/support/tools/own-command.js'
import { CliContext } from '../../core/cli-context.js'
import { createClient } from '../../core/connection/create-client.js'
import { listAdminTlsFiles } from '../setup/admin-files.js'
import { ClusterFolder } from '../setup/cluster-folder.js'
import { setDuePasswords } from '../setup/revoked-passwords.js'
import { forwardPorts } from './forwarding.js'

/** The file with a pod's name has the port of its member, or `hang`. */
const PLATFORM = `kube() {
  [ "$3" != get ] || { echo 3; return; }
  [ -e "$folder/$5" ] || { echo 'pod is not running' >&2; return 1; }
  "$NODE" "$folder/forwarder.cjs" "$(cat "$folder/$5")" "$folder/pids"
}`
const FORWARDER = `const net = require('node:net')
const [port, pids] = process.argv.slice(2)
require('node:fs').appendFileSync(pids, process.pid + '\\n')
const server = net.createServer((client) => {
  const pod = net.connect(port, '127.0.0.1').on('error', () => process.exit(1))
  client.on('error', () => pod.end()).pipe(pod).pipe(client)
})
server.listen(0, '127.0.0.1', () => {
  if (port !== 'hang') console.log('Forwarding from 127.0.0.1:' + server.address().port + ' -> 2379')
})`

const PODS = ['conclave-0', 'conclave-1', 'conclave-2']
const TIMEOUTS = { dialTimeout: 30_000, commandTimeout: 30_000, writeOut: 'simple' }
const TEST_MS = 60_000
const env = { PATH: process.env['PATH']!, NODE: process.execPath }
const toPodUrl = (pod: string) => `https://${pod}.conclave-members.conclave.svc:2379`

let dir: string
let ports: number[]
let members: Server[]

beforeAll(async () => {
  dir = await initCluster('--for=kubernetes')
  writeFileSync(join(dir, 'platform.sh'), PLATFORM)
  writeFileSync(join(dir, 'forwarder.cjs'), FORWARDER)
  ports = await findFreePorts(6)
  const toPeerUrls = (i: number) => [`http://127.0.0.1:${ports[3 + i]}`]
  const toPath = (name: string) => join(dir, 'members', 'all', name)
  members = await Promise.all(
    PODS.map((name, i) =>
      startServer({
        name,
        storage: 'memory',
        listenClientUrls: [`https://127.0.0.1:${ports[i]}`],
        advertiseClientUrls: [toPodUrl(name)],
        listenPeerUrls: toPeerUrls(i),
        initialAdvertisePeerUrls: toPeerUrls(i),
        initialCluster: Object.fromEntries(PODS.map((pod, j) => [pod, toPeerUrls(j)])),
        initialClusterAuth: true,
        isolateUsers: true,
        bcryptCost: 4,
        certFile: toPath('cert.pem'),
        keyFile: toPath('key.pem'),
        trustedCaFile: toPath('ca.pem'),
        clientCertAuth: true,
      }),
    ),
  )
  await Promise.all(members.map((member) => member.ready()))
}, TEST_MS)
beforeEach(() => {
  for (const [i, pod] of PODS.entries()) writeFileSync(join(dir, pod), `${ports[i]}`)
  writeFileSync(join(dir, 'pids'), '')
})
afterAll(() => Promise.all(members.map((member) => member.stop())))

const forward = (line: string, variables = {}) =>
  runInProcess(['forward', '--dir', dir, ...line.split(' ')], {
    env: { ...env, CONCLAVE_DIAL_TIMEOUT: '30s', CONCLAVE_COMMAND_TIMEOUT: '30s', ...variables },
  })

const listPids = () => (readFileSync(join(dir, 'pids'), 'utf8').match(/\d+/g) ?? []).map(Number)

async function runDoctor(): Promise<Report> {
  // These depend on the load of this machine, and on settings that the members lack.
  return JSON.parse((await forward('doctor -w json --skip clocks,disk,backups')).stdout)
}

testWithTools(
  POSIX,
  'doctor sees all members, and reports no proxy',
  async () => {
    const { findings, notChecked } = await runDoctor()
    expect(findings).toEqual([])
    expect(notChecked.filter(({ reason }) => !reason.includes('--skip'))).toEqual([
      { check: 'proxy', reason: expect.stringContaining('Forwarded ports') },
    ])
  },
  TEST_MS,
)

testWithTools(
  POSIX,
  'reaches the URLs that members advertise, whatever the variables say',
  async () => {
    const stale = { CONCLAVE_ENDPOINTS: 'https://127.0.0.1:1', CONCLAVE_KEY: 'missing.pem' }
    const { code, stdout } = await forward('endpoint health --cluster', stale)
    for (const pod of PODS) expect(stdout).toContain(`${toPodUrl(pod)} is healthy`)
    expect(code).toBe(0)
  },
  TEST_MS,
)

testWithTools(
  POSIX,
  'credentials uses the same folder, and a user of the variables has only its own rights',
  async () => {
    expect((await forward('credentials ops --viewer')).code).toBe(0)
    const text = readFileSync(join(dir, 'credentials', 'ops', 'conclave.env'), 'utf8')
    const viewer = { CONCLAVE_USER: `ops:${/PASSWORD=(.*)/.exec(text)![1]}` }
    expect(await forward('put a b', viewer)).toMatchObject({
      code: 1,
      stderr: expect.stringContaining('permission denied'),
    })
  },
  TEST_MS,
)

testWithTools(
  POSIX,
  'a deployment replaces revoked passwords through ports of its own',
  async () => {
    await forward('credentials orders')
    await runInProcess(['certs', 'revoke', 'orders', `--dir=${dir}`])
    const { terminal, output } = createTerminal()
    const context = new CliContext({ ...TIMEOUTS, endpoints: [] }, { ...terminal, env }, undefined)
    await setDuePasswords(context, await ClusterFolder.open(dir), false)
    expect(output.stdout).toContain('The old password and tokens of orders no longer work.')
    expect(existsSync(join(dir, 'passwords-due.txt'))).toBe(false)
  },
  TEST_MS,
)

testWithTools(
  POSIX,
  'a client reconnects after kubectl has ended, while another kubectl hangs',
  async () => {
    writeFileSync(join(dir, 'conclave-0'), 'hang')
    const folder = await ClusterFolder.open(dir)
    const forwarding = await forwardPorts(folder, { ...createTerminal().terminal, env })
    // This resolves only when no process has the output of a kubectl open.
    cleanups.push(() => forwarding.close())
    expect(forwarding.warnings).toContainEqual(expect.stringContaining('conclave-0'))
    const options = { ...TIMEOUTS, ...forwarding.options, ...listAdminTlsFiles(folder) }
    const client = createClient(options, [toPodUrl('conclave-1')])
    cleanups.push(() => client.close())
    await client.kv.put('kept', 'yes')
    for (const pid of listPids()) process.kill(pid, 'SIGKILL')
    expect(await client.kv.get('kept')).toBeDefined()
  },
  TEST_MS,
)

testWithTools(POSIX, "fails with kubectl's reason if no pod can be reached", async () => {
  for (const pod of PODS) rmSync(join(dir, pod))
  expect(await forward('member list')).toMatchObject({
    code: 1,
    stderr: expect.stringContaining('conclave-2: pod is not running'),
  })
})

test('refuses another platform, and a missing command', async () => {
  const other = await initCluster('--for=systemd', '--hosts=a')
  const refusal = await runInProcess(['forward', `--dir=${other}`, 'doctor'])
  expect(refusal).toMatchObject({ code: 128, stderr: expect.stringContaining('env.sh') })
  expect((await runInProcess(['forward'])).stderr).toContain('needs a command')
})

// The member stays down, so this test is the last one.
testWithTools(
  POSIX,
  'doctor names a member that is down, and nothing else',
  async () => {
    await members[0]!.stop()
    rmSync(join(dir, 'conclave-0'))
    const { findings } = await runDoctor()
    expect(findings).toMatchObject([
      { check: 'members', subject: 'conclave-0', problem: 'unreachable' },
    ])
  },
  TEST_MS,
)
