/**
 * `conclave certs renew`: signs the certificates in a cluster's folder again. Keys and names stay,
 * so old and new files work together, in whatever order they reach members and services.
 */

import { X509Certificate } from 'node:crypto'
import { existsSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { readLifetimeMs, renewCertificate } from '../../../server/host/tls/certificate-issuer.js'
import type { KeyPair } from '../../../server/host/tls/files.js'
import type { RevocationList } from '../../../server/host/tls/revocation-list.js'
import type { Action, CliContext } from '../../core/cli-context.js'
import { badArguments, CliError, ExitCode } from '../../core/cli-error.js'
import { withFileErrors } from '../snapshot/file-errors.js'
import { completeAdminFolder, describeStalePaths } from './admin-files.js'
import {
  AUTHORITY_VALID_MS,
  ClusterFolder,
  chooseLifetimeMs,
  writeFiles,
} from './cluster-folder.js'
import {
  findCertificate,
  isMember,
  isService,
  listHolders,
  parseHolder,
  readId,
} from './holders.js'
import { parseHost } from './hosts.js'
import { recordIssued } from './issued-certificates.js'
import { formatDeployCommand, formatDirFlag } from './next-steps.js'
import { describeOutsideList, readRevocations } from './revocations.js'
import type { Files } from './templates.js'

/** Flags of `certs renew`. */
export interface RenewFlags {
  readonly dir: string
  /** Default: the lifetime that each certificate has. */
  readonly days?: number
  readonly addHosts?: readonly string[]
}

/** What to do about a damaged certificate or key, by the first part of its path. */
const REMEDIES: Readonly<Record<string, string>> = {
  admin: 'Delete the folder admin to get a new key and certificate.',
  members: "Copy the file back from /etc/conclave on the member's machine.",
  credentials:
    'Copy the file back from the service, or revoke its credentials and create them again.',
}

const PEM_CERTIFICATE = /-----BEGIN CERTIFICATE-----([^-]*)-----END CERTIFICATE-----/g

/** Runs `certs renew`. It checks all certificates before it replaces any. */
export const renew: Action<RenewFlags> = async (context, words, flags) => {
  const { dir } = flags
  const folder = await ClusterFolder.open(dir)
  await withFileErrors(`write ${dir}`, async () => {
    const all = listHolders(folder)
    const holders = words.length > 0 ? words.map((word) => parseHolder(folder, word, all)) : all
    const lacksAdmin = !existsSync(join(dir, 'admin'))
    const present = holders.filter((holder) => holder !== 'admin' || !lacksAdmin)
    const files = signAgain(folder, present, flags)
    const warnings = [await describeOutsideList(folder), await describeStalePaths(folder)]
    await recordIssued(folder)
    if (holders.includes('admin')) await completeAdminFolder(folder, chooseLifetimeMs(flags.days))
    await writeFiles(dir, files)
    await recordIssued(folder)
    if (present.length < holders.length)
      warnings.push(
        `admin has a new key, and copies of the old one still work. To lock them out, run "conclave certs revoke admin${formatDirFlag(dir)}".`,
      )
    for (const text of warnings) if (text) context.printError([`Warning: ${text}`])
    printResult(context, folder, holders)
  })
  return ExitCode.SUCCESS
}

function signAgain(
  folder: ClusterFolder,
  holders: readonly string[],
  { days, addHosts = [] }: RenewFlags,
): Files {
  const hosts = addHosts.map(parseHost)
  if (hosts.length > 0 && !holders.some(isMember))
    throw badArguments('--add-hosts applies to members: name one, or name nothing to change all')
  const authority = folder.readAuthority()
  const revoked = readRevocations(folder)
  const files: Record<string, string> = {}
  const put = (name: string, cert: string) => {
    files[name] = replaceInBundle(join(folder.path, name), cert)
  }
  const ca = renewAuthority(authority)
  put('authority/cert.pem', ca)
  for (const holder of holders) {
    const cert = readRenewable(folder, holder, revoked)
    const added = isMember(holder) ? hosts : []
    put(
      `${holder}/cert.pem`,
      renewCertificate(cert, chooseLifetimeMs(days, cert), authority, added),
    )
    put(`${holder}/ca.pem`, ca)
  }
  return files
}

function renewAuthority(authority: KeyPair): string {
  const cert = new X509Certificate(authority.cert)
  // Only its own issuer can renew an intermediate authority.
  if (!cert.verify(cert.publicKey)) return cert.toString()
  const validMs = Math.max(AUTHORITY_VALID_MS, readLifetimeMs(authority.cert))
  return renewCertificate(authority.cert, validMs, authority)
}

function readRenewable(folder: ClusterFolder, holder: string, revoked: RevocationList): string {
  const path = join(folder.path, holder)
  const refuse = (message: string) => new CliError(ExitCode.ERROR, message)
  if (!existsSync(path))
    throw refuse(`${path} is a link to a folder that does not exist: repair the link, or delete it`)
  folder.readKeyPair(holder, REMEDIES[holder.split('/')[0]!]!)
  const cert = findCertificate(folder, holder)
  if (cert === undefined)
    throw refuse(`another authority has signed ${join(path, 'cert.pem')}: move its folder away`)
  if (revoked.revokes(readId(cert)))
    throw refuse(
      `the key in ${path} is revoked, so nothing was renewed: replace it with "conclave certs revoke ${holder}${formatDirFlag(folder.path)}"`,
    )
  return cert
}

/** Returns a file's text with `cert` in place of the one for the same key. Other authorities stay. */
function replaceInBundle(path: string, cert: string): string {
  const bytes = existsSync(path) ? readFileSync(path) : Buffer.of()
  // As for members, a file may be in UTF-16.
  const text = bytes.includes(0) ? bytes.toString('latin1').replace(/[^\n -~]/g, '') : `${bytes}`
  const key = new X509Certificate(cert).publicKey.export({ type: 'spki', format: 'der' })
  const blocks = [...text.matchAll(PEM_CERTIFICATE)]
  const old = blocks.find(([, body]) => Buffer.from(body!, 'base64').includes(key))
  return old
    ? text.replace(old[0], cert.trimEnd())
    : [...blocks.map(([block]) => block), cert].join('\n')
}

function printResult(context: CliContext, folder: ClusterFolder, holders: readonly string[]): void {
  const describe = (holder: string) => {
    const { validTo } = new X509Certificate(findCertificate(folder, holder)!)
    return `  ${holder} until ${new Date(validTo).toISOString().slice(0, 10)}`
  }
  context.print([
    `Renewed the certificates in ${folder.path}:`,
    ...holders.map(describe),
    ...(holders.some(isMember)
      ? ['Bring them to the members:', `  ${formatDeployCommand(folder.path)}`]
      : []),
    ...(holders.some(isService)
      ? ["Copy each service's ca.pem and cert.pem again to wherever they are in use."]
      : []),
    'Neither members nor services need a restart.',
  ])
}
