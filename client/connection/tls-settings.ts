/**
 * Reads and checks the TLS options, from `connect` or environment variables, when a client is
 * created.
 */

import { invalidArgument } from '../errors.js'
import { checkTls, readFile } from '../host/environment-node.js'
import type { Log } from '../host/log.js'
import type { ClientTls } from '../host/tls/connect.js'
import { followTlsFiles, resolvePemPaths } from '../host/tls/renewal.js'
import type { TlsOptions } from '../host/transport.js'
import type { EnvironmentVariable, EnvironmentVariables } from '../options/environment.js'
import { invalidVariable } from '../options/environment.js'

/**
 * TLS options. Pass certificates and keys in PEM format, as a string, as bytes or as the path to a
 * file. `cert` and `key` must be set together. If a file changes, the next connection uses it.
 *
 * `connect()` checks the certificates.
 */
export interface TlsSettings extends TlsOptions {
  /** File with the trusted CA certificates. */
  readonly caFile?: string | undefined
  /** File with the client certificate. */
  readonly certFile?: string | undefined
  /** File with the private key of the client certificate. */
  readonly keyFile?: string | undefined
}

const PEM_KINDS = ['ca', 'cert', 'key'] as const

/** Reads the files and checks the certificates. @throws {ConclaveError} `invalid-argument`. */
export function toTlsOptions(tls: TlsSettings | boolean, log: Log): ClientTls | undefined {
  if (tls === false) return undefined
  const { caFile, certFile, keyFile, ...given } = tls === true ? {} : tls
  const files = { ca: caFile, cert: certFile, key: keyFile }
  const pem: { -readonly [Kind in keyof TlsOptions]: TlsOptions[Kind] } = { ...given }
  for (const kind of PEM_KINDS) {
    const path = files[kind]
    if (path === undefined) continue
    if (pem[kind] !== undefined)
      throw invalidArgument(`Set either tls.${kind} or tls.${kind}File, not both.`)
    pem[kind] = attempt(
      () => readFile(path),
      (error) => invalidArgument(`Could not read tls.${kind}File: ${error.message}.`, error),
    )
  }
  checkTlsOptions(pem, (message, error) => invalidArgument(`tls ${message}`, error))
  return { ...pem, getCurrent: followTlsFiles(pem, files, log), paths: resolvePemPaths(files) }
}

/** Reads TLS options from environment variables. @throws {ConclaveError} `invalid-argument`. */
export function readTlsFromEnvironment(
  settings: EnvironmentVariables,
  log: Log,
): ClientTls | undefined {
  const files = {
    ca: settings.find('CACERT'),
    cert: settings.find('CERT'),
    key: settings.find('KEY'),
  }
  const insecureSkipVerify = settings.readBoolean('INSECURE_SKIP_TLS_VERIFY') ?? false
  const isRequested = settings.readBoolean('INSECURE_TRANSPORT') === false || insecureSkipVerify
  const first = files.ca ?? files.cert ?? files.key
  if (first === undefined) return isRequested ? { insecureSkipVerify } : undefined
  const pem: { -readonly [Kind in keyof TlsOptions]: TlsOptions[Kind] } = { insecureSkipVerify }
  for (const kind of PEM_KINDS) {
    const setting = files[kind]
    if (setting !== undefined) pem[kind] = readVariableFile(setting)
  }
  const last = files.key ?? files.cert ?? first
  checkTlsOptions(pem, (message, error) => invalidVariable(last, `TLS ${message}`, error))
  const paths = { ca: files.ca?.value, cert: files.cert?.value, key: files.key?.value }
  return { ...pem, getCurrent: followTlsFiles(pem, paths, log), paths: resolvePemPaths(paths) }
}

/** Also accepts certificates that have their host only as the common name. Warns about the first. */
export function acceptCommonNames(tls: ClientTls | undefined, log: Log): ClientTls {
  let hasWarned = false
  const onCommonName = (host: string) => {
    if (hasWarned) return
    hasWarned = true
    log.warn(
      `The certificate of ${host} has its host only as the common name, which etcd's clients refuse. Issue it again with the subject alternative name DNS:${host}.`,
    )
  }
  return { ...tls, onCommonName }
}

function readVariableFile(setting: EnvironmentVariable): Uint8Array {
  if (setting.value.includes('-----BEGIN'))
    throw invalidVariable(
      { ...setting, value: '-----BEGIN …' },
      'set it to the path of a file, not to its text',
    )
  return attempt(
    () => readFile(setting.value),
    (error) => invalidVariable(setting, `could not read the file: ${error.message}`, error),
  )
}

function checkTlsOptions(
  tls: TlsOptions,
  createError: (message: string, cause?: unknown) => Error,
): void {
  if ((tls.cert === undefined) !== (tls.key === undefined))
    throw createError('needs both a certificate and its key.')
  attempt(
    () => checkTls(tls),
    (error) => createError(`cannot use the certificates or the key: ${error.message}.`, error),
  )
}

/** Calls `read`, and converts the error that it throws. */
function attempt<T>(read: () => T, convertError: (error: Error) => Error): T {
  try {
    return read()
  } catch (error) {
    throw convertError(error as Error)
  }
}
