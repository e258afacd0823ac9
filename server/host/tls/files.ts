/** Reads and checks the files with certificates and keys. */

import { createPrivateKey, X509Certificate } from 'node:crypto'
import { readFileSync, statSync } from 'node:fs'
import { ConfigError } from '../../config/config.js'
import { formatPem, parsePem } from './pem.js'

/** A file, and the option that names it. */
export interface TlsFile {
  readonly option: string
  readonly path: string
}

/** The files of a certificate and its private key. They may be the same. */
export interface KeyPairFiles {
  readonly cert: TlsFile
  readonly key: TlsFile
}

/** A certificate chain and its private key, in PEM format. */
export interface KeyPair {
  readonly cert: string
  readonly key: string
}

/** Upper bound on a file with certificates, a key or a revocation list, in bytes. */
export const TLS_FILE_BYTES_MAX: number = 1024 * 1024

/** Reads and parses a file of up to 1 MiB. @throws {ConfigError} that names the option and the file. */
export function readTlsFile<T>({ option, path }: TlsFile, parse: (bytes: Buffer) => T): T {
  try {
    const stats = statSync(path, { throwIfNoEntry: false })
    if (stats === undefined) throw new Error('no such file or directory')
    if (!stats.isFile()) throw new Error('it is not a regular file')
    if (stats.size > TLS_FILE_BYTES_MAX) throw new Error('the file is larger than 1 MiB')
    return parse(readFileSync(path))
  } catch (error) {
    throw new ConfigError(`\`${option}\`: cannot use ${path}: ${(error as Error).message}`, {
      cause: error,
    })
  }
}

/** Returns the certificates of a file in PEM format. @throws {ConfigError} if there are none. */
export function readCertificates(file: TlsFile): string {
  return readTlsFile(file, (bytes) => {
    const blocks = parsePem(bytes).filter(({ label }) => label === 'CERTIFICATE')
    if (blocks.length === 0)
      throw new Error(
        'failed to find any PEM data in certificate input: expected BEGIN CERTIFICATE',
      )
    return blocks
      .map(({ der }, i) => {
        try {
          return new X509Certificate(der).toString()
        } catch {
          throw new Error(`certificate ${i + 1} in the file is damaged`)
        }
      })
      .join('')
  })
}

/** Reads a certificate and its key. @throws {ConfigError} if they are invalid or do not match. */
export function readKeyPair(files: KeyPairFiles): KeyPair {
  const cert = readCertificates(files.cert)
  return readTlsFile(files.key, (bytes) => {
    const block = parsePem(bytes).find(({ label }) => label.endsWith('PRIVATE KEY'))
    if (block === undefined)
      throw new Error('failed to find any PEM data in key input: expected BEGIN PRIVATE KEY')
    const key = formatPem(block)
    if (!new X509Certificate(cert).checkPrivateKey(createPrivateKey(key)))
      throw new Error(`private key does not match public key in ${files.cert.path}`)
    return { cert, key }
  })
}

/** Whether the first certificate of a chain has expired. */
export function hasExpired({ cert }: { readonly cert: string | Uint8Array }): boolean {
  return Date.parse(new X509Certificate(cert).validTo) < Date.now()
}
