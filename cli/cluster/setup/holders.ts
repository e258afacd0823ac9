/**
 * Finds the holders of keys in a cluster's folder, and reads their certificates. A holder is named
 * by its subfolder: `admin`, `members/<name>` or `credentials/<name>`.
 */

import { X509Certificate } from 'node:crypto'
import { readFileSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { unescape as unescapeName } from 'node:querystring'
import { readCertificates } from '../../../server/host/tls/files.js'
import { type CertificateId, toCertificateId } from '../../../server/host/tls/revocation-list.js'
import { badArguments } from '../../core/cli-error.js'
import type { ClusterFolder } from './cluster-folder.js'

/** Returns the holders that have a subfolder, and `admin` in any case. */
export function listHolders(folder: ClusterFolder): string[] {
  const kinds = ['members', 'credentials'] as const
  return ['admin', ...kinds.flatMap((kind) => folder.list(kind).map((name) => `${kind}/${name}`))]
}

/** Whether a holder is a member. */
export function isMember(holder: string): boolean {
  return holder.startsWith('members/')
}

/** Whether a holder is a service or a viewer. */
export function isService(holder: string): boolean {
  return holder.startsWith('credentials/')
}

/** Returns the name of a holder's member or service. */
export function toShortName(holder: string): string {
  return unescapeName(holder.replace(/^\w+\//, ''))
}

/**
 * Returns the holder that an argument names: by its subfolder, its path or its short name.
 *
 * @throws {CliError} unless exactly one of `holders` matches.
 */
export function parseHolder(
  folder: ClusterFolder,
  word: string,
  holders: readonly string[],
): string {
  const paths = [resolve(word), resolve(folder.path, word)]
  const found = [...new Set(holders)].filter(
    (holder) => toShortName(holder) === word || paths.includes(resolve(folder.path, holder)),
  )
  if (found.length === 1) return found[0]!
  throw badArguments(
    found.length > 1
      ? `${word} has more than one meaning: use ${found.map((holder) => `${holder}/`).join(' or ')}`
      : `${folder.path} has no key named ${JSON.stringify(word)}: use admin, ${holders.find(isMember) ?? 'members/<name>'} or another subfolder of members or credentials`,
  )
}

/** Returns the certificate in a file; undefined unless the folder's authority has signed it. */
export function findSigned(folder: ClusterFolder, path: string): string | undefined {
  const authority = new X509Certificate(readFileSync(join(folder.path, 'authority', 'cert.pem')))
  try {
    const cert = new X509Certificate(readCertificates({ option: 'dir', path }))
    return !cert.ca && cert.verify(authority.publicKey) ? cert.toString() : undefined
  } catch {
    return undefined
  }
}

/** Like {@link findSigned}, for the certificate of a holder. */
export function findCertificate(folder: ClusterFolder, holder: string): string | undefined {
  return findSigned(folder, join(folder.path, holder, 'cert.pem'))
}

/** Returns the values by which a revocation list names a certificate in PEM format. */
export function readId(cert: string): CertificateId {
  return toCertificateId(new X509Certificate(cert))
}
