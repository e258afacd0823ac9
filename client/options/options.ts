/**
 * Resolves the client's options: from the program, else from the environment, else the defaults.
 * All options are checked before a connection is opened.
 */

import { checkPositiveMs, checkTimeoutMs } from '../checks.js'
import type { ConnectionOptions } from '../connection/connection.js'
import { Discovery } from '../connection/discovery.js'
import { withFixedToken } from '../connection/fixed-token.js'
import { RETRY_DEFAULT, type RetryBounds } from '../connection/retry.js'
import {
  acceptCommonNames,
  readTlsFromEnvironment,
  toTlsOptions,
} from '../connection/tls-settings.js'
import type { Credentials } from '../connection/tokens.js'
import { describeValue } from '../describe-value.js'
import { invalidArgument } from '../errors.js'
import { ClientClock } from '../host/clock-node.js'
import { NodeServiceRecords } from '../host/dns-node.js'
import { processEnvironment } from '../host/environment-node.js'
import { parseAddress } from '../host/grpc/address.js'
import { getText } from '../host/http/http-get.js'
import { guardLog, toLog } from '../host/log.js'
import { warningLog } from '../host/log-node.js'
import { nodeRandom } from '../host/random-node.js'
import { openNodeRenewer } from '../host/renewal/renewal-thread-node.js'
import type { TlsOptions, Transport } from '../host/transport.js'
import { GrpcTransport } from '../host/transport-grpc.js'
import { checkTtlSeconds } from '../kv/request-checks.js'
import type { PipelineMode } from '../pipeline/guarantees.js'
import { checkConnectOptions } from './checks.js'
import type { ConnectOptions, RetryOptions } from './connect-options.js'
import { EnvironmentVariables, invalidVariable } from './environment.js'

const DEFAULT_ENDPOINT = '127.0.0.1:2379'
const TIMEOUT_MS = 5_000
const CONNECT_TIMEOUT_MS = 2_000
const KEEP_ALIVE_INTERVAL_MS = 10_000
/**
 * etcd closes connections that ping more often than every 5 s. Go's gRPC clients also have a
 * minimum of 10 s.
 */
const KEEP_ALIVE_INTERVAL_MS_MIN = 10_000
const KEEP_ALIVE_TIMEOUT_MS = 5_000
const SESSION_TTL_SECONDS = 60
const PIPELINE_MODES: readonly PipelineMode[] = ['auto', 'off', 'require']

/** Whether calls are sent on the pipeline, and the TTL of its session. */
export interface PipelineOptions {
  readonly mode: PipelineMode
  readonly sessionTtlSeconds: number
  readonly preferLeader: boolean
}

/** Checked options, with defaults for those that were not set. */
export interface ResolvedOptions extends ConnectionOptions {
  readonly pipeline: PipelineOptions
  /** Undefined: never. */
  readonly syncIntervalMs: number | undefined
}

/**
 * Resolves all options.
 * @throws {ConclaveError} `invalid-argument`: an option or a variable is not valid.
 */
export function resolveOptions(options: ConnectOptions): ResolvedOptions {
  if (typeof options !== 'object' || options === null || Array.isArray(options))
    throw invalidArgument(
      `The options of connect() must be an object such as { endpoints: 'http://host:2379' }, not ${describeValue(options)}.`,
    )
  checkConnectOptions(options)
  const given = options.transport
  const settings = new EnvironmentVariables(
    options.env ?? (given === undefined ? processEnvironment() : {}),
  )
  const log = options.log === undefined ? warningLog : guardLog(toLog(options.log))
  const tls =
    options.tls === undefined
      ? readTlsFromEnvironment(settings, log)
      : toTlsOptions(options.tls, log)
  const found = findEndpoints(options, settings, tls)
  const { transport, ...auth } = resolveAuth(options, given ?? new GrpcTransport(), settings)
  const time = (name: keyof ConnectOptions & `${string}Ms`, variable: string, defaultMs: number) =>
    checkPositiveMs(options[name] ?? settings.readDurationMs(variable) ?? defaultMs, name)
  if (options.tls && given === undefined && Array.isArray(found)) assertTlsIsUsed(found)
  const clock = options.clock ?? new ClientClock()
  const isDiscovered = found instanceof Discovery
  return {
    addresses: isDiscovered ? [found.address] : found,
    discovery: isDiscovered ? found : undefined,
    transport: isDiscovered ? found.wrapTransport(transport) : transport,
    getText: given === undefined ? getText : given.getText,
    isForwarded: given?.isForwarded,
    channel: {
      connectTimeoutMs: time('connectTimeoutMs', 'DIAL_TIMEOUT', CONNECT_TIMEOUT_MS),
      keepAliveIntervalMs: Math.max(
        KEEP_ALIVE_INTERVAL_MS_MIN,
        time('keepAliveIntervalMs', 'KEEPALIVE_TIME', KEEP_ALIVE_INTERVAL_MS),
      ),
      keepAliveTimeoutMs: time('keepAliveTimeoutMs', 'KEEPALIVE_TIMEOUT', KEEP_ALIVE_TIMEOUT_MS),
      // An `https` endpoint needs no options, but a custom transport may take them as a request for TLS.
      ...((tls !== undefined || given === undefined) && { tls: acceptCommonNames(tls, log) }),
    },
    clock,
    random: options.random ?? nodeRandom,
    log,
    timeoutMs: checkTimeoutMs(
      options.timeoutMs ?? settings.readDurationMs('COMMAND_TIMEOUT') ?? TIMEOUT_MS,
      'timeoutMs',
    ),
    syncIntervalMs:
      options.syncIntervalMs === undefined
        ? undefined
        : checkPositiveMs(options.syncIntervalMs, 'syncIntervalMs'),
    ...auth,
    openRenewer: given ? given.openRenewer : () => openNodeRenewer({ clock, log, tls: tls ?? {} }),
    requireLeader: options.requireLeader ?? false,
    retry: resolveRetry(options.retry ?? {}),
    pipeline: resolvePipeline(options),
  }
}

function findEndpoints(
  options: ConnectOptions,
  settings: EnvironmentVariables,
  tls: TlsOptions | undefined,
): string[] | Discovery {
  const { endpoints, discovery, transport } = options
  if (endpoints !== undefined && discovery !== undefined)
    throw invalidArgument('Set either endpoints or discovery, not both.')
  const isLiteral = transport !== undefined
  if (endpoints !== undefined) return parseEndpoints(endpoints, isLiteral, tls !== undefined)
  const variable = discovery === undefined ? settings.find('ENDPOINTS') : undefined
  if (variable !== undefined)
    try {
      return parseEndpoints(variable.value, isLiteral, tls !== undefined)
    } catch (error) {
      throw invalidVariable(
        variable,
        'set it to addresses separated by commas, such as http://a:2379,http://b:2379',
        error,
      )
    }
  const domain = discovery === undefined ? settings.readText('DISCOVERY_SRV') : discovery.domain
  if (domain === undefined && discovery === undefined)
    return parseEndpoints(DEFAULT_ENDPOINT, isLiteral, tls !== undefined)
  if (typeof domain !== 'string' || domain === '')
    throw invalidArgument(
      `discovery.domain must be a non-empty string, not ${describeValue(domain)}.`,
    )
  const name = discovery === undefined ? settings.readText('DISCOVERY_SRV_NAME') : discovery.name
  const records = options.dns ?? new NodeServiceRecords()
  return new Discovery(records, { domain, name, tlsOnly: tls !== undefined })
}

/** Checks endpoints and adds missing schemes, unless `isLiteral`. @throws {ConclaveError} */
export function parseEndpoints(
  endpoints: string | readonly string[],
  isLiteral: boolean,
  isTls: boolean,
): string[] {
  const list: readonly unknown[] = typeof endpoints === 'string' ? endpoints.split(',') : endpoints
  if (!Array.isArray(list) || list.some((one) => typeof one !== 'string'))
    throw invalidArgument(
      `endpoints must be an address or an array of addresses, not ${describeEndpoints(list)}.`,
    )
  const trimmed = list.map((one: string) => one.trim()).filter((one) => one !== '')
  if (trimmed.length === 0) throw invalidArgument('endpoints must name at least one endpoint.')
  const distinct = [...new Set(trimmed)]
  if (isLiteral) return distinct
  try {
    // A comma in a password would leave a part of it in an entry of its own.
    if (distinct.some((one) => /^(?!unixs?:).*@/s.test(one)))
      parseAddress(`${distinct.filter((one) => !/^unixs?:/.test(one))}`)
    for (const endpoint of distinct) parseAddress(endpoint)
  } catch (error) {
    throw invalidArgument((error as Error).message, error)
  }
  const hasScheme = /^(https?:\/\/|unixs?:)/
  const scheme = isTls ? 'https' : 'http'
  return distinct.map((one) => (hasScheme.test(one) ? one : `${scheme}://${one}`))
}

/** Describes the endpoints, or the first one that is not a string. */
function describeEndpoints(endpoints: unknown): string {
  if (!Array.isArray(endpoints)) return describeValue(endpoints)
  return `an array with ${describeValue(endpoints.find((one) => typeof one !== 'string'))}`
}

/** Rejects endpoints without TLS if `tls` is set: credentials would be sent to them unencrypted. */
function assertTlsIsUsed(addresses: readonly string[]): void {
  if (addresses.some((address) => !parseAddress(address).secure))
    throw invalidArgument('With tls, every endpoint must begin with https:// or have no scheme.')
}

function resolveAuth(
  { auth }: ConnectOptions,
  transport: Transport,
  settings: EnvironmentVariables,
) {
  if (!auth || !('token' in auth))
    return { transport, credentials: resolveCredentials(auth, settings) }
  if ('username' in auth || 'password' in auth)
    throw invalidArgument('Set either auth.token, or auth.username and auth.password.')
  return { transport: withFixedToken(transport, auth.token), fixedToken: auth.token }
}

function resolveCredentials(auth: Credentials | false | undefined, settings: EnvironmentVariables) {
  if (auth === false) return undefined
  const { username, password } = auth ?? readEnvironmentUser(settings) ?? {}
  if (auth === undefined && username === undefined) return undefined
  if (typeof username !== 'string' || username === '')
    throw invalidArgument(
      `auth.username must be a non-empty string, not ${describeValue(username)}.`,
    )
  if (typeof password !== 'string') throw invalidArgument('auth.password must be a string.')
  return { username, password }
}

/**
 * Reads the variable `USER`, which contains `name:password`, or only the name if `PASSWORD` is set.
 * Error messages must not contain its value, since that may include the password.
 */
function readEnvironmentUser(settings: EnvironmentVariables): Credentials | undefined {
  const user = settings.find('USER')
  if (user === undefined) return undefined
  const password = settings.readText('PASSWORD')
  if (password !== undefined) return { username: user.value, password }
  const colon = user.value.indexOf(':')
  if (colon > 0)
    return { username: user.value.slice(0, colon), password: user.value.slice(colon + 1) }
  const other = user.name.replace(/USER$/, 'PASSWORD')
  throw invalidArgument(
    `The environment variable ${user.name} needs a password. Write name:password, or set ${other}.`,
  )
}

function resolveRetry({ attemptsMax, backoffMinMs, backoffMaxMs }: RetryOptions): RetryBounds {
  const minMs = checkPositiveMs(backoffMinMs ?? RETRY_DEFAULT.minMs, 'retry.backoffMinMs')
  const maxMs = checkPositiveMs(backoffMaxMs ?? RETRY_DEFAULT.maxMs, 'retry.backoffMaxMs')
  const bounds = {
    attemptsMax: attemptsMax ?? RETRY_DEFAULT.attemptsMax,
    // If only one bound is set and it contradicts the other's default, it applies to both.
    minMs: backoffMinMs === undefined ? Math.min(minMs, maxMs) : minMs,
    maxMs: backoffMaxMs === undefined ? Math.max(minMs, maxMs) : maxMs,
  }
  if (
    bounds.attemptsMax !== Number.POSITIVE_INFINITY &&
    !(Number.isSafeInteger(bounds.attemptsMax) && bounds.attemptsMax >= 1)
  )
    throw invalidArgument(
      `retry.attemptsMax must be a positive integer, not ${describeValue(attemptsMax)}.`,
    )
  if (bounds.minMs > bounds.maxMs)
    throw invalidArgument(
      `retry.backoffMinMs (${bounds.minMs}) must not exceed retry.backoffMaxMs (${bounds.maxMs}).`,
    )
  return bounds
}

function resolvePipeline({
  pipeline: mode = 'auto',
  sessionTtlSeconds,
  preferLeader = true,
}: ConnectOptions) {
  if (!PIPELINE_MODES.includes(mode))
    throw invalidArgument(
      `pipeline must be one of ${PIPELINE_MODES.join(', ')}, not ${describeValue(mode)}.`,
    )
  const ttlSeconds = sessionTtlSeconds ?? SESSION_TTL_SECONDS
  return { mode, preferLeader, sessionTtlSeconds: checkTtlSeconds(ttlSeconds, 'sessionTtlSeconds') }
}
