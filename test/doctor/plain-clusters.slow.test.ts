/** Runs `conclave doctor` on clusters without TLS, each with a problem of its own, and on etcd. */

import { spawnSync } from 'node:child_process'
import { randomBytes } from 'node:crypto'
import { expect, jest, test } from '@jest/globals'
import { nodeClock } from '../../client/host/clock-node.js'
import { AlarmAction, AlarmType } from '../../client/wire/generated/rpc.js'
import { Maintenance } from '../../client/wire/methods.js'
import { Coordinator, Inspector, Queue } from '../../recipes/index.js'
import { findFreePorts } from '../../server/host/network/free-port.js'
import { enableUsers, USER } from '../support/auth/enable-users.js'
import { cleanups } from '../support/cleanups.js'
import { connectPatiently } from '../support/client/patient.js'
import { createDirectory, scrapeUntil, start } from '../support/processes/monitored-cluster.js'
import {
  etcdServer,
  OUR_COMMAND,
  ProcessCluster,
  type ProcessClusterOptions,
  waitFor,
} from '../support/processes/process-cluster.js'
import { start as startCommand } from '../support/processes/tool-commands.js'
import { testWithTools } from '../support/skip.js'
import { currentEtcd } from '../support/tools/current-etcd.js'
import { findEtcd } from '../support/tools/find-tool.js'
import { runInProcess } from '../support/tools/own-command.js'
import { doctor, withFaults } from './run-doctor.js'

const NO_BACKUPS = 'note backups cluster'
const NO_USERS = 'note authentication cluster'
const DEVELOPMENT = [NO_BACKUPS, NO_USERS]

async function startProcesses(size: number, options: ProcessClusterOptions = {}) {
  const cluster = await ProcessCluster.start(size, options)
  const client = connectPatiently({ endpoints: cluster.endpoints, env: {} })
  cleanups.push(
    () => cluster.stop(),
    () => client.close(),
  )
  return { cluster, client, endpoints: cluster.endpoints }
}

const advertise = (client: (url: string) => Promise<string>): ProcessClusterOptions => ({
  addresses: { client: (_, url) => client(url), peer: async (_, url) => url },
})

test('only notes that a cluster on loopback has no backups and no users', async () => {
  const { url } = await start()
  const { code, stdout } = await runInProcess(['doctor', `--endpoints=${url}`])
  expect(code).toBe(0)
  expect(stdout).toMatch(
    /^note \[backups\] cluster: no backups\n.* development.*\n {2}Do: .*--backup-dir/,
  )
  expect(stdout).toMatch(
    /note \[authentication\].*\n.*\n {2}Do: .*conclave init.*0 errors, 0 warnings\n$/s,
  )
})

test('warns if a cluster beyond loopback has no backups, no users and no TLS', async () => {
  // The member responds at the endpoint, so nothing connects to this name.
  const { endpoints } = await startProcesses(
    1,
    advertise(async () => 'http://m1.example:2379'),
  )
  const { code, findings } = await doctor(endpoints)
  expect(code).toBe(3)
  expect(findings.map(({ severity, check, problem }) => [severity, check, problem])).toEqual([
    ['warning', 'backups', 'no backups'],
    ['warning', 'authentication', 'no users'],
    ['warning', 'authentication', 'no TLS'],
  ])
})

test('names the age of an overdue backup', async () => {
  const flags = [`--backup-dir=${await createDirectory()}`, '--backup-interval=24h']
  const server = withFaults({ clockMs: 72.5 * 3_600_000 })
  const { cluster, endpoints } = await startProcesses(1, { flags, server })
  await scrapeUntil(endpoints[0]!, 'conclave_backup_last_success_timestamp_seconds')
  expect((await doctor(endpoints)).found).toEqual([NO_USERS])
  cluster.members[0]!.signal('SIGUSR2')
  await scrapeUntil(endpoints[0]!, 'conclave_clock_seconds', (now) => now > Date.now() / 1000 + 60)
  const { found, text } = await doctor(endpoints, '--skip=clocks')
  expect(found).toEqual(['error backups m1', NO_USERS])
  expect(text).toContain('Its last backup is 3d old, and it should save one every 1d.')
})

test('names a database near its quota', async () => {
  const { url, createClient } = await start({ quotaBackendBytes: 2 ** 21 })
  const { kv, maintenance } = createClient()
  for (let i = 0; (await maintenance.status()).dbSizeInUseBytes < 0.87 * 2 ** 21; i++)
    await kv.put(`key${i}`, randomBytes(50_000))
  const { found, text } = await doctor([url])
  expect(found).toEqual(['warning space m1', ...DEVELOPMENT])
  expect(text).toMatch(/database 8\d% full.*1\.\d MiB of 2 MiB/)
})

const UNSHARE = ['--user', '--map-root-user', '--mount']

testWithTools(
  { unshare: spawnSync('unshare', [...UNSHARE, 'true']).status === 0 },
  'names a disk that is nearly full',
  async () => {
    const directory = await createDirectory()
    const mount = ['sh', '-c', 'mount -t tmpfs -o size=300m none "$0" && exec "$@"', directory]
    const first = [...UNSHARE, ...mount, OUR_COMMAND.program, ...OUR_COMMAND.first]
    const flags = [`--wal-dir=${directory}/wal`]
    const { endpoints } = await startProcesses(1, { server: { program: 'unshare', first }, flags })
    const { found, text } = await doctor(endpoints)
    expect(found).toEqual(['warning space m1', ...DEVELOPMENT])
    expect(text).toMatch(/The disk of --wal-dir has [\d.]+ MiB free/)
  },
)

test('names failing jobs and dead letters, and shows their text as text', async () => {
  const { url, createClient } = await start()
  const client = createClient()
  await using app = new Coordinator({ service: 'orders', client })
  await app.schedule('invoices', '* * * * * *', () => {
    throw new Error('no \u001b[2Jprinter')
  })
  await using queue = new Queue(client, 'mails', { attemptsMax: 1 })
  await queue.enqueue(1)
  await (await queue.receive()).nack()
  await waitFor('a run', async () => !!(await new Inspector(client).jobs()).items[0]?.last)
  const found = ['error jobs orders/invoices', 'error queues ./mails', ...DEVELOPMENT]
  expect(await doctor([url])).toMatchObject({ code: 1, found })
  const { stdout } = await runInProcess(['doctor', `--endpoints=${url}`])
  expect(stdout).toMatch(/failing\n.*no \\u001b\[2Jprinter.*1 dead letter/s)
})

test("does not call a job late by this machine's clock", async () => {
  const { endpoints, client } = await startProcesses(1)
  await using app = new Coordinator({ service: 'orders', client })
  await app.schedule('invoices', '0 0 1 1 *', () => {})
  const wall = jest.spyOn(nodeClock, 'wall').mockImplementation(() => Date.now() + 400 * 86_400_000)
  await app.close()
  cleanups.push(() => wall.mockRestore())
  const { findings } = await doctor(endpoints, '--skip=backups,authentication')
  expect(findings.map(({ problem }) => problem)).toEqual(['will not run', 'clock differs'])
})

test('names an endpoint of another cluster, and one at which nothing listens', async () => {
  const [{ url }, other] = [await start(), await start()]
  const closed = `http://127.0.0.1:${(await findFreePorts(1))[0]}`
  const { found, text } = await doctor([closed, url, other.url])
  expect(found).toEqual([
    `error connection ${other.url}`,
    `error connection ${closed}`,
    ...DEVELOPMENT,
  ])
  expect(text).toMatch(/another cluster.*connection refused/)
  expect(await doctor([closed])).toMatchObject({ code: 1, passed: [] })
})

test('does not call members down that only this machine cannot reach', async () => {
  const closed = async () => `http://127.0.0.1:${(await findFreePorts(1))[0]}`
  const { cluster, endpoints } = await startProcesses(3, advertise(closed))
  const report = await doctor(endpoints.slice(0, 1))
  expect(report).toMatchObject({ code: 0, found: [NO_USERS] })
  expect(report.passed).toContain('quorum')
  expect(report.unchecked).toContain('members')
  expect(report.notChecked).toContainEqual({
    check: 'clocks',
    reason: 'm2, m3: no response at the advertised URL.',
  })
  await cluster.members[2]!.end()
  await cluster.leader()
  // While m1 tries to connect again, it counts m3 as connected for up to two seconds.
  let found: string[] = []
  await waitFor('a finding about m3', async () => {
    found = (await doctor(endpoints.slice(0, 1))).found
    return found.length > 1
  })
  expect(found).toEqual(['error members m3', NO_USERS])
})

test('names conclave grpc-proxy as a proxy', async () => {
  const { url } = await start()
  const address = `127.0.0.1:${(await findFreePorts(1))[0]}`
  startCommand(url, `grpc-proxy start --listen-addr=${address}`)
  const isUp = () =>
    fetch(`http://${address}/health`).then(
      ({ ok }) => ok,
      () => false,
    )
  await waitFor('the proxy', isUp)
  const { found, unchecked } = await doctor([address], '--skip=authentication')
  expect(found).toEqual([`warning proxy http://${address}`])
  expect(unchecked).toEqual(expect.arrayContaining(['members', 'versions', 'backups']))
})

test.each([
  [['now'], 128, 'takes no arguments'],
  [['--skip=clock'], 128, "no check 'clock': use connection, quorum"],
  [['-w', 'table'], 4, 'not supported'],
])('refuses %j', async (args, code, message) => {
  const result = await runInProcess(['doctor', '--endpoints=unix:///nonexistent', ...args])
  expect(result).toEqual({ code, stdout: '', stderr: expect.stringContaining(message) })
})

for (const [version, program] of [
  ['3.4', findEtcd()],
  ['3.7', process.env['ETCD37_DIR'] && currentEtcd.etcd],
]) {
  testWithTools(
    { [`etcd ${version}`]: program },
    `reports the growing history of etcd ${version} until it is compacted`,
    async () => {
      const flags = [`--quota-backend-bytes=${8 * 2 ** 20}`]
      const { client, endpoints } = await startProcesses(1, { server: etcdServer(program!), flags })
      const write = async (count: number) => {
        for (let i = 0; i < count; i += 100)
          await Promise.all(Array.from({ length: 100 }, () => client.kv.put('a', 'x'.repeat(900))))
        // etcd updates its size when it commits the database, which a defragmentation forces.
        await client.maintenance.defragment(endpoints[0]!)
        const { code, found } = await doctor(endpoints, '--skip=authentication,disk')
        return [code, ...found]
      }
      expect(await write(100)).toEqual([0])
      expect(await write(1_000)).toEqual([0, 'note space cluster'])
      expect(await write(3_100)).toEqual([3, 'warning space cluster'])
      await client.kv.compact(2)
      expect(await write(0)).toEqual([0])
    },
  )
  testWithTools(
    { [`etcd ${version}`]: program },
    `checks what etcd ${version} reports`,
    async () => {
      const options = { server: etcdServer(program!), flags: ['--bcrypt-cost=4'] }
      const { cluster, client, endpoints } = await startProcesses(3, options)
      const [m1, m2, m3] = cluster.members
      expect(await doctor([m1!.endpoint])).toMatchObject({
        found: [NO_USERS],
        unchecked: ['space', 'disk', 'clocks', 'backups', 'proxy'],
      })
      const alarm = {
        action: AlarmAction.ACTIVATE,
        alarm: AlarmType.NOSPACE,
        memberID: await m1!.id(),
      }
      await client.rpc(Maintenance.alarm, alarm)
      await enableUsers({ endpoints }, 'conclave/')
      const user = `--user=${USER.username}:${USER.password}`
      expect((await doctor(endpoints, user)).found).toEqual(['error alarms m1'])
      expect((await doctor(endpoints)).text).toMatch(/pass --user/i)
      await Promise.all([m2!.end(), m3!.end()])
      await scrapeUntil(m1!.endpoint, 'etcd_server_has_leader', (value) => value === 0)
      const { found } = await doctor([m1!.endpoint], user, '--command-timeout=2s')
      expect(found).toContain('error quorum cluster')
    },
  )
}
