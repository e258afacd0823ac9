/** Creates the host of a production member. */

import { nodeClock } from '../../client/host/clock-node.js'
import { type Log, silentLog } from '../../client/host/log.js'
import { nodeRandom } from '../../client/host/random-node.js'
import { loadJwtKeys } from './auth/jwt-jose.js'
import { bcryptPasswords } from './auth/passwords-bcrypt.js'
import { MemoryDatabases } from './database/memory.js'
import { MemoryDisk } from './disk/memory.js'
import { NodeDisk } from './disk/node.js'
import type { Host } from './host.js'
import { Http2Transport } from './http2/client/transport.js'
import { Http2Listener } from './http2/server/listener.js'
import { createMeters } from './meters.js'
import { nodeHostNames } from './network/host-names-node.js'
import type { InProcessNetwork } from './network/network-inprocess.js'
import { getNodeHeap } from './process/heap-node.js'
import type { TlsConnector } from './tls/member-tls.js'

/** Options for {@link createNodeHost}. */
export interface NodeHostOptions {
  /** `memory` loses all data when the process ends, and loads no native code. */
  readonly storage: 'disk' | 'memory'
  /** Connects members in this process without sockets. Default: gRPC over sockets. */
  readonly network?: InProcessNetwork | undefined
  /** TLS settings for connections to peers. Default: those of Node.js. */
  readonly tlsConnector?: TlsConnector
  readonly log?: Log | undefined
  readonly exit: (reason: Error) => void
}

/** Approximate number of bytes that a record takes up in memory besides its key and value. */
const MEMORY_RECORD_OVERHEAD_BYTES = 256

/**
 * Database size in bytes above which an in-memory server removes old history, since it shares the
 * heap with the program.
 */
const MEMORY_HISTORY_BYTES_MAX = 128 * 2 ** 20

/** Creates a host with the clock, disk and network of this process. */
export async function createNodeHost(options: NodeHostOptions): Promise<Host> {
  const { storage, network, exit } = options
  const log = options.log ?? silentLog
  const onDisk = storage === 'disk'
  return {
    clock: nodeClock,
    random: nodeRandom,
    disk: onDisk ? new NodeDisk(log) : new MemoryDisk(),
    databases: onDisk
      ? new (await import('./database/lmdb.js')).LmdbDatabases()
      : new MemoryDatabases({
          recordOverheadBytes: MEMORY_RECORD_OVERHEAD_BYTES,
          historyBytesMax: MEMORY_HISTORY_BYTES_MAX,
        }),
    isVolatile: !onDisk,
    heap: getNodeHeap(),
    transport: network ?? new Http2Transport(options.tlsConnector, log),
    listener: network ?? new Http2Listener({ log }),
    log,
    passwords: bcryptPasswords,
    meters: createMeters(nodeClock.now, log),
    openAuditFile: async (path) => (await import('./log/audit-file.js')).AuditFile.open(path, log),
    loadJwtKeys,
    ...(network === undefined ? { names: nodeHostNames } : {}),
    exit,
  }
}
