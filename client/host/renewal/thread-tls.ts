/** Carries a client's TLS settings into the renewal thread, which verifies servers with the same code. */

import nodeTls from 'node:tls'
import { silentLog } from '../log.js'
import type { ClientTls } from '../tls/connect.js'
import { followTlsFiles, type PemPaths } from '../tls/renewal.js'
import { listDefaultCertificates, usesOpensslStore } from '../tls/x509/authorities.js'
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
  readonly usesOpensslStore: boolean
}

/** Describes the current settings of a client. Call it in the client's thread. */
export function exportTls(tls: ClientTls): ThreadTls {
  const { getCurrent, paths, onCommonName: _, ...initial } = tls
  const options = { ...initial, ...getCurrent?.() }
  // The trusted certificates differ between threads too. An empty text would mean the default.
  if (!options.ca && !usesOpensslStore()) options.ca = `${listDefaultCertificates().join('\n')}\n`
  const defaults = Object.fromEntries(DEFAULT_NAMES.map((name) => [name, nodeTls[name]]))
  return { options, paths, defaults, usesOpensslStore: usesOpensslStore() }
}

/** Applies the settings to the renewal thread. The client itself warns about certificates. */
export function importTls(tls: ThreadTls): ClientTls {
  const { options, paths } = tls
  Object.assign(nodeTls, tls.defaults)
  if (tls.usesOpensslStore) process.execArgv = ['--use-openssl-ca']
  const followed = paths && { getCurrent: followTlsFiles(options, paths, silentLog) }
  return { ...options, ...followed, onCommonName: () => {} }
}
