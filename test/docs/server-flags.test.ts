/** Checks that `conclave server` knows every flag of etcd, and that the help and the manual do. */

import { readFile } from 'node:fs/promises'
import { expect, test } from '@jest/globals'
import {
  FEATURE_GATES,
  FLAGS_WITHOUT_EFFECT,
  GATES_WITHOUT_EFFECT,
} from '../../cli/members/server/etcd-flags.js'
import { findFlag } from '../../cli/members/server/flag-reader.js'
import { SERVER_FLAGS, toFlagName } from '../../cli/members/server/server-flags.js'
import { formatHelp, formatVersion } from '../../cli/members/server/server-help.js'
import { parseServerCommand } from '../../cli/members/server/server-options.js'
import { COMMAND_OPTIONS, OPTION_LIST } from '../../server/config/options.js'

/** The flags of etcd 3.7.1. */
const ETCD_FLAGS = `
  advertise-client-urls auth-token auth-token-ttl auto-compaction-mode auto-compaction-retention
  auto-tls backend-batch-interval backend-batch-limit backend-bbolt-freelist-type bcrypt-cost
  bootstrap-defrag-threshold-megabytes cert-file cipher-suites client-cert-allowed-hostname
  client-cert-auth client-cert-file client-crl-file client-key-file compact-hash-check-time
  compaction-batch-limit compaction-sleep-interval config-file corrupt-check-time cors data-dir
  discovery-cacert discovery-cert discovery-dial-timeout discovery-endpoints discovery-fallback
  discovery-insecure-skip-tls-verify discovery-insecure-transport discovery-keepalive-time
  discovery-keepalive-timeout discovery-key discovery-password discovery-request-timeout
  discovery-srv discovery-srv-name discovery-token discovery-user distributed-tracing-address
  distributed-tracing-instance-id distributed-tracing-sampling-rate
  distributed-tracing-service-name downgrade-check-time election-timeout
  enable-distributed-tracing enable-grpc-gateway enable-log-rotation enable-pprof feature-gates
  force-new-cluster grpc-keepalive-interval grpc-keepalive-min-time grpc-keepalive-timeout
  heartbeat-interval host-whitelist initial-advertise-peer-urls initial-cluster
  initial-cluster-state initial-cluster-token initial-election-tick-advance key-file
  listen-client-http-urls listen-client-urls listen-metrics-urls listen-peer-urls log-format
  log-level log-outputs log-rotation-config-json logger max-concurrent-streams max-learners
  max-request-bytes max-snapshots max-txn-ops max-wals memory-mlock metrics name peer-auto-tls
  peer-cert-allowed-cn peer-cert-allowed-hostname peer-cert-file peer-client-cert-auth
  peer-client-cert-file peer-client-key-file peer-crl-file peer-key-file
  peer-skip-client-san-verification peer-trusted-ca-file pre-vote quota-backend-bytes
  raft-read-timeout raft-write-timeout self-signed-cert-validity snapshot-catchup-entries
  snapshot-count socket-reuse-address socket-reuse-port strict-reconfig-check tls-max-version
  tls-min-version trusted-ca-file unsafe-no-fsync v2-deprecation version wal-dir
  warning-apply-duration warning-unary-request-duration watch-progress-notify-interval
`
  .trim()
  .split(/\s+/)
const ETCD_GATES = `
  AllAlpha AllBeta CompactHashCheck FastLeaseKeepAlive InitialCorruptCheck LeaseCheckpoint
  LeaseCheckpointPersist PriorityRequest SetMemberLocalAddr StopGRPCServiceOnDefrag
  TxnModeWriteWithSharedBuffer
`
  .trim()
  .split(/\s+/)

const manual =
  (await readFile('docs/reference/flags.md', 'utf8')) +
  (await readFile('docs/operations/tls.md', 'utf8'))

/** Returns a value that the flag accepts, and that does not stand for the default. */
function getExample(name: string): string {
  const { kind } = findFlag(name)!
  if (SERVER_FLAGS[name]?.invalidIsDefault) return `${SERVER_FLAGS[name].default}`
  if (typeof kind !== 'string') return kind.at(-1)!
  return { bool: 'true', duration: '7ms', urls: 'http://127.0.0.1:7' }[kind as string] ?? '7'
}

test('the help and the manual list all 113 flags of etcd, its feature gates, and our own flags', () => {
  expect(new Set(ETCD_FLAGS).size).toBe(113)
  expect(ETCD_FLAGS.filter((name) => findFlag(name) === undefined)).toEqual([])
  const flags = [...ETCD_FLAGS, ...Object.keys(SERVER_FLAGS)].map((name) => `--${name}`)
  const names = [...flags, ...ETCD_GATES, ...Object.keys(FEATURE_GATES)]
  const help = formatHelp()
  expect(names.filter((name) => !help.includes(`\n  ${name} `))).toEqual([])
  expect(names.filter((name) => !manual.includes(`\`${name}\``))).toEqual([])
})

test('every flag and variable of a member sets an option', () => {
  // These depend on other flags or configure the process, and have their own tests.
  const others = Object.keys(COMMAND_OPTIONS).map(toFlagName)
  for (const name of Object.keys(SERVER_FLAGS).filter((each) => !others.includes(each))) {
    const { options } = parseServerCommand([`--${name}=${getExample(name)}`], {})
    expect([name, Object.keys(options).length]).toEqual([name, 1])
    const variable = `ETCD_${name.toUpperCase().replaceAll('-', '_')}`
    expect(parseServerCommand([], { [variable]: getExample(name) }).options).toEqual(options)
  }
})

test('every option of a member has a doc comment for editors', async () => {
  const table = await readFile('server/config/options.ts', 'utf8')
  const names = OPTION_LIST.map(([name]) => name).filter((name) => !(name in COMMAND_OPTIONS))
  expect(names.filter((name) => !table.includes(`*/\n  ${name}: `))).toEqual([])
})

test('the log says why a flag or gate has no effect', () => {
  const cases = [
    ...Object.entries(FLAGS_WITHOUT_EFFECT).map(
      ([name, [, reason]]) => [`--${name}=${getExample(name)}`, reason] as const,
    ),
    ...Object.entries(GATES_WITHOUT_EFFECT).map(
      ([name, reason]) => [`--feature-gates=${name}=true`, reason] as const,
    ),
  ]
  for (const [flag, reason] of cases)
    expect(parseServerCommand([flag], {}).warnings).toEqual([expect.stringContaining(reason)])
})

test("--version has exactly one line with etcd's version, and nothing after the number", () => {
  const lines = formatVersion().split('\n')
  expect(lines[0]).toMatch(/^conclave Version: /)
  expect(lines.filter((line) => line.includes('etcd Version'))).toEqual([
    expect.stringMatching(/^etcd Version: \d+\.\d+\.\d+$/),
  ])
})
