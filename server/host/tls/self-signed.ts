/** Creates the certificates of `autoTls` and `peerAutoTls`. Load this module only when needed. */

import { randomBytes } from 'node:crypto'
import { existsSync } from 'node:fs'
import { mkdir, rm } from 'node:fs/promises'
import { dirname } from 'node:path'
import { Readable } from 'node:stream'
import { writeFileAtomically } from '../../../client/host/files/write-file-atomically.js'
import { issueCertificate } from './certificate-issuer.js'
import { hasExpired, type KeyPair, type KeyPairFiles, readKeyPair } from './files.js'

const YEAR_MS = 365 * 24 * 3_600_000

/** Creates a P-256 key and a self-signed certificate for host names and addresses. */
export function createSelfSigned(hosts: readonly string[], years: number): KeyPair {
  // Unique, so that a client can trust the certificates of several members.
  const subject = { O: 'conclave', OU: randomBytes(16).toString('hex') }
  return issueCertificate({ subject, usage: ['server'], hosts, validMs: years * YEAR_MS })
}

/**
 * Writes a new self-signed certificate, unless the files contain one that has not expired.
 *
 * @throws {ConfigError} if the existing files are invalid; file system errors.
 */
export async function ensureSelfSignedFiles(
  files: KeyPairFiles,
  hosts: readonly string[],
  years: number,
): Promise<void> {
  const exist = existsSync(files.cert.path) && existsSync(files.key.path)
  if (exist && !hasExpired(readKeyPair(files))) return
  const keyPair = createSelfSigned(hosts, years)
  await mkdir(dirname(files.cert.path), { recursive: true, mode: 0o700 })
  // A crash must not leave the old certificate with the new key.
  await rm(files.cert.path, { force: true })
  for (const part of ['key', 'cert'] as const)
    await writeFileAtomically(files[part].path, Readable.from([Buffer.from(keyPair[part])]))
}
