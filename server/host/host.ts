/** Interface between a member and its environment. */

import type { Clock } from '../../client/host/clock.js'
import type { Log } from '../../client/host/log.js'
import type { Random } from '../../client/host/random.js'
import type { Transport } from '../../client/host/transport.js'
import type { Application } from './application.js'
import type { LoadJwtKeys } from './auth/jwt.js'
import type { Passwords } from './auth/passwords.js'
import type { Databases } from './database/database.js'
import type { Disk } from './disk/disk.js'
import type { AuditFile } from './log/audit-file.js'
import type { Meters } from './meters.js'
import type { HostNames } from './network/host-names.js'
import type { Listener } from './network/listener.js'
import type { Heap } from './process/heap.js'

/** Clock, disk, network and other services that a member uses. */
export interface Host {
  readonly clock: Clock
  readonly random: Random
  readonly disk: Disk
  readonly databases: Databases
  /** Whether a member loses its data when the process ends. Default false. */
  readonly isVolatile?: boolean
  /** If omitted, the heap does not limit a member's data. */
  readonly heap?: Heap | undefined
  readonly transport: Transport
  readonly listener: Listener
  readonly log: Log
  readonly passwords: Passwords
  /** The state machine of a replica. If omitted, the member is a key-value server. */
  readonly application?: Application | undefined
  /**
   * Measures durations without the clock, so that measuring does not change a simulated run. If
   * omitted, a member measures none.
   */
  readonly meters?: Meters
  /** If omitted, a member keeps no audit log. @throws {ConfigError} */
  readonly openAuditFile?: (path: string) => Promise<AuditFile>
  /** If omitted, a member cannot use JSON web tokens. */
  readonly loadJwtKeys?: LoadJwtKeys
  /** Resolves the host names of peers. If omitted, host names are compared as text. */
  readonly names?: HostNames
  /**
   * Stops the member after a fatal error, such as a failed sync or a corrupt log. A member that
   * cannot trust its own state must not continue.
   */
  exit(reason: Error): void
}
