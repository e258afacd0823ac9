/** Describes this process as an instance for the registry. */

import { ConclaveError, type Keyspace } from '../../client/index.js'
import {
  checkFunction,
  checkOptions,
  describeValue,
  invalidArgument,
  type OptionTable,
} from '../../client/internal.js'
import { checkSegment } from '../core/checks/names.js'
import { hasCode } from '../core/errors.js'
import type { CoordinatorScope } from '../core/scope/coordinator-scope.js'
import { waitAtMost } from '../core/waiting/time-limit.js'
import { checkFromStart, type HealthCheckOptions, resolveCheckRules } from '../registry/health.js'
import type { Instance, NewInstance } from '../registry/instance.js'
import type { Registration } from '../registry/registration.js'
import { detectProtocol } from './host/server-connections.js'

/** The parts of a server from `node:http`, `node:https`, `node:http2` or `node:net` that a coordinator uses. */
export interface ClosableServer {
  address(): { readonly address: string; readonly port: number } | string | null
  once(event: 'listening', listener: () => void): unknown
  close(callback: () => void): unknown
  closeIdleConnections?(): void
  closeAllConnections?(): void
}

/** Options for `Coordinator.register`. Pass `port` or `server`. */
export interface RegisterOptions extends Pick<NewInstance, 'weight' | 'metadata'> {
  /** The service that clients ask for. Call `register` once for each name. Default: the coordinator's `service`. */
  readonly name?: string | undefined
  /** Port that clients connect to. Default: that of `server`. */
  readonly port?: number | undefined
  /**
   * Server that `close()` shuts down once the instance has left the registry.
   *
   * Its connections end as follows:
   * - HTTP/1: after the response, which has `Connection: close` from the start of closing on. An
   *   idle one ends when the shutdown begins.
   * - HTTP/2: after its streams. It gets a GOAWAY when the shutdown begins.
   * - WebSocket, `EventSource`, silent socket: after a second without traffic, or 3 s into the
   *   shutdown, but not before `idle` has settled.
   * - Another protocol: when the program ends it; with `idle`, like a WebSocket.
   */
  readonly server?: ClosableServer | undefined
  /**
   * Host name or IP address that clients connect to. Default: the address to which `server` is
   * bound, or else the local address from which this process reaches the cluster.
   */
  readonly address?: string | undefined
  /** Default: `https` if `server` uses TLS, or else `http`. */
  readonly protocol?: string | undefined
  /**
   * The instance is `up` once this has passed, and `down` while it throws or returns false. It runs at
   * once, and then as in `checkOwn`.
   */
  readonly health?: ((instance: Instance, signal: AbortSignal) => unknown) | undefined
  /** Interval and limits for `health`. */
  readonly healthOptions?: HealthCheckOptions | undefined
  /**
   * Waits for pending requests. `close()` calls it once the instance has left the registry, and
   * keeps the WebSockets of `server` open until it has settled.
   */
  readonly idle?: (() => unknown) | undefined
}

const REGISTER_OPTIONS: OptionTable<RegisterOptions> = {
  name: checkSegment,
  port: true,
  server: true,
  address: true,
  protocol: true,
  weight: true,
  metadata: true,
  health: checkFunction,
  healthOptions: true,
  idle: checkFunction,
}

const LISTEN_TIMEOUT_MS = 5_000
/** How long the first write waits for the first health check, so that it can be `up`, in milliseconds. */
const FIRST_CHECK_MS = 250

/** @throws {ConclaveError} `invalid-argument`. */
export function checkRegisterOptions(options: RegisterOptions): void {
  checkOptions(options, REGISTER_OPTIONS)
  const { port, server, healthOptions = {} } = options
  resolveCheckRules(healthOptions)
  if (server === undefined && port === undefined)
    throw invalidArgument('register() needs the option port or server.')
  if (server !== undefined && typeof server?.address !== 'function')
    throw invalidArgument(`server must be what listen() returns, not ${describeValue(server)}.`)
}

/**
 * Returns the port, the protocol, and the address if the options determine it.
 *
 * @throws {ConclaveError} `invalid-argument`: the server does not listen on a TCP port.
 */
export async function readListenAddress(
  client: Keyspace,
  { server, port, address, protocol = detectProtocol(server) }: RegisterOptions,
): Promise<{ port: number; address: string | undefined; protocol: string }> {
  if (server === undefined) return { port: port!, address, protocol }
  if (server.address() === null) {
    const listening = new Promise<void>((resolve) => server.once('listening', resolve))
    await waitAtMost(client, listening, LISTEN_TIMEOUT_MS)
  }
  const bound = server.address()
  if (bound === null || typeof bound === 'string')
    throw invalidArgument('server does not listen on a TCP port. Call listen() before register().')
  const isWildcard = bound.address === '::' || bound.address === '0.0.0.0'
  return {
    port: port ?? bound.port,
    address: address ?? (isWildcard ? undefined : bound.address),
    protocol,
  }
}

/** Adds the permission to grant to a `permission-denied` error. Returns any other error as it is. */
export function explainRefusal(error: unknown, prefix: string): unknown {
  if (!hasCode(error, 'permission-denied')) return error
  const { code, cause, etcd, outcomeUnknown } = error
  return new ConclaveError(
    code,
    `Could not register the instance: the user must be allowed to read and write the keys under '${prefix}'. Grant that with \`conclave credentials <user> --write ${prefix}\`. ${error.message}`,
    { cause, ...(etcd && { etcd }), outcomeUnknown },
  )
}

/** Starts the option `health`, and waits briefly for its first result. */
export async function startHealthCheck(
  scope: CoordinatorScope,
  registration: Registration,
  { health, healthOptions }: RegisterOptions,
): Promise<void> {
  if (health === undefined) return
  const checked = new Promise<void>((resolve) => {
    const checks = checkFromStart(registration, health, healthOptions, resolve)
    scope.add({ leave: () => checks.close() })
  })
  await waitAtMost(scope.client, checked, FIRST_CHECK_MS)
}
