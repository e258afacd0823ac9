/**
 * The revocation list of a cluster's folder: `authority/crl.pem`, and its copy in the subfolder of
 * each member. An entry in any of them counts, and no command removes one. The list is not part of
 * the cluster's data, so a restore does not change it.
 */

import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { issueRevocationList } from '../../../server/host/tls/certificate-issuer.js'
import { readTlsFile, TLS_FILE_BYTES_MAX } from '../../../server/host/tls/files.js'
import { parseRevokedSerials } from '../../../server/host/tls/revocation-file.js'
import {
  type CertificateId,
  RevocationList,
  SERIAL_DIGITS,
} from '../../../server/host/tls/revocation-list.js'
import { CliError, ExitCode } from '../../core/cli-error.js'
import { type ClusterFolder, updateFile, withRemedy } from './cluster-folder.js'
import { readIssued, recordIssued } from './issued-certificates.js'
import { listOutdatedScripts } from './update-folder.js'
import { readVariables, updateVariables } from './variables-file.js'

const INSTALLED_PATH = '/etc/conclave/crl.pem'
const SETTINGS = { ETCD_CLIENT_CRL_FILE: INSTALLED_PATH, ETCD_PEER_CRL_FILE: INSTALLED_PATH }

/**
 * Returns the entries of all lists in the folder, together with `added`. A revoked certificate also
 * revokes its key, and so all other recorded certificates for that key.
 *
 * @throws {CliError} if a list is damaged.
 */
export function readRevocations(
  folder: ClusterFolder,
  added: readonly CertificateId[] = [],
): RevocationList {
  const listed = listPaths(folder).flatMap((path) => [...(readList(path)?.serials ?? [])])
  const serials = new Set([...listed, ...added.map(({ serial }) => serial)])
  const known = [...readIssued(folder), ...added]
  // The serial numbers of version 0.3 do not name their key.
  for (const { serial, keyPrefix } of known)
    if (serials.has(serial) && !serial.startsWith(keyPrefix))
      serials.add(keyPrefix.padEnd(SERIAL_DIGITS, '0'))
  const byKey = new RevocationList(serials)
  const related = known.filter((one) => byKey.revokes(one)).map(({ serial }) => serial)
  return new RevocationList(new Set([...serials, ...related].sort()))
}

/**
 * Records the folder's certificates, revokes the keys of `added`, and gives every member the list
 * and the settings that name it. Writes only the files that change.
 *
 * @throws {CliError} before any list changes, if {@link describeOutsideList} finds one.
 */
export async function writeRevocations(
  folder: ClusterFolder,
  added: readonly CertificateId[] = [],
): Promise<void> {
  const outside = await describeOutsideList(folder)
  if (outside !== undefined) throw new CliError(ExitCode.ERROR, outside)
  // The scripts of 0.3 install no list, and a member does not start if its list is missing.
  const canInstall = listOutdatedScripts(folder).length === 0
  await recordIssued(folder)
  for (const path of listPaths(folder).slice(0, canInstall ? undefined : 1))
    await updateFile(path, async () => {
      const { serials, digest } = readRevocations(folder, added)
      if (readList(path)?.digest === digest) return undefined
      const text = issueRevocationList([...serials], folder.readAuthority())
      if (text.length <= TLS_FILE_BYTES_MAX) return text
      throw new CliError(
        ExitCode.ERROR,
        `a member cannot read a revocation list of ${serials.size} entries: change the authority, as docs/operations/tls.md describes`,
      )
    })
  if (!canInstall) return
  for (const path of folder.listMemberFiles('conclave.env')) await updateVariables(path, SETTINGS)
}

/**
 * Like {@link writeRevocations} without a new entry, but changes no list or setting if the authority
 * has no list yet, or if the operator uses another.
 *
 * @returns the folder's list, if it has entries.
 */
export async function distributeRevocations(
  folder: ClusterFolder,
): Promise<RevocationList | undefined> {
  await recordIssued(folder)
  if (!existsSync(listPaths(folder)[0]!)) return undefined
  if ((await describeOutsideList(folder)) === undefined) await writeRevocations(folder)
  const list = readRevocations(folder)
  return list.serials.size > 0 ? list : undefined
}

/** Says what to do if a member uses a list of the operator's whose entries the folder lacks. */
export async function describeOutsideList(folder: ClusterFolder): Promise<string | undefined> {
  const paths = listPaths(folder)
  const ownPath = paths.some(existsSync) ? INSTALLED_PATH : undefined
  for (const path of folder.listMemberFiles('conclave.env')) {
    const settings = await readVariables(path)
    const name = Object.keys(SETTINGS).find((one) => settings[one] && settings[one] !== ownPath)
    if (name !== undefined)
      return `${name} in ${path} names the revocation list ${settings[name]}, which is not in the folder. Append that list to ${paths[0]} in PEM format, and change the setting to ${INSTALLED_PATH}.`
  }
  return undefined
}

function listPaths(folder: ClusterFolder): string[] {
  return [join(folder.path, 'authority', 'crl.pem'), ...folder.listMemberFiles('crl.pem')]
}

function readList(path: string): RevocationList | undefined {
  if (!existsSync(path)) return undefined
  return withRemedy(
    'Replace it with another crl.pem of the folder, or with the one in /etc/conclave on a member.',
    () => new RevocationList(readTlsFile({ option: 'dir', path }, parseRevokedSerials)),
  )
}
