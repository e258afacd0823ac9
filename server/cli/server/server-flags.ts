/** The flags of `conclave server` that have an effect, and their help texts. */

import { LOG_LEVELS } from '../../host/log/log-level.js'
import { LOG_FORMATS } from '../../host/log/log-pino.js'
import { DISCOVERY_FLAGS } from './discovery/discovery-flags.js'
import type { FlagKind } from './flag-kinds.js'
import { OPERATION_FLAGS } from './operation-flags.js'
import { TLS_FLAGS } from './tls-flags.js'

/** Placeholder for the value, help text, and type of the value. */
export type ServerFlag = readonly [value: string, help: string, kind: FlagKind]

/** Flags by name, in the order of the help text. */
export const SERVER_FLAGS: Readonly<Record<string, ServerFlag>> = {
  'config-file': [
    'path',
    'YAML file to read instead of all other flags and ETCD_ variables',
    'text',
  ],
  name: ['name', "Name of this member (default 'default')", 'text'],
  'data-dir': ['path', "Directory for the member's data (default '<name>.conclave')", 'text'],
  'wal-dir': ['path', 'Directory for the write-ahead log, instead of the data directory', 'text'],
  storage: ['disk|memory', "Store data on disk or in memory (default 'disk')", ['disk', 'memory']],
  'listen-client-urls': [
    'urls',
    'URLs to listen on for clients (default http://localhost:2379)',
    'urls',
  ],
  'advertise-client-urls': [
    'urls',
    'Client URLs to publish to the cluster (default http://localhost:2379)',
    'urls',
  ],
  'listen-peer-urls': [
    'urls',
    'URLs to listen on for peers (default http://localhost:2380)',
    'urls',
  ],
  'initial-advertise-peer-urls': [
    'urls',
    'Peer URLs to publish on the first start (default http://localhost:2380)',
    'urls',
  ],
  'initial-cluster': [
    'name=url,…',
    "All members, for the first start (default '<name>=http://localhost:2380')",
    'text',
  ],
  'initial-cluster-token': [
    'token',
    "Distinguishes clusters with the same URLs (default 'etcd-cluster')",
    'text',
  ],
  'initial-cluster-state': [
    'new|existing',
    "Create a cluster or join one on the first start (default 'new')",
    ['new', 'existing'],
  ],
  ...DISCOVERY_FLAGS,
  'heartbeat-interval': ['ms', 'Interval between heartbeats (default 100)', 'uint'],
  'election-timeout': ['ms', 'Time without a heartbeat before an election (default 1000)', 'uint'],
  'snapshot-count': ['n', 'Applied entries between log compactions (default 10000)', 'uint'],
  'snapshot-catchup-entries': [
    'n',
    'Log entries to keep for slow followers (default 5000)',
    'uint',
  ],
  'quota-backend-bytes': [
    'bytes',
    'Database size at which writes fail; 0: 2 GiB, negative: unlimited (default 0)',
    'int',
  ],
  'backend-batch-interval': [
    'duration',
    'Time until writes are committed to the database; can only be lowered (default 100ms)',
    'duration',
  ],
  'backend-batch-limit': [
    'n',
    'Writes that trigger a commit to the database; can only be lowered (default 4000)',
    'int',
  ],
  'max-concurrent-streams': [
    'n',
    'Open calls on one client connection; can only be lowered (default 10000)',
    'uint',
  ],
  'grpc-keepalive-interval': [
    'duration',
    'Interval at which silent clients are pinged; 0: never (default 20s)',
    'duration',
  ],
  'grpc-keepalive-timeout': [
    'duration',
    'Time that a client has to answer a ping; 0: no pings (default 20s)',
    'duration',
  ],
  'max-txn-ops': ['n', 'Maximum operations in a transaction (default 128)', 'uint'],
  'max-request-bytes': ['bytes', 'Maximum size of a request (default 1572864)', 'uint'],
  'pre-vote': [
    'bool',
    'Run a pre-vote before an election, so that a rejoining member does not depose the leader (default true)',
    'bool',
  ],
  'strict-reconfig-check': [
    'bool',
    'Reject membership changes that would cost the quorum (default true)',
    'bool',
  ],
  'max-learners': ['n', 'Maximum number of learners (default 1)', 'int'],
  'watch-progress-notify-interval': [
    'duration',
    'Interval between progress notifications for idle watches (default 10m)',
    'duration',
  ],
  'auto-compaction-mode': [
    'periodic|revision',
    "Measure the retention in time or revisions (default 'periodic')",
    'text',
  ],
  'auto-compaction-retention': [
    'duration|n',
    'History to keep: a duration such as 5m, a number of hours, or a number of revisions; 0: as much as the quota allows (default 0)',
    'text',
  ],
  ...TLS_FLAGS,
  'auth-token': ['simple|jwt,…', "Type of tokens, and its options (default 'simple')", 'text'],
  'auth-token-ttl': ['s', 'Time without use after which a token expires (default 300)', 'uint'],
  'bcrypt-cost': ['4…31', 'Cost of hashing a password (default 10)', 'uint'],
  'socket-reuse-port': ['bool', 'Set SO_REUSEPORT on listeners (default false)', 'bool'],
  ...OPERATION_FLAGS,
  logger: ['zap', "Logger; only zap is accepted (default 'zap')", 'text'],
  'log-level': ['level', `${LOG_LEVELS.join(', ')} (default info)`, 'text'],
  'log-format': ['format', `${LOG_FORMATS.join(' or ')} (default json)`, 'text'],
  'log-outputs': [
    'outputs',
    'Comma-separated list of stderr, stdout or file paths (default stderr)',
    'list',
  ],
  'enable-log-rotation': ['bool', 'Rotate the file in --log-outputs (default false)', 'bool'],
  'log-rotation-config-json': [
    'json',
    `Rotation: maxsize (MiB), maxage (days), maxbackups, localtime, compress (default '{"maxsize": 100}')`,
    'text',
  ],
  'feature-gates': ['name=bool,…', 'Feature gates to turn on or off', 'text'],
}

/** Returns the flag for an option, without dashes in front. Flags have no unit in their name. */
export function toFlagName(option: string): string {
  return option.replace(/(Ms|Years)$/, '').replace(/[A-Z]/g, (letter) => `-${letter.toLowerCase()}`)
}

/**
 * Replaces option names in backticks with flags: `electionTimeoutMs` becomes --election-timeout.
 */
export function toFlagNames(message: string): string {
  return message.replace(/`([A-Za-z]+)`/g, (quoted, option: string) => {
    const flag = toFlagName(option)
    return Object.hasOwn(SERVER_FLAGS, flag) ? `--${flag}` : quoted
  })
}
