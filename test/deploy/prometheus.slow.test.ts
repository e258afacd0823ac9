/** Prometheus scrapes three members with mutual TLS, and runs the queries of the dashboard and the alert rules. */

import { type ChildProcess, spawn } from 'node:child_process'
import { once } from 'node:events'
import { copyFileSync, mkdtempSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs'
import { writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeAll, expect, test } from '@jest/globals'
import { parse, stringify } from 'yaml'
import { getText } from '../../client/host/http/http-get.js'
import type { TlsOptions } from '../../client/host/transport.js'
import { GrpcTransport } from '../../client/host/transport-grpc.js'
import { AlarmAction, AlarmType } from '../../client/wire/generated/rpc.js'
import { KV, Maintenance } from '../../client/wire/methods.js'
import { findFreePorts } from '../../server/host/network/free-port.js'
import { DASHBOARD, RULES, RULES_PATH } from '../support/deploy/monitoring-files.js'
import { endWithParent } from '../support/processes/end-with-parent.js'
import { ProcessCluster, waitFor } from '../support/processes/process-cluster.js'
import { describeWithTools } from '../support/skip.js'
import { type Certificates, makeCertificates } from '../support/tools/certificates.js'
import { run } from '../support/tools/command-run.js'
import { findCommand } from '../support/tools/find-tool.js'

const prometheus = findCommand('prometheus', 'PROMETHEUS_BIN')
const promtool = findCommand('promtool', 'PROMTOOL_BIN')
const openssl = findCommand('openssl', 'OPENSSL_BIN')

interface Sample {
  readonly metric: Record<string, string>
  readonly value: [time: number, value: string]
}

let cluster: ProcessCluster
let channel: ReturnType<GrpcTransport['connect']>
let certificates: Certificates
let tls: TlsOptions
let directory: string
let address: string
let server: ChildProcess | undefined

async function startPrometheus(): Promise<void> {
  const config = parse(readFileSync('deploy/prometheus/prometheus.yaml', 'utf8'))
  const targets = cluster.endpoints.map((endpoint) => new URL(endpoint).host)
  config.global = { scrape_interval: '1s', evaluation_interval: '1s' }
  config.rule_files = [RULES_PATH]
  config.scrape_configs = [{ ...config.scrape_configs[0], static_configs: [{ targets }] }]
  const { ca, client } = certificates
  const files = { 'ca.pem': ca.cert, 'cert.pem': client.cert, 'key.pem': client.key }
  for (const [name, pem] of Object.entries(files)) writeFileSync(join(directory, name), pem)
  writeFileSync(join(directory, 'config.yaml'), stringify(config))
  address = `127.0.0.1:${(await findFreePorts(1))[0]}`
  const flags = [
    '--config.file=config.yaml',
    '--storage.tsdb.path=data',
    `--web.listen-address=${address}`,
    '--log.level=error',
  ]
  server = spawn(prometheus.program, flags, {
    cwd: directory,
    stdio: ['ignore', 'ignore', 'inherit'],
  })
  endWithParent(server)
  await once(server, 'spawn')
  await waitFor('Prometheus', () =>
    fetch(`http://${address}/-/ready`).then(
      ({ ok }) => ok,
      () => false,
    ),
  )
}

async function query(expression: string): Promise<Sample[]> {
  const response = await fetch(
    `http://${address}/api/v1/query?query=${encodeURIComponent(expression)}`,
  )
  if (!response.ok) throw new Error(`${expression} failed: ${await response.text()}`)
  return ((await response.json()) as { data: { result: Sample[] } }).data.result
}

/** Waits until a query returns a number, and checks the labels that a legend or summary uses. */
async function expectSeries(expression: string, template = ''): Promise<void> {
  let sample: Sample | undefined
  await waitFor(expression, async () => {
    sample = (await query(expression)).find(({ value }) => Number.isFinite(Number(value[1])))
    return sample !== undefined
  })
  for (const [, label] of template.matchAll(/(\w+) ?\}\}/g))
    expect(sample!.metric).toHaveProperty(label!)
}

const expectAlert = (name: string) =>
  expectSeries(
    `ALERTS{alertname="${name}"}`,
    RULES.find(({ alert }) => alert === name)!.annotations.summary,
  )

const tools = { prometheus: prometheus.program, openssl: openssl.program }

describeWithTools(tools, 'a cluster that Prometheus scrapes', () => {
  beforeAll(async () => {
    directory = mkdtempSync(join(tmpdir(), 'conclave-prometheus-'))
    certificates = makeCertificates(openssl.program)
    const { ca, server: own, other, client } = certificates
    tls = { ca: ca.cert, cert: client.cert, key: client.key }
    const flags = [
      ...[`--cert-file=${own.certFile}`, `--key-file=${own.keyFile}`],
      ...[`--peer-cert-file=${other.certFile}`, `--peer-key-file=${other.keyFile}`],
      `--trusted-ca-file=${ca.certFile}`,
      ...[`--backup-dir=${join(directory, 'backups')}`, '--backup-interval=3s'],
    ]
    cluster = await ProcessCluster.start(3, { flags, tls })
    channel = new GrpcTransport().connect(cluster.endpoints[0]!, { tls })
    await startPrometheus()
    await waitFor(
      'three scrapes of each member',
      async () => {
        // An election on a busy machine may fail some writes.
        await channel.call(KV.put, { key: Buffer.from('a') }, { timeoutMs: 5000 }).catch(() => {})
        return (await query('sum_over_time(up[5m]) >= 3')).length === 3
      },
      60_000,
    )
  })

  afterAll(async () => {
    channel?.close()
    if (server?.pid !== undefined && server.kill('SIGKILL')) await once(server, 'exit')
    await cluster?.stop()
    rmSync(directory, { recursive: true })
    certificates?.remove()
  })

  test("passes promtool check metrics, except for the style of etcd's own names", async () => {
    const stdin = await getText(
      cluster.endpoints[0]!,
      '/metrics',
      tls,
      new AbortController().signal,
    )
    expect(stdin).toContain('etcd_server_has_leader')
    const { stderr } = await run(promtool, ['check', 'metrics'], { stdin })
    const etcdNames = /^etcd_\w+ .* (have "_total" suffix|instead of "milliseconds")\n/gm
    expect(stderr.replace(etcdNames, '')).toBe('')
  })

  test('appears in the list of clusters on the dashboard', async () => {
    const variable = DASHBOARD.templating.list.find(({ name }) => name === 'job')!
    const [, metric, label] = /^label_values\((\w+), (\w+)\)$/.exec(variable.query)!
    await expectSeries(`${metric}{${label}="conclave"}`)
  })

  test.each(DASHBOARD.panels.filter(({ targets }) => targets))(
    'fills the panel $title',
    async ({ targets }) => {
      for (const { expr, legendFormat } of targets!)
        await expectSeries(
          expr.replaceAll('$job', 'conclave').replaceAll('$__rate_interval', '5m'),
          legendFormat,
        )
    },
  )

  // The series of an alarm exists only while the alarm is active; see below. That of a user's limit
  // needs --isolate-users, and that of the largest client a heap that is half full. Their tests check them.
  test.each(
    RULES.filter(
      ({ alert }) => !/^Conclave(Alarm|UserNearLimit|ClientMemoryNearlyFull)$/.test(alert),
    ),
  )('has the series for $alert', async ({ expr, annotations }) => {
    const withoutCondition = expr.replace(/^absent|\s([<>]|==) [\d.]+$|\sunless .*$/, '')
    await expectSeries(withoutCondition, annotations.summary)
  })

  test('has no critical alert until certificates, backups and then the members fail', async () => {
    await expectSeries('absent(ALERTS{severity="critical"})')
    await expectSeries('absent(ALERTS{alertname=~".*(Certificate|Backup).*"})')
    const { expired, other } = certificates
    copyFileSync(expired.certFile, other.certFile)
    copyFileSync(expired.keyFile, other.keyFile)
    // A member may create the folder again at any time, but cannot replace a file.
    const backups = join(directory, 'backups')
    await waitFor('a file in place of the folder', () => {
      renameSync(backups, mkdtempSync(`${backups}-`))
      return writeFile(backups, '').then(
        () => true,
        () => false,
      )
    })
    for (const name of [
      'CertificateExpiring',
      'CertificateLastDays',
      'BackupFailing',
      'BackupOverdue',
    ])
      await expectAlert(`Conclave${name}`)
    const [first, second, third] = cluster.members
    const alarm = {
      action: AlarmAction.ACTIVATE,
      alarm: AlarmType.NOSPACE,
      memberID: await first!.id(),
    }
    await channel.call(Maintenance.alarm, alarm, { timeoutMs: 10_000 })
    await expectAlert('ConclaveAlarm')
    await third!.end()
    await expectAlert('ConclaveMemberDown')
    await expectAlert('ConclavePeerUnreachable')
    await second!.end()
    await expectAlert('ConclaveNoLeader')
    await first!.end()
    await expectAlert('ConclaveClusterDown')
  })
})
