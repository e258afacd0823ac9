/** Plants one problem after another in three members with mutual TLS, users and backups. */

import { mkdtempSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeAll, expect, test } from '@jest/globals'
import type { Client } from '../../client/index.js'
import { AlarmAction, AlarmType } from '../../client/wire/generated/rpc.js'
import { Maintenance } from '../../client/wire/methods.js'
import { CLUSTER_CHECKS, RECIPE_CHECKS } from '../../doctor/report.js'
import { CONCLAVE_VERSION } from '../../server/config/version.js'
import { cleanups } from '../support/cleanups.js'
import { connectPatiently } from '../support/client/patient.js'
import { Link } from '../support/processes/link.js'
import {
  findAgreedLeader,
  ProcessCluster,
  type ProcessMember,
  type ServerProgram,
  waitFor,
} from '../support/processes/process-cluster.js'
import { TcpProxy } from '../support/processes/proxy.js'
import { describeWithTools } from '../support/skip.js'
import { run } from '../support/tools/command-run.js'
import { findTool } from '../support/tools/find-tool.js'
import { conclave } from '../support/tools/own-command.js'
import { DatedAuthority, type Days } from './dated-certificates.js'
import { doctor, repeatWhileBusy, withFaults } from './run-doctor.js'

const openssl = findTool('openssl', 'OPENSSL_BIN')
const VIEWER = '--user=viewer:viewer-password'

describeWithTools({ openssl }, 'a secured cluster', () => {
  let authority: DatedAuthority
  let cluster: ProcessCluster
  let client: Client
  let m3: ProcessMember

  const ask = (endpoints = cluster.endpoints, ...flags: string[]) =>
    doctor(endpoints, ...authority.toClientFlags('root'), ...flags)
  const toName = (endpoint: string) => `member-${new URL(endpoint).port}`

  const waitForMetric = (member: ProcessMember, name: string, passes: (value: number) => boolean) =>
    waitFor(`${name} of ${member.name}`, async () => {
      const values = await client.maintenance.memberMetrics(member.endpoint, [name]).catch(() => {})
      return values?.[name] !== undefined && passes(values[name])
    })

  const waitForPeers = (members: readonly ProcessMember[]) =>
    Promise.all(
      members.map((one) =>
        waitForMetric(one, 'etcd_network_active_peers', (count) => count === members.length - 1),
      ),
    )

  async function restart(server: ServerProgram): Promise<void> {
    await m3.end('SIGTERM')
    m3.start({ server })
    await cluster.leader()
    await waitForPeers(cluster.members)
  }

  function reissue(name: string, days: Days): void {
    authority.issue(name, days)
    cleanups.push(async () => {
      authority.issue(name)
      // Members report a client's certificate until they have seen its connection end.
      if (name === 'root') await waitFor('no finding', async () => (await ask()).code === 0)
    })
  }

  beforeAll(async () => {
    authority = new DatedAuthority(openssl!, mkdtempSync(join(tmpdir(), 'conclave-doctor-')))
    const path = (name: string) => authority.path(name)
    for (const name of ['root', 'peer']) authority.issue(name)
    const [ca, cert, key] = ['ca.pem', 'root.pem', 'root.key'].map((name) =>
      readFileSync(path(name)),
    )
    const tls = { ca: ca!, cert: cert!, key: key! }
    const flags = (endpoint: string) => {
      const name = toName(endpoint)
      authority.issue(name)
      return [
        ...[`--cert-file=${path(`${name}.pem`)}`, `--key-file=${path(`${name}.key`)}`],
        ...[`--peer-cert-file=${path('peer.pem')}`, `--peer-key-file=${path('peer.key')}`],
        ...[`--trusted-ca-file=${path('ca.pem')}`, `--peer-trusted-ca-file=${path('ca.pem')}`],
        ...['--client-cert-auth', '--bcrypt-cost=4', `--backup-dir=${path(`${name}-backups`)}`],
      ]
    }
    const server = withFaults({ clockMs: 30_000 })
    cluster = await ProcessCluster.start(3, { flags, tls, peerTls: true, server })
    m3 = cluster.members[2]!
    client = connectPatiently({ endpoints: cluster.endpoints, tls, env: {} })
    const { users, roles } = client.auth
    for (const name of ['root', 'viewer']) {
      await users.add(name, `${name}-password`)
      await roles.add(name)
      await users.grantRole(name, name)
    }
    await roles.grant('viewer', 'read', { prefix: 'conclave/' })
    await client.auth.enable()
    for (const member of cluster.members)
      await waitForMetric(member, 'conclave_backup_last_success_timestamp_seconds', Boolean)
    // The first writes of a member compete with its start, and should not be all of them.
    for (let i = 0; i < 30; i++) await client.kv.put('key', '')
  })

  afterAll(async () => {
    client?.close()
    await cluster?.stop()
    rmSync(authority.directory, { recursive: true })
  })

  test('passes every check, from one endpoint under another name', async () => {
    const alias = cluster.endpoints[0]!.replace('127.0.0.1', 'localhost')
    const args = ['doctor', `--endpoints=${alias}`, ...authority.toClientFlags('root')]
    expect(await repeatWhileBusy(() => run(conclave, args))).toEqual({
      code: 0,
      stdout: `passed [${[...CLUSTER_CHECKS, ...RECIPE_CHECKS].join(', ')}]\n0 errors, 0 warnings\n`,
      stderr: '',
    })
  })

  test('lets a user who may only read conclave/ check the cluster', async () => {
    const report = await ask(undefined, VIEWER)
    expect(report).toMatchObject({ code: 0, found: [], unchecked: ['jobs', 'queues', 'topics'] })
    expect(report.notChecked[0]!.reason).toContain('the user may not')
  })

  test('names a wrong password, and checks what needs no login', async () => {
    const report = await ask(undefined, '--user=viewer:wrong')
    expect(report).toMatchObject({ code: 1, found: ['error connection credentials'] })
    expect(report.passed).toEqual(expect.arrayContaining(['clocks', 'backups']))
    expect(report.unchecked).toEqual([
      'quorum',
      'members',
      'authentication',
      'proxy',
      ...RECIPE_CHECKS,
    ])
  })

  test('names a certificate near its end, until it is renewed', async () => {
    reissue(toName(m3.endpoint), [-345, 20.5])
    const report = await ask()
    expect(report).toMatchObject({ code: 3, found: ['warning certificates m3'] })
    expect(report.text).toMatch(/certificate for clients expires in 20d.*conclave certs renew/)
    // A third of a short lifetime is normal.
    authority.issue(toName(m3.endpoint), [-2, 1])
    expect((await ask()).found).toEqual([])
  })

  test.each([
    ['peer', 'certificate for peers', ['m1', 'm2', 'm3']],
    ['root', 'certificate', ['--cert']],
    ['ca', 'authority', ['m1', 'm1', 'm2', 'm2', 'm3', 'm3', '--cacert']],
  ])('names the last days of the certificate %s', async (name, kind, subjects) => {
    reissue(name, [-360, 2.5])
    const { found, findings } = await ask()
    expect(found).toEqual(subjects.map((subject) => `error certificates ${subject}`))
    for (const { problem } of findings)
      expect(problem).toMatch(new RegExp(`^${kind}.* expires in 2d`))
  })

  test("names a member's expired certificate, and does not call the member down", async () => {
    reissue(toName(m3.endpoint), [-365, -1])
    for (const endpoints of [cluster.endpoints, cluster.endpoints.slice(0, 1)])
      expect((await ask(endpoints)).found).toEqual(['error certificates m3'])
  })

  test('names its own expired certificate, and passes nothing', async () => {
    reissue('root', [-365, -1])
    const report = await ask()
    expect(report).toMatchObject({ found: ['error certificates --cert'], passed: [] })
    expect(report.text).toContain('certificate expired 1d ago')
  })

  test("names a member's wrong clock, but blames no member for this machine's", async () => {
    const shift = (member: ProcessMember, isAhead: boolean) => {
      member.signal('SIGUSR2')
      const passes = (seconds: number) => seconds > Date.now() / 1000 + 15 === isAhead
      return waitForMetric(member, 'conclave_clock_seconds', passes)
    }
    await shift(m3, true)
    const report = await ask()
    expect(report.found).toEqual(['warning clocks m3'])
    expect(report.text).toMatch(/Its clock is (29|30)s ahead of that of m[12]/)
    for (const member of cluster.members.slice(0, 2)) await shift(member, true)
    expect(await ask()).toMatchObject({ code: 0, found: ['note clocks this machine'] })
    for (const member of cluster.members) await shift(member, false)
  })

  test('names an alarm', async () => {
    const alarm = {
      action: AlarmAction.ACTIVATE,
      alarm: AlarmType.NOSPACE,
      memberID: await m3.id(),
    }
    await client.rpc(Maintenance.alarm, alarm)
    cleanups.push(() => client.maintenance.disarm())
    expect(await ask()).toMatchObject({ code: 1, found: ['error alarms m3'] })
    expect((await ask(undefined, '--user=viewer:wrong')).text).toContain('alarm: no-space')
  })

  test('names a proxy in the path', async () => {
    const link = new Link('doctor', 'm3')
    const proxy = await TcpProxy.open(Number(new URL(m3.endpoint).port), () => link)
    cleanups.push(() => proxy.close())
    const endpoint = `https://127.0.0.1:${proxy.port}`
    expect(await ask([endpoint])).toMatchObject({
      found: [`warning proxy ${endpoint}`],
      unchecked: [],
    })
    expect(await ask([endpoint], '--skip=proxy')).toMatchObject({ code: 0, unchecked: ['proxy'] })
  })

  test('names a failing backup', async () => {
    const folder = authority.path(`${toName(m3.endpoint)}-backups`)
    renameSync(folder, `${folder}.moved`)
    writeFileSync(folder, '')
    cleanups.push(() => {
      rmSync(folder)
      renameSync(`${folder}.moved`, folder)
    })
    await restart(withFaults({}))
    await waitForMetric(m3, 'conclave_backup_failing', Boolean)
    const report = await ask()
    expect(report.found).toEqual(['warning backups m3'])
    expect(report.text).toContain('backup failing')
  })

  test('names a slow disk', async () => {
    await restart(withFaults({ writeMs: 100 }))
    const name = 'conclave_wal_recent_slow_syncs'
    await waitFor('slow writes', async () => {
      await client.kv.put('key', '')
      return (await client.maintenance.memberMetrics(m3.endpoint, [name]))[name]! >= 5
    })
    expect((await ask()).found).toEqual(['warning disk m3'])
  })

  test('names mixed versions', async () => {
    await restart(withFaults({ version: '9.9.9' }))
    const report = await ask()
    expect(report.found).toEqual(['warning versions cluster'])
    expect(report.text).toContain(`m2 runs conclave ${CONCLAVE_VERSION}, m3 runs conclave 9.9.9`)
  })

  test('names a member that hangs', async () => {
    await m3.pause()
    await waitForPeers(cluster.members.slice(0, 2))
    await waitFor('a leader', async () => !!(await findAgreedLeader(cluster.members.slice(0, 2))))
    const report = await ask([m3.endpoint, cluster.endpoints[0]!], '--command-timeout=3s')
    expect(report.found).toEqual(['error members m3'])
    expect(report.passed).toContain('quorum')
    expect(report.unchecked).toEqual(expect.arrayContaining(['disk', 'clocks', 'versions']))
  })

  test('names a lost quorum, also when no login can succeed', async () => {
    const [m1, m2] = cluster.members
    await Promise.all([m2!.end(), m3.end()])
    await waitForMetric(m1!, 'etcd_server_has_leader', (value) => value === 0)
    const [byCertificate, byPassword] = await Promise.all([
      ask([m1!.endpoint]),
      ask([m1!.endpoint], VIEWER, '--command-timeout=3s'),
    ])
    expect(byCertificate.found).toEqual([
      'error quorum cluster',
      'error members m2',
      'error members m3',
    ])
    expect(byPassword.findings.map(({ check }) => check)).toEqual(['quorum', 'members', 'members'])
    expect(byPassword.unchecked).toEqual(expect.arrayContaining(['connection', ...RECIPE_CHECKS]))
  })
})
