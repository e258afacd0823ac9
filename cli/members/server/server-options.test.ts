/** Tests command lines and environments from real etcd installations, and invalid ones. */

import { describe, expect, test } from '@jest/globals'
import { type MemberOptions, resolveConfig } from '../../../server/config/config.js'
import { toFlagNames } from './server-flags.js'
import { CommandLineError, parseServerCommand } from './server-options.js'

type Environment = Readonly<Record<string, string>>

const read = (args: readonly string[], environment: Environment = {}) =>
  parseServerCommand(args, environment)

function failure(args: readonly string[], environment: Environment = {}) {
  try {
    resolveConfig(read(args, environment).options)
  } catch (error) {
    const message = toFlagNames((error as Error).message)
    return { message, exitCode: error instanceof CommandLineError ? error.exitCode : 1 }
  }
  return undefined
}

const URLS = [
  '--listen-client-urls=http://127.0.0.1:1',
  '--advertise-client-urls=http://127.0.0.1:1',
]

const ROTATION = ['--enable-log-rotation', '--log-outputs=stderr,a.log']

describe('accepts', () => {
  const cluster = {
    infra1: ['http://127.0.0.1:12380'],
    infra2: ['http://127.0.0.1:22380'],
    infra3: ['http://127.0.0.1:32380'],
  }
  const procfile =
    '--name infra1 --listen-client-urls http://127.0.0.1:2379 --advertise-client-urls http://127.0.0.1:2379 --listen-peer-urls http://127.0.0.1:12380 --initial-advertise-peer-urls http://127.0.0.1:12380 --initial-cluster-token etcd-cluster-1 --initial-cluster infra1=http://127.0.0.1:12380,infra2=http://127.0.0.1:22380,infra3=http://127.0.0.1:32380 --initial-cluster-state new --enable-pprof --logger=zap --log-outputs=stderr'
  const docker =
    '--name s1 --data-dir /etcd-data --listen-client-urls http://0.0.0.0:2379 --advertise-client-urls http://0.0.0.0:2379 --listen-peer-urls http://0.0.0.0:2380 --initial-advertise-peer-urls http://0.0.0.0:2380 --initial-cluster s1=http://0.0.0.0:2380 --initial-cluster-token tkn --initial-cluster-state new --log-level info --logger zap --log-outputs stderr'
  const kubeadmWithoutTls =
    '--advertise-client-urls=http://10.0.0.1:2379 --data-dir=/var/lib/etcd --experimental-initial-corrupt-check=true --experimental-watch-progress-notify-interval=5s --initial-advertise-peer-urls=http://10.0.0.1:2380 --initial-cluster=node1=http://10.0.0.1:2380 --listen-client-urls=http://127.0.0.1:2379,http://10.0.0.1:2379 --listen-peer-urls=http://10.0.0.1:2380 --name=node1 --snapshot-count=10000'
  const endToEnd =
    '--name=test-0 --listen-client-urls=http://localhost:20000 --advertise-client-urls=http://localhost:20000 --listen-peer-urls=http://localhost:20001 --initial-advertise-peer-urls=http://localhost:20001 --initial-cluster-token=new --data-dir=/tmp/t0 --snapshot-count=10000 --initial-cluster=test-0=http://localhost:20001 --feature-gates=InitialCorruptCheck=true --experimental-initial-corrupt-check --log-level=debug'

  test.each<[string, string, MemberOptions]>([
    ["etcd's Procfile", procfile, { name: 'infra1', initialCluster: cluster }],
    ['the Docker guide', docker, { name: 's1', dataDir: '/etcd-data' }],
    [
      'kubeadm, without TLS',
      kubeadmWithoutTls,
      { snapshotCount: 10_000, watchProgressNotifyIntervalMs: 5000 },
    ],
    ["etcd's end-to-end tests", endToEnd, { name: 'test-0' }],
  ])('the command line from %s', (_, line, expected) => {
    const { options } = read(line.split(' '))
    expect(options).toMatchObject(expected)
    resolveConfig(options)
  })

  test("the environment from Bitnami's chart", () => {
    const { options, warnings, logLevel } = read([], {
      ETCD_NAME: 'etcd-0',
      ETCD_DATA_DIR: '/bitnami/etcd/data',
      ETCD_ADVERTISE_CLIENT_URLS:
        'http://etcd-0.etcd-headless.default.svc.cluster.local:2379,http://etcd.default.svc.cluster.local:2379',
      ETCD_LISTEN_CLIENT_URLS: 'http://0.0.0.0:2379',
      ETCD_INITIAL_ADVERTISE_PEER_URLS:
        'http://etcd-0.etcd-headless.default.svc.cluster.local:2380',
      ETCD_LISTEN_PEER_URLS: 'http://0.0.0.0:2380',
      ETCD_AUTO_COMPACTION_MODE: 'periodic',
      ETCD_AUTO_COMPACTION_RETENTION: '10h',
      ETCD_INITIAL_CLUSTER: '',
      ETCD_INITIAL_CLUSTER_STATE: 'new',
      ETCD_INITIAL_CLUSTER_TOKEN: 'etcd-cluster-k8s',
      ETCD_AUTH_TOKEN: 'jwt,priv-key=/opt/token/jwt-token.pem,sign-method=RS256,ttl=10m',
      ETCD_LOG_LEVEL: 'info',
      ETCD_ON_K8S: 'yes',
      ETCD_START_FROM_SNAPSHOT: 'no',
      ETCD_PORT: 'tcp://10.96.0.1:2379',
      ETCDCTL_API: '3',
    })
    expect(resolveConfig(options)).toMatchObject({
      name: 'etcd-0',
      autoCompactionRetentionMs: 36_000_000,
      initialClusterToken: 'etcd-cluster-k8s',
    })
    expect(logLevel).toBe('info')
    expect(warnings).toEqual([
      'unrecognized environment variables: ETCD_ON_K8S, ETCD_PORT, ETCD_START_FROM_SNAPSHOT',
    ])
  })

  test('TLS flags and their environment variables', () => {
    const flags = [
      '--cert-file=a.crt',
      '--peer-cert-allowed-cn=a,b',
      '--self-signed-cert-validity=3',
    ]
    expect(read(flags, { ETCD_CLIENT_CERT_AUTH: 'true' }).options).toEqual({
      certFile: 'a.crt',
      peerCertAllowedCn: ['a', 'b'],
      selfSignedCertValidityYears: 3,
      clientCertAuth: true,
    })
  })
})

describe('parses', () => {
  test.each<[string, MemberOptions]>([
    ['--pre-vote=FALSE', { preVote: false }],
    ['--pre-vote=0', { preVote: false }],
    ['--pre-vote=T', { preVote: true }],
    ['-pre-vote', { preVote: true }],
    ['-name=m1', { name: 'm1' }],
    ['--election-timeout=1_000', { electionTimeoutMs: 1000 }],
    ['--election-timeout=0x2710', { electionTimeoutMs: 10_000 }],
    ['--max-request-bytes=0x2710', { maxRequestBytes: 10_000 }],
    ['--quota-backend-bytes=-1', { quotaBackendBytes: -1 }],
    ['--quota-backend-bytes=9223372036854775807', { quotaBackendBytes: Number.MAX_SAFE_INTEGER }],
    ['--watch-progress-notify-interval=5000000us', { watchProgressNotifyIntervalMs: 5000 }],
    ['--watch-progress-notify-interval=1ms', { watchProgressNotifyIntervalMs: 100 }],
    ['--watch-progress-notify-interval=0s', {}],
    ['--snapshot-count=0', {}],
    ['--listen-client-urls=', {}],
    [
      '--listen-peer-urls=http://127.0.0.1:2 , http://127.0.0.1:1,http://127.0.0.1:2',
      { listenPeerUrls: ['http://127.0.0.1:1', 'http://127.0.0.1:2'] },
    ],
    ['--initial-cluster=nonsense', { initialCluster: { nonsense: [''] } }],
    ['--auto-tls=0', { autoTls: false }],
    ['--client-cert-auth=F', { clientCertAuth: false }],
    ['--corrupt-check-time=0h', { corruptCheckTimeMs: 0 }],
    ['--experimental-corrupt-check-time=1m', { corruptCheckTimeMs: 60_000 }],
    ['--enable-v2=false', { enableV2: false }],
    [
      '--feature-gates=CompactHashCheck=false,AllAlpha=true',
      { initialCorruptCheck: true, compactHashCheck: false },
    ],
    ['--wal-dir=fast', { walDir: 'fast' }],
    ['--backend-batch-limit=0', {}],
    ['--grpc-keepalive-interval=0', { grpcKeepaliveIntervalMs: 0 }],
    ['--peer-auto-tls=false', { peerAutoTls: false }],
    ['--force-new-cluster=False', { forceNewCluster: false }],
    ['--experimental-initial-corrupt-check', { initialCorruptCheck: true }],
    ['--feature-gates=CompactHashCheck=true', { compactHashCheck: true }],
    ['--cors=http://a,http://b', { cors: ['http://a', 'http://b'] }],
  ])('%s', (flag, options) => expect(read([flag]).options).toEqual(options))

  test('repeated flags, using the last one and ignoring the environment variable', () => {
    const { options, warnings } = read(['--name=a', '--name', 'b'], { ETCD_NAME: 'c' })
    expect(options).toEqual({ name: 'b' })
    expect(warnings).toEqual(['ETCD_NAME has no effect, because --name is set'])
  })

  test.each<[string, readonly string[], Environment]>([
    ['a carriage return', ['--name=m1\r', '\r'], { ETCD_PRE_VOTE: 'false\r' }],
    ['a byte order mark', ['--name=m1'], { '\ufeffETCD_PRE_VOTE': 'false' }],
    ['a no-break space', ['--name', 'm1\u00a0'], { ETCD_PRE_VOTE: '\u00a0false' }],
    ['quotation marks', ['--name="m1"'], { ETCD_PRE_VOTE: '"false"' }],
  ])('values with %s around them', (_, args, environment) => {
    expect(read(args, environment).options).toEqual({ name: 'm1', preVote: false })
  })

  test('a limit that can only be lowered, with a warning', () => {
    const { options, warnings } = read([
      '--max-concurrent-streams=4294967295',
      '--backend-batch-interval=5ms',
    ])
    expect(resolveConfig(options)).toMatchObject({
      maxConcurrentStreams: 10_000,
      backendBatchIntervalMs: 5,
    })
    expect(warnings).toEqual(['--max-concurrent-streams can only be lowered: using 10000'])
  })

  test('the settings for log rotation', () => {
    const json = '--log-rotation-config-json={"MaxSize": 1, "maxage": 2, "compress": true}'
    expect(read([...ROTATION, json]).logRotation).toEqual({
      fileBytesMax: 2 ** 20,
      backupAgeMsMax: 172_800_000,
      backupsMax: Infinity,
      localTime: false,
      compress: true,
    })
  })

  test('the logging flags', () => {
    expect(read([])).toMatchObject({ logLevel: 'info', logFormat: 'json', logOutputs: ['stderr'] })
    expect(
      read(['--log-level=WARNING', '--log-format=console', '--log-outputs=/tmp/a.log,stdout']),
    ).toMatchObject({
      logLevel: 'warn',
      logFormat: 'console',
      logOutputs: ['/tmp/a.log', 'stdout'],
    })
    expect(read(['--log-outputs=systemd/journal']).logOutputs).toEqual(['stderr'])
  })
})

describe('rejects', () => {
  test.each<[readonly string[], string, number]>([
    [['--election-timeout=abc'], "--election-timeout must be a whole number, not 'abc'", 2],
    [['--election-timeout='], "--election-timeout must be a whole number, not ''", 2],
    [['--max-wals=-1'], "--max-wals must be a whole number of 0 or more, not '-1'", 2],
    [['--pre-vote=yes'], "--pre-vote must be true or false, not 'yes'", 2],
    [['--pre-vote', 'false'], "'false' is not a valid flag: write --pre-vote=false", 1],
    [
      ['--grpc-keepalive-timeout=5'],
      "--grpc-keepalive-timeout must be a duration such as 10m or 1h30m, not '5'",
      2,
    ],
    [
      ['--initial-cluster-state=NEW'],
      "--initial-cluster-state must be one of new, existing, not 'NEW'",
      2,
    ],
    [
      ['--log-level=loud'],
      "--log-level must be one of debug, info, warn, error, panic, fatal, not 'loud'",
      2,
    ],
    [['--log-format=text'], "--log-format must be one of json, console, not 'text'", 1],
    [['--logger=capnslog'], "--logger must be zap, not 'capnslog'", 1],
    [['--nope'], "unknown flag: --nope (see 'conclave server --help')", 2],
    [['---name=x'], "bad flag syntax: '---name=x'", 2],
    [['--name'], '--name needs a value', 2],
    [['stray'], "'stray' is not a valid flag", 1],
    [
      ['—name=x'],
      "'—name=x' is not a valid flag: it starts with a dash instead of a hyphen; write --name=x",
      1,
    ],
    [
      [...URLS, '--listen-peer-urls=nonsense'],
      '--listen-peer-urls must be a comma-separated list of URLs: "nonsense" is not a URL: write http://host:port or unix:///path',
      2,
    ],
    [
      ['--listen-client-urls=http://127.0.0.1:1'],
      '--advertise-client-urls is required when --listen-client-urls is set explicitly',
      1,
    ],
    [
      ['--auto-compaction-mode=x'],
      "--auto-compaction-mode must be periodic or revision, not 'x'",
      1,
    ],
    [
      ['--auto-compaction-mode=revision', '--auto-compaction-retention=5m'],
      "--auto-compaction-retention must be a number of revisions, not '5m'",
      1,
    ],
    [['--compact-hash-check-time=0'], '--compact-hash-check-time must be >0 (set to 0s)', 1],
    [
      ['--listen-metrics-urls=http://a.test:1'],
      '--listen-metrics-urls: expected IP in URL for binding (http://a.test:1)',
      1,
    ],
  ])('%j', (args, message, exitCode) => expect(failure(args)).toEqual({ message, exitCode }))

  test.each([
    [['--discovery-srv=a.test', '--initial-cluster=a=b'], 'multiple discovery or bootstrap flags'],
    [['--discovery-token=t'], 'both --discovery-token and --discovery-endpoints must be set'],
    [['--discovery-token=t', '--discovery-endpoints=a,'], 'must not contain empty endpoints'],
    [['--discovery-srv-name=a'], 'requires --discovery-srv'],
    [['--discovery=http://a.test/t'], '--discovery is not supported'],
    [
      [...URLS, '--listen-client-http-urls=https://127.0.0.1:1'],
      'cannot bind both --listen-client-urls and',
    ],
    [['--feature-gates=LeaseCheckpoint=false,LeaseCheckpointPersist=true'], 'requires enabling'],
    [['--enable-log-rotation'], '--log-outputs requires a single file path'],
    [[...ROTATION, '--log-rotation-config-json={'], 'improperly formatted log rotation config'],
    [[...ROTATION, '--log-rotation-config-json={"maxsize":true}'], 'invalid log rotation config'],
  ])('%j with: %s', (args, message) => expect(failure(args)?.message).toContain(message))

  test('invalid environment variables, with exit code 1', () => {
    expect(failure([], { ETCD_ELECTION_TIMEOUT: 'soon' })).toEqual({
      message: "ETCD_ELECTION_TIMEOUT: --election-timeout must be a whole number, not 'soon'",
      exitCode: 1,
    })
  })
})
