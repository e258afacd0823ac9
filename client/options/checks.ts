/** Checks the names and types of client options. */

import { checkBoolean, checkObject, checkString } from '../checks.js'
import type { DiscoveryOptions } from '../connection/discovery.js'
import type { TokenCredentials } from '../connection/fixed-token.js'
import type { TlsSettings } from '../connection/tls-settings.js'
import type { Credentials } from '../connection/tokens.js'
import { describeValue } from '../describe-value.js'
import { invalidArgument } from '../errors.js'
import type { ConnectOptions, RetryOptions } from './connect-options.js'
import { type Known, rejectUnknownOptions } from './known-names.js'

const OPTIONS: Known<keyof ConnectOptions> = {
  endpoints: true,
  discovery: true,
  syncIntervalMs: true,
  auth: true,
  tls: true,
  timeoutMs: true,
  connectTimeoutMs: true,
  keepAliveIntervalMs: true,
  keepAliveTimeoutMs: true,
  retry: true,
  requireLeader: true,
  pipeline: true,
  sessionTtlSeconds: true,
  preferLeader: true,
  namespace: true,
  log: true,
  transport: true,
  dns: true,
  env: true,
  clock: true,
  random: true,
}
const DISCOVERY: Known<keyof DiscoveryOptions> = { domain: true, name: true }
const AUTH: Known<keyof Credentials | keyof TokenCredentials> = {
  username: true,
  password: true,
  token: true,
}
const RETRY: Known<keyof RetryOptions> = {
  attemptsMax: true,
  backoffMinMs: true,
  backoffMaxMs: true,
}
const TLS: Known<keyof TlsSettings> = {
  ca: true,
  cert: true,
  key: true,
  caFile: true,
  certFile: true,
  keyFile: true,
  serverName: true,
  insecureSkipVerify: true,
}

/** For each option that is an object with methods, the names of these methods. */
const REQUIRED_METHODS = {
  log: ['debug', 'info', 'warn', 'error'],
  transport: ['connect'],
  dns: ['find', 'close'],
  clock: ['now', 'wall', 'after', 'soon'],
  random: ['next', 'bytes'],
} as const

/**
 * Checks the names and types of all options. @throws {ConclaveError} `invalid-argument`.
 */
export function checkConnectOptions(options: ConnectOptions): void {
  rejectUnknownOptions(options, OPTIONS, '')
  checkGroup(options.discovery, DISCOVERY, 'discovery')
  if (options.auth !== false) checkGroup(options.auth, AUTH, 'auth')
  checkGroup(options.retry, RETRY, 'retry')
  if (typeof options.tls !== 'boolean') checkTlsSettings(options.tls)
  for (const name of ['requireLeader', 'preferLeader'] as const)
    if (options[name] !== undefined) checkBoolean(options[name], name)
  checkGroup(options.env, undefined, 'env')
  for (const [name, methods] of Object.entries(REQUIRED_METHODS))
    checkMethods(options[name as keyof typeof REQUIRED_METHODS], name, methods)
}

function checkTlsSettings(tls: TlsSettings | undefined): void {
  if (tls === undefined) return
  checkGroup(tls, TLS, 'tls')
  if (tls.insecureSkipVerify !== undefined)
    checkBoolean(tls.insecureSkipVerify, 'tls.insecureSkipVerify')
  for (const name of ['serverName', 'caFile', 'certFile', 'keyFile'] as const)
    if (tls[name] !== undefined) checkString(tls[name], `tls.${name}`)
  for (const name of ['ca', 'cert', 'key'] as const) {
    const pem: unknown = tls[name]
    if (pem === undefined || typeof pem === 'string' || pem instanceof Uint8Array) continue
    throw invalidArgument(
      `tls.${name} must be PEM text (a string or a Uint8Array), not ${describeValue(pem)}.`,
    )
  }
}

function checkGroup(group: unknown, known: Known<string> | undefined, name: string): void {
  if (group === undefined) return
  checkObject(group, name)
  if (known !== undefined) rejectUnknownOptions(group as object, known, name)
}

function checkMethods(port: unknown, name: string, methods: readonly string[]): void {
  if (port === undefined) return
  const has = (method: string) =>
    typeof (port as Record<string, unknown> | null)?.[method] === 'function'
  const missing = methods.filter((method) => !has(method))
  if (missing.length === 0) return
  throw invalidArgument(
    `${name} must be an object with the methods ${methods.join(', ')}, not ${describeValue(port)}.`,
  )
}
