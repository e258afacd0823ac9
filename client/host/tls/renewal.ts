/** Follows a client's certificate files, so that each new connection uses their current contents. */

import { createPrivateKey, X509Certificate } from 'node:crypto'
import { readFileSync, statSync } from 'node:fs'
import { resolve } from 'node:path'
import { checkTls } from '../environment-node.js'
import type { Log } from '../log.js'
import type { TlsOptions } from '../transport.js'
import { cacheUntilChanged } from './file-cache.js'

type PemKind = 'ca' | 'cert' | 'key'

/** The files from which TLS options were read. */
export type PemPaths = Readonly<Record<PemKind, string | undefined>>

/**
 * Returns a function that returns the current options: the same object until the files change.
 * While files are invalid, as in the middle of a renewal, their last valid contents apply.
 */
export function followTlsFiles(initial: TlsOptions, paths: PemPaths, log: Log): () => TlsOptions {
  let current = initial
  const follow = (kinds: readonly PemKind[]) => {
    const files = kinds
      .filter((kind) => isRegularFile(paths[kind]))
      .map((kind) => ({ kind, path: resolve(paths[kind]!) }))
    const load = cacheUntilChanged(files, () => {
      const changed = files
        .map(({ kind, path }) => [kind, readFileSync(path)] as const)
        .filter(([kind, pem]) => !pem.equals(Buffer.from(current[kind]!)))
      for (const [, pem] of changed) checkComplete(pem.toString())
      if (changed.length > 0) current = checkRenewed({ ...current, ...Object.fromEntries(changed) })
    })
    return { load, names: files.map(({ path }) => path).join(' and '), isFailing: false }
  }
  const groups = [follow(['ca']), follow(['cert', 'key'])]
  return () => {
    for (const group of groups)
      try {
        group.load()
        group.isFailing = false
      } catch (error) {
        if (!group.isFailing)
          log.warn(
            `Could not reload ${group.names}: ${(error as Error).message}. The previous contents stay in use. Check the renewal before they expire.`,
          )
        group.isFailing = true
      }
    return current
  }
}

/** Makes the paths independent of the working directory. */
export function resolvePemPaths({ ca, cert, key }: PemPaths): PemPaths {
  return { ca: ca && resolve(ca), cert: cert && resolve(cert), key: key && resolve(key) }
}

/** Whether a path can be read more than once, unlike a pipe. */
export function isRegularFile(path: string | undefined): boolean {
  return path !== undefined && statSync(path, { throwIfNoEntry: false })?.isFile() === true
}

/** OpenSSL accepts an empty file, and a list of certificates that ends within a later one. */
function checkComplete(pem: string): void {
  const lastMarker = pem.match(/^-.*/gm)?.at(-1) ?? ''
  if (!/^-----END .*-----/.test(lastMarker)) throw new Error('a file is incomplete')
}

function checkRenewed(tls: TlsOptions): TlsOptions {
  checkTls(tls)
  if (tls.cert === undefined) return tls
  // OpenSSL compares the two only if they have the same algorithm.
  const key = createPrivateKey(Buffer.from(tls.key!))
  if (new X509Certificate(tls.cert).checkPrivateKey(key)) return tls
  throw new Error('the key does not belong to the certificate')
}
