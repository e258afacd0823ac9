/**
 * The table of the server's options. Types, defaults, checks, flags, `ETCD_` variables, keys of the
 * configuration file, `--help` and the start log all come from it. A flag has the name of its option
 * without the unit: `electionTimeoutMs` is `--election-timeout`. Editors show the doc comments.
 */

import type { Optional } from '../../client/options/optional.js'
import {
  type DiscoveringMember,
  type InitialCluster,
  parseInitialCluster,
} from './initial-cluster.js'
import * as limits from './limits.js'
import {
  bool,
  choice,
  duration,
  gate,
  integer,
  list,
  type Option,
  type OptionValues,
  path,
  text,
  urls,
} from './option-kinds.js'

/** Values of `--log-level`. */
export const LOG_LEVELS = ['debug', 'info', 'warn', 'error', 'panic', 'fatal'] as const
/** Values of `--log-format`: JSON objects, or tab-separated columns. */
export const LOG_FORMATS = ['json', 'console'] as const
/** A version of the TLS protocol. */
export type TlsVersion = 'TLS1.2' | 'TLS1.3'

const CLIENT_URL = 'http://localhost:2379'
const PEER_URL = 'http://localhost:2380'
/** etcd's shortest interval between progress notifications. */
const PROGRESS_INTERVAL_MS_MIN = 100

/** The TLS options. They depend on each other, so `resolveTlsConfig` checks their values. */
export const TLS_OPTIONS = {
  /** Certificate for client URLs, followed by those of intermediate authorities. */
  certFile: path('Certificate that the member shows to clients', {
    fileKey: 'client-transport-security.cert-file',
  }),
  /** Private key of `certFile`, not encrypted. */
  keyFile: path('Private key of --cert-file', { fileKey: 'client-transport-security.key-file' }),
  /** Authorities of client certificates. If set, every client must present a certificate. */
  trustedCaFile: path('Authorities of client certificates; every client then needs a certificate', {
    fileKey: 'client-transport-security.trusted-ca-file',
  }),
  /** Whether clients must present a certificate, whose common name (CN) counts as their user. */
  clientCertAuth: bool(
    false,
    'Require client certificates, and treat their common name as the user',
    { defaultText: '', fileKey: 'client-transport-security.client-cert-auth' },
  ),
  /**
   * List of revoked client certificates, in PEM or DER format.
   *
   * Only its serial numbers count, not its signature or dates. It applies only if clients need a
   * certificate.
   */
  clientCrlFile: path('List of revoked client certificates, in PEM or DER format'),
  /** Host names or addresses. A client's certificate must be valid for one of them. */
  clientCertAllowedHostname: list([], 'Accept only client certificates for one of these hosts', {
    fileKey: 'client-transport-security.allowed-hostname',
  }),
  /** Checked, but not used: etcd connects to its own client URLs with this certificate. */
  clientCertFile: path('Checked, but not used; etcd needs it to connect to itself', {
    fileKey: 'client-transport-security.client-cert-file',
  }),
  /** Private key of `clientCertFile`. */
  clientKeyFile: path('Private key of --client-cert-file', {
    fileKey: 'client-transport-security.client-key-file',
  }),
  /**
   * Whether to create a self-signed certificate for client URLs if `certFile` is not set.
   *
   * The member keeps it in `fixtures/client` of the data directory, and replaces a missing or
   * expired one when it starts. It ignores the authorities, allowed names and revocation list.
   */
  autoTls: bool(false, 'Create a self-signed certificate for client URLs', {
    defaultText: '',
    fileKey: 'client-transport-security.auto-tls',
  }),
  /** Certificate for peer URLs, and for connections to other members. */
  peerCertFile: path('Certificate for peer URLs and for connections to peers', {
    fileKey: 'peer-transport-security.cert-file',
  }),
  /** Private key of `peerCertFile`, not encrypted. */
  peerKeyFile: path('Private key of --peer-cert-file', {
    fileKey: 'peer-transport-security.key-file',
  }),
  /** Authorities of the members' certificates. If set, every member must present a certificate. */
  peerTrustedCaFile: path('Authorities of peer certificates; every peer then needs a certificate', {
    fileKey: 'peer-transport-security.trusted-ca-file',
  }),
  /** Whether members that connect must present a certificate. */
  peerClientCertAuth: bool(false, 'Require certificates from peers', {
    defaultText: '',
    fileKey: 'peer-transport-security.client-cert-auth',
  }),
  /** List of revoked certificates of members, in PEM or DER format. */
  peerCrlFile: path('List of revoked peer certificates, in PEM or DER format'),
  /**
   * Common names (CN). A member's certificate must have one of them.
   *
   * Applies only if peers need a certificate. Cannot be combined with `peerCertAllowedHostname`.
   */
  peerCertAllowedCn: list([], 'Accept only peer certificates with one of these common names', {
    fileKey: 'peer-transport-security.allowed-cn',
  }),
  /** Host names or addresses. A member's certificate must be valid for one of them. */
  peerCertAllowedHostname: list([], 'Accept only peer certificates for one of these hosts', {
    fileKey: 'peer-transport-security.allowed-hostname',
  }),
  /** Certificate for connections to other members. Default: `peerCertFile`. */
  peerClientCertFile: path('Separate certificate for connections to peers', {
    fileKey: 'peer-transport-security.client-cert-file',
  }),
  /** Private key of `peerClientCertFile`. */
  peerClientKeyFile: path('Private key of --peer-client-cert-file', {
    fileKey: 'peer-transport-security.client-key-file',
  }),
  /** Whether a member may connect from an address that its certificate does not name. */
  peerSkipClientSanVerification: bool(
    false,
    'Accept peers from addresses that their certificate does not name',
    { defaultText: '', fileKey: 'peer-transport-security.skip-client-san-verification' },
  ),
  /**
   * Whether to create a self-signed certificate for peer URLs if `peerCertFile` is not set. Members
   * then do not verify each other.
   */
  peerAutoTls: bool(
    false,
    'Create a self-signed certificate for peer URLs, and do not verify peers',
    { defaultText: '', fileKey: 'peer-transport-security.auto-tls' },
  ),
  /** Years for which a self-signed certificate is valid, 1 to 1,000. Default 1. */
  selfSignedCertValidityYears: integer(1, 'Years for which self-signed certificates are valid', {
    placeholder: 'years',
  }),
  /** Lowest version of TLS. Default `TLS1.2`. */
  tlsMinVersion: text<TlsVersion>('TLS1.2', 'Lowest version of TLS: TLS1.2 or TLS1.3', {
    placeholder: 'version',
    defaultText: 'TLS1.2',
  }),
  /** Highest version of TLS. Default `TLS1.3`. */
  tlsMaxVersion: text<TlsVersion>('TLS1.3', 'Highest version of TLS: TLS1.2 or TLS1.3', {
    placeholder: 'version',
    defaultText: 'TLS1.3',
  }),
  /** IANA names of the cipher suites for TLS 1.2. Default: ECDHE with AES-GCM or ChaCha20. */
  cipherSuites: list(
    [],
    'IANA names of the cipher suites for TLS 1.2 (default: ECDHE with AES-GCM or ChaCha20)',
  ),
}

const DISCOVERY_OPTIONS = {
  discoverySrv: text('', 'Full name of the domain whose SRV records list the members', {
    placeholder: 'domain',
  }),
  discoverySrvName: text('', 'Suffix of the service name in the SRV records'),
  discoveryEndpoints: list([], 'Client URLs of a cluster that acts as discovery service', {
    placeholder: 'endpoints',
    fileKey: 'discovery-config.client.endpoints',
  }),
  discoveryToken: text('', 'Name of the new cluster in the discovery service', {
    placeholder: 'token',
    fileKey: 'discovery-config.token',
  }),
  discoveryDialTimeoutMs: duration(2_000, 'Time limit for connecting to the service', {
    emptyIsDefault: true,
    fileKey: 'discovery-config.client.dial-timeout',
  }),
  discoveryRequestTimeoutMs: duration(5_000, 'Time limit for a request to the service', {
    emptyIsDefault: true,
    fileKey: 'discovery-config.client.request-timeout',
  }),
  discoveryKeepaliveTimeMs: duration(2_000, 'Silence after which the service is pinged', {
    emptyIsDefault: true,
    fileKey: 'discovery-config.client.keepalive-time',
  }),
  discoveryKeepaliveTimeoutMs: duration(6_000, 'Time limit for the response to a ping', {
    emptyIsDefault: true,
    fileKey: 'discovery-config.client.keepalive-timeout',
  }),
  discoveryInsecureTransport: bool(
    true,
    'Connect without TLS unless a URL or certificate asks for it',
    { fileKey: 'discovery-config.client.secure.insecure-transport' },
  ),
  discoveryInsecureSkipTlsVerify: bool(false, 'Accept any certificate from the service', {
    fileKey: 'discovery-config.client.secure.insecure-skip-tls-verify',
  }),
  discoveryCacert: path("Authorities of the service's certificate", {
    fileKey: 'discovery-config.client.secure.cacert',
  }),
  discoveryCert: path('Client certificate for the service', {
    fileKey: 'discovery-config.client.secure.cert',
  }),
  discoveryKey: path('Private key of --discovery-cert', {
    fileKey: 'discovery-config.client.secure.key',
  }),
  discoveryUser: text('', 'User of the service', {
    placeholder: 'name[:password]',
    fileKey: 'discovery-config.client.auth.username',
  }),
  discoveryPassword: text('', 'Password of --discovery-user', {
    placeholder: 'password',
    isSecret: true,
    fileKey: 'discovery-config.client.auth.password',
  }),
}

const LOG_OPTIONS = {
  logger: text('zap', 'Logger; only zap is accepted', { placeholder: 'zap' }),
  logLevel: text('info', `Lowest level to log: ${LOG_LEVELS.join(', ')}`, {
    placeholder: 'level',
    defaultText: 'info',
  }),
  logFormat: text('json', `Format of the log: ${LOG_FORMATS.join(' or ')}`, {
    placeholder: 'format',
    defaultText: 'json',
    emptyIsDefault: true,
  }),
  logOutputs: list(['stderr'], 'Comma-separated list of stderr, stdout or file paths', {
    placeholder: 'outputs',
    defaultText: 'stderr',
    emptyIsDefault: true,
  }),
  enableLogRotation: bool(false, 'Rotate the log file; --log-outputs must name exactly one file'),
  logRotationConfigJson: text(
    '{"maxsize": 100}',
    'JSON with maxsize (MiB), maxage (days), maxbackups, localtime and compress; without maxage or maxbackups, all files are kept',
    { placeholder: 'json', emptyIsDefault: true },
  ),
}

/** The options that `conclave server` reads itself. A member does not have them. */
export const COMMAND_OPTIONS = {
  configFile: path('YAML file to read instead of all other flags and ETCD_ variables'),
  storage: choice(
    ['disk', 'memory'],
    'Store data on disk, or in memory, where it is lost when the process ends',
  ),
  idleAfterRemoval: bool(
    false,
    'Once the member is removed, wait for a signal instead of exiting, so that its container is not restarted',
  ),
  ...DISCOVERY_OPTIONS,
  ...LOG_OPTIONS,
  featureGates: text('', 'Feature gates to turn on or off', { placeholder: 'name=bool,…' }),
}

/** All options, in the order of `--help`. */
export const OPTIONS = {
  configFile: COMMAND_OPTIONS.configFile,
  /** Name of the member, which must be a key in `initialCluster`. Default `default`. */
  name: text('default', 'Name of this member'),
  /** Data directory. Default `<name>.conclave`. */
  dataDir: path("Directory for the member's data", {
    defaultText: "'<name>.conclave'",
    emptyIsDefault: true,
  }),
  /** Directory for the write-ahead log, for example on a faster disk. Default `''`: `dataDir`. */
  walDir: path('Directory for the write-ahead log, instead of the data directory'),
  storage: COMMAND_OPTIONS.storage,
  idleAfterRemoval: COMMAND_OPTIONS.idleAfterRemoval,
  /**
   * URLs on which to accept clients. Default `http://localhost:2379`. If the list is empty, only
   * clients in the same process can connect.
   */
  listenClientUrls: urls(
    [CLIENT_URL],
    'URLs to listen on for clients: http, https, unix or unixs',
    { emptyIsDefault: true },
  ),
  /** URLs that clients connect to. Required if `listenClientUrls` is set. */
  advertiseClientUrls: urls(
    [CLIENT_URL],
    'URLs at which clients reach this member; required with --listen-client-urls',
    {
      emptyIsDefault: true,
    },
  ),
  /** URLs on which to accept other members. Default `http://localhost:2380`. */
  listenPeerUrls: urls([PEER_URL], 'URLs to listen on for peers, which are the other members', {
    emptyIsDefault: true,
  }),
  /**
   * URLs that other members connect to. Has no effect if the member already has data. Default
   * `http://localhost:2380`.
   */
  initialAdvertisePeerUrls: urls(
    [PEER_URL],
    'URLs at which peers reach this member; stored at the first start',
    {
      emptyIsDefault: true,
    },
  ),
  /**
   * Peer URLs of all members by name. Has no effect if the member already has data. Default: only
   * this member.
   */
  initialCluster: {
    type: 'initialCluster',
    default: {},
    kind: 'text',
    fromFlag: parseInitialCluster,
    help: 'All members as name=url,name=url, for the first start',
    placeholder: 'name=url,…',
    defaultText: `'<name>=${PEER_URL}'`,
  } as Option<InitialCluster>,
  /**
   * Finds the members, in place of `initialCluster`. Must return the same peer URLs on all of them.
   * Not called if the member already has data. If it rejects, the start fails. Default: none.
   */
  discoverCluster: { type: 'function', default: undefined } as Option<
    ((member: DiscoveringMember) => Promise<InitialCluster>) | undefined
  >,
  /**
   * Distinguishes clusters with the same URLs. Has no effect if the member already has data.
   * Default `etcd-cluster`.
   */
  initialClusterToken: text('etcd-cluster', 'Distinguishes clusters with the same URLs', {
    placeholder: 'token',
  }),
  /**
   * `new` creates a cluster, `existing` joins one. Has no effect if the member already has data.
   * Default `new`.
   */
  initialClusterState: choice(
    ['new', 'existing'],
    'At the first start, create a new cluster or join an existing one',
  ),
  /**
   * Whether a new cluster starts with authentication enabled. Its only user is `root`, without a
   * password, so this needs `clientCertAuth`. Must be the same on all founders. Has no effect if the
   * member already has data, or joins a cluster. Default false.
   */
  initialClusterAuth: bool(
    false,
    'Create the cluster with authentication and the user root; needs --client-cert-auth, and the same value on all members',
  ),
  /** Whether users other than root have limits, and own their leases. Default false. */
  isolateUsers: bool(
    false,
    'Limit the bytes, keys and leases of each user, and protect its leases; needs authentication, and the flag on all members',
  ),
  ...DISCOVERY_OPTIONS,
  /** Milliseconds between heartbeats. Default 100. */
  heartbeatIntervalMs: integer(100, "Milliseconds between the leader's heartbeats", {
    placeholder: 'ms',
    min: 1,
  }),
  /**
   * Milliseconds without a leader before an election. At least 5 heartbeats, at most 50,000.
   * Default 1000.
   *
   * A member waits for a random time between this value and twice this value. It does not wait that
   * long if it detects that the leader's process has ended.
   */
  electionTimeoutMs: integer(
    1000,
    'Milliseconds without a heartbeat before an election, from 5 heartbeats to 50000',
    {
      placeholder: 'ms',
      min: 1,
    },
  ),
  /**
   * Number of applied entries between log compactions. Default 10,000.
   *
   * The log is compacted sooner once its entries exceed 128 MiB, and up to 100,000 entries later
   * while a follower catches up from a snapshot.
   */
  snapshotCount: integer(
    10_000,
    'Number of applied entries after which the Raft log is shortened',
    {
      min: 1,
      emptyIsDefault: true,
    },
  ),
  /**
   * Number of entries kept after a compaction, so that slow members do not need a snapshot. Default
   * 5,000.
   */
  snapshotCatchupEntries: integer(
    5_000,
    'Log entries to keep, so that slow followers need no snapshot',
    {
      emptyIsDefault: true,
    },
  ),
  /**
   * Database size in bytes at which writes are rejected. 0 (default) means 2 GiB, a negative value
   * means no limit.
   */
  quotaBackendBytes: integer(
    0,
    'Bytes in use in the database at which puts fail; 0 means 2 GiB, and a negative value no limit',
    {
      placeholder: 'bytes',
      kind: 'int',
      min: -Infinity,
      toLog: (bytes) => bytes || limits.QUOTA_BYTES_DEFAULT,
    },
  ),
  /** Milliseconds until writes are committed to the database. Default 100; can only be lowered. */
  backendBatchIntervalMs: duration(
    100,
    'Time until writes, already durable in the log, are committed to the database; can only be lowered',
    { isCapped: true },
  ),
  /** Number of writes that triggers a commit to the database. Default 4,000; can only be lowered. */
  backendBatchLimit: integer(
    limits.BACKEND_COMMIT_WRITES_MAX,
    'Writes that trigger a commit to the database; can only be lowered',
    { kind: 'int', min: 1, isCapped: true },
  ),
  /** Maximum number of open calls on a client's connection. Default 10,000; can only be lowered. */
  maxConcurrentStreams: integer(
    10_000,
    'Open calls on one client connection; can only be lowered',
    { min: 1, isCapped: true },
  ),
  /** Milliseconds between pings to a silent client; 0 for no pings. Default 20,000. */
  grpcKeepaliveIntervalMs: duration(
    20_000,
    'Interval at which silent clients are pinged; 0 turns pings off',
  ),
  /** Milliseconds that a client has to answer a ping; 0 for no pings. Default 20,000. */
  grpcKeepaliveTimeoutMs: duration(
    20_000,
    'Time that a client has to answer a ping; 0 turns pings off',
  ),
  /**
   * Maximum number of operations in one branch of a transaction. Default 128.
   *
   * It also limits the conditions. A nested transaction's limit is its parent's limit minus the
   * largest of the parent's three counts.
   */
  maxTxnOps: integer(
    128,
    'Maximum number of conditions in a transaction, and of operations in each branch',
    { min: 1 },
  ),
  /** Maximum request size in bytes, up to 128 MiB. Default 1.5 MiB. */
  maxRequestBytes: integer(
    1.5 * 2 ** 20,
    'Maximum size of a write request in bytes, up to 128 MiB',
    {
      placeholder: 'bytes',
      min: 1,
      check: (bytes) =>
        bytes > limits.REQUEST_BYTES_LIMIT
          ? `must be at most ${limits.REQUEST_BYTES_LIMIT} (128 MiB), not ${bytes}: every member must be able to store the requests that others accept`
          : undefined,
    },
  ),
  /** Whether a candidate asks for votes before it raises the term. Default true. */
  preVote: bool(
    true,
    'Run a pre-vote before an election, so that a rejoining member does not depose the leader',
  ),
  /**
   * Whether to reject membership changes that would leave the cluster without a healthy majority.
   * Default true.
   */
  strictReconfigCheck: bool(true, 'Reject membership changes that would endanger the majority'),
  /** Maximum number of learners in the cluster. Default 1. */
  maxLearners: integer(1, 'Maximum number of learners, which receive the data but do not vote', {
    kind: 'int',
  }),
  /** Milliseconds between progress notifications for an idle watch. Default 600,000. */
  watchProgressNotifyIntervalMs: duration(
    600_000,
    'Interval between progress notifications for idle watches',
    {
      min: 1,
      fromFlag: (ms: number) =>
        ms > 0 ? Math.max(PROGRESS_INTERVAL_MS_MIN, Math.round(ms)) : undefined,
    },
  ),
  /** Whether to measure `autoCompactionRetention` in time or revisions. Default `periodic`. */
  autoCompactionMode: choice(
    ['periodic', 'revision'],
    'periodic measures --auto-compaction-retention in time, and revision in revisions',
    { kind: 'text' },
  ),
  /**
   * History kept by automatic compaction: with `periodic`, a duration (`'5m'`, `'1h30m'`) or a
   * number of hours; with `revision`, a number of revisions. Default `'0'`: history is not
   * compacted by its age or length, only when it needs too much space.
   */
  autoCompactionRetention: text<string | number>(
    '0',
    'History to keep: a duration such as 5m, a number of hours, or a number of revisions; 0 keeps it until space runs short',
    { placeholder: 'duration|n', type: 'stringOrNumber', defaultText: '0' },
  ),
  /**
   * Size in bytes below which the leader keeps the history, by compacting it. Cannot be combined
   * with `autoCompactionRetention`. Default 0: as much as the quota allows.
   */
  maxHistoryBytes: integer(
    0,
    'Bytes of history to keep, approximately; 0 sets no limit; cannot be combined with --auto-compaction-retention',
    {
      placeholder: 'bytes',
    },
  ),
  /** Folder for scheduled backups. Members of one cluster may share it. Default `''`: none. */
  backupDir: path('Folder in which this member saves backups on a schedule'),
  /** Milliseconds between two backups of this member, in whole seconds. Default one hour. */
  backupIntervalMs: duration(3_600_000, 'Interval between backups', {
    defaultText: '1h',
    check: (ms) =>
      ms > 0 && ms % 1000 === 0 ? undefined : `must be whole seconds above 0, not ${ms} ms`,
  }),
  /** Number of its backups that this member keeps. Default 24. */
  backupCount: integer(24, 'Number of backups that this member keeps', { min: 1 }),
  ...TLS_OPTIONS,
  /**
   * Type of the users' tokens and its options, as for etcd's `--auth-token`: `simple` (default) or
   * `jwt,sign-method=…,priv-key=…`.
   */
  authToken: text('simple', "Type of the users' tokens: simple, or jwt with its options", {
    placeholder: 'simple|jwt,…',
    // Its options name key files.
    toLog: (token) => token.split(',')[0],
  }),
  /**
   * Milliseconds without use after which a user's token expires. 0 means the default, 300,000.
   */
  authTokenTtlMs: integer(300_000, 'Seconds without use after which a simple token expires', {
    placeholder: 's',
    defaultText: '300',
    min: 1,
    normalize: (ms) => ms || undefined,
    emptyIsDefault: true,
    fromFlag: (seconds: number) => Math.min(seconds * 1000, Number.MAX_SAFE_INTEGER),
  }),
  /** Cost of password hashes, 4 to 31: each increment doubles the time of a login. Default 10. */
  bcryptCost: integer(
    10,
    'Cost of hashing a new password, from 4 to 31; each increment doubles the time',
    {
      placeholder: '4…31',
      min: 4,
      max: 31,
      invalidIsDefault: true,
    },
  ),
  /**
   * Whether to share the ports with other processes (SO_REUSEPORT), so that a new server can start
   * before the old one has exited. Default false.
   */
  socketReusePort: bool(
    false,
    'Share the ports with other processes (SO_REUSEPORT); fails on macOS and Windows',
    {
      fileKey: 'socket-options.reuse-port',
    },
  ),
  /** URLs on which to serve HTTP. If set, `listenClientUrls` serve only gRPC. Default: none. */
  listenClientHttpUrls: urls([], 'URLs to serve HTTP on; the client URLs then serve only gRPC'),
  /** Additional URLs that serve only metrics and health checks. Default: none. */
  listenMetricsUrls: urls([], 'Additional URLs for metrics and health checks'),
  /**
   * Whether to serve the API as JSON over HTTP.
   * Default false. The flag of `conclave server` is on by default, as in etcd.
   */
  enableGrpcGateway: bool(false, 'Serve the API as JSON over HTTP', {
    // `serverCommand` turns it on.
    defaultText: 'true',
  }),
  /**
   * Origins of the web pages that may send requests, such as `https://ops.example.com`. `['*']`
   * admits all pages. Default: none.
   *
   * `*` is not enough for admin paths such as profiles, or for a login by client certificate or
   * cookie. List such a page's origin by name.
   */
  cors: list(
    [],
    'Origins of the web pages that may send requests, or * for all; admin paths and logins by certificate or cookie need the origin by name',
    { placeholder: 'origins' },
  ),
  /** Host names that HTTP requests without TLS may name. Empty or `['*']` (default) allows all. */
  hostWhitelist: list(['*'], 'Host names that HTTP requests without TLS may name', {
    placeholder: 'hosts',
  }),
  /** Whether to revoke the leases of a client that has asked for it and hangs up. Default true. */
  enableLifelines: bool(
    true,
    'Revoke the leases of sessions with releaseOn when their process ends, instead of letting them expire',
  ),
  /** Whether to serve etcd's v2 API under `/v2/`. Default false. */
  enableV2: bool(false, 'Serve the v2 API under /v2/'),
  /** Whether to serve profiles under `/debug/pprof/`. Default false. */
  enablePprof: bool(false, 'Serve profiles under /debug/pprof/'),
  /** `extensive` adds histograms of the duration of gRPC calls. Default `basic`. */
  metrics: choice(
    ['basic', 'extensive'],
    'basic, or extensive, which adds histograms of the duration of gRPC calls',
    { kind: 'text', invalidIsDefault: true },
  ),
  /** Milliseconds that applying a request may take without a warning. Default 100. */
  warningApplyDurationMs: duration(
    100,
    'Log a warning if applying a request takes longer than this',
    {
      emptyIsDefault: true,
    },
  ),
  /**
   * Milliseconds that a unary call may take without a warning. Default 300.
   *
   * Lock and Campaign do not count. The member warns at most once a minute.
   */
  warningUnaryRequestDurationMs: duration(
    300,
    'Log a warning if a unary call takes longer than this',
    {
      emptyIsDefault: true,
    },
  ),
  /** Path of a file that records which user changed what. Default `''`: no audit log. */
  auditLog: path('File that records which user changed what'),
  /** Milliseconds between comparisons of the members' data. Default 0: never. */
  corruptCheckTimeMs: duration(
    0,
    "Interval between comparisons of the members' data; 0 turns them off",
  ),
  /** Whether to compare the data with that of the other members at the start. Default false. */
  initialCorruptCheck: gate(
    'InitialCorruptCheck',
    'Compare the data with that of the other members at the start',
  ),
  /** Whether the leader compares the members' hashes of compacted history. Default false. */
  compactHashCheck: gate('CompactHashCheck', "Compare the members' hashes of compacted history"),
  /** Milliseconds between the comparisons of `compactHashCheck`. Default 60,000. */
  compactHashCheckTimeMs: duration(
    60_000,
    'Interval between the comparisons of the gate CompactHashCheck',
    {
      check: (ms) => (ms <= 0 ? `must be >0 (set to ${ms / 1000}s)` : undefined),
    },
  ),
  /** MiB of free space in the database at which a start defragments it. Default 0: never. */
  bootstrapDefragThresholdMegabytes: integer(
    0,
    'Defragment at the start if that frees this many MiB; 0 turns this off',
  ),
  /**
   * Whether to remove all other members at the start, after a lost majority. Default false.
   *
   * Every start with this option does so. It has no effect on an empty data directory. A member
   * that was itself removed, or has received no data since it joined, refuses to start with it.
   */
  forceNewCluster: bool(
    false,
    'Remove all other members at every start, to recover from a lost majority',
  ),
  /** Whether this member, as leader, promotes learners that have caught up. Default false. */
  autoPromoteLearners: bool(false, 'As leader, promote learners that have caught up'),
  ...LOG_OPTIONS,
  featureGates: COMMAND_OPTIONS.featureGates,
}

/** The value of each option. */
export type AllOptions = OptionValues<typeof OPTIONS>

/** All options with their names. */
export const OPTION_LIST = Object.entries<Option>(OPTIONS) as [keyof AllOptions, Option][]

/**
 * TLS options for `https://` and `unixs://` URLs. Files are in PEM format, and are read again when
 * they change. By default no file is set, lists are empty and switches are off.
 */
export interface MemberTlsOptions extends Optional<OptionValues<typeof TLS_OPTIONS>> {}

/** Options for a member. All have defaults. */
export interface MemberOptions extends Optional<Omit<AllOptions, keyof typeof COMMAND_OPTIONS>> {}
