/** A TLS context that follows its files. */

import type { Log } from '../../../client/host/log.js'
import { cacheUntilChanged } from '../../../client/host/tls/file-cache.js'
import { ConfigError } from '../../config/config.js'
import { RepeatedWarning } from '../log/repeated-warning.js'
import { createTlsContext, type MemberTlsContext, type TlsProtocol } from './context.js'
import {
  hasExpired,
  type KeyPairFiles,
  readCertificates,
  readKeyPair,
  type TlsFile,
} from './files.js'

/**
 * Returns a function that returns the context for a new connection. While the files are invalid, as
 * in the middle of a renewal, it returns the last valid context.
 *
 * @throws {ConfigError} if the files are invalid now.
 */
export function createReloadingContext(
  keyPairFiles: KeyPairFiles | undefined,
  ca: TlsFile | undefined,
  protocol: TlsProtocol,
  log: Log,
): () => MemberTlsContext {
  const files = [keyPairFiles?.cert, keyPairFiles?.key, ca].filter((file) => file !== undefined)
  const paths = files.map(({ path }) => path).join(', ')
  const load = cacheUntilChanged(files, () => {
    const keyPair = keyPairFiles && readKeyPair(keyPairFiles)
    const authorities = ca && { clientCa: readCertificates(ca) }
    if (keyPair && hasExpired(keyPair))
      log.warn('the TLS certificate has expired: renew it', { file: keyPairFiles.cert.path })
    try {
      return createTlsContext({ ...keyPair, ...authorities }, protocol)
    } catch (error) {
      throw new ConfigError(`${(error as Error).message} (${paths})`, { cause: error })
    }
  })
  // Without files nothing can fail, and most such members never need the context.
  if (files.length === 0) return load
  const failures = new RepeatedWarning(log, 'cannot reload the TLS files, using the previous ones')
  let current = load()
  return () => {
    try {
      const loaded = load()
      if (loaded !== current) log.info('reloaded the TLS files', { files: paths })
      current = loaded
    } catch (error) {
      failures.report({ reason: (error as Error).message })
    }
    return current
  }
}
