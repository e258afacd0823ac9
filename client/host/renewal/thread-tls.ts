/** Carries a client's TLS settings into the renewal thread, which verifies servers with the same code. */

import nodeTls from 'node:tls'
import { silentLog } from '../log.js'
import type { ClientTls } from '../tls/connect.js'
import { followTlsFiles, type PemPaths } from '../tls/renewal.js'
import type { TlsOptions } from '../transport.js'

/** Each thread has its own copy of these, and flags or the program may have tightened them. */
const DEFAULT_NAMES = [
  'DEFAULT_MIN_VERSION',
  'DEFAULT_MAX_VERSION',
  'DEFAULT_CIPHERS',
  'DEFAULT_ECDH_CURVE',
] as const

/** TLS settings as plain data. */
export interface ThreadTls {
  readonly options: TlsOptions
  readonly paths: PemPaths | undefined
  readonly defaults: object
}

/** Describes the current settings of a client. Call it in the client's thread. */
export function exportTls(tls: ClientTls): ThreadTls {
  const { getCurrent, paths, onCommonName: _, ...initial } = tls
  const options = { ...initial, ...getCurrent?.() }
  // Where Node can list the trusted certificates, they can differ between threads too. An empty
  // text would mean the default.
  const { getCACertificates } = nodeTls as { getCACertificates?: () => string[] }
  if (!options.ca && getCACertificates && !usesOpensslStore())
    options.ca = `${getCACertificates().join('\n')}\n`
  const defaults = Object.fromEntries(DEFAULT_NAMES.map((name) => [name, nodeTls[name]]))
  return { options, paths, defaults }
}

/** Whether Node trusts OpenSSL's directory, which it cannot list. */
function usesOpensslStore(): boolean {
  const { node_use_openssl_ca: isBuiltSo } = process.config.variables as Record<string, unknown>
  const flags = `${process.execArgv} ${process.env.NODE_OPTIONS}`
  return Boolean(isBuiltSo) || /--use.openssl.ca/.test(flags)
}

/** Applies the settings to the renewal thread. The client itself warns about certificates. */
export function importTls(tls: ThreadTls): ClientTls {
  const { options, paths } = tls
  Object.assign(nodeTls, tls.defaults)
  const followed = paths && { getCurrent: followTlsFiles(options, paths, silentLog) }
  return { ...options, ...followed, onCommonName: () => {} }
}
