/**
 * `conclave certs revoke`: puts leaked keys on the folder's revocation list, and replaces them. The
 * list is written first and each certificate last, so a run that fails can be repeated.
 */

import { existsSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { replaceKey } from '../../../server/host/tls/certificate-issuer.js'
import type { CertificateId } from '../../../server/host/tls/revocation-list.js'
import type { Action } from '../../core/cli-context.js'
import { badArguments, CliError, ExitCode } from '../../core/cli-error.js'
import { withFileErrors } from '../snapshot/file-errors.js'
import { completeAdminFolder, issueAdminFiles } from './admin-files.js'
import { ClusterFolder, chooseLifetimeMs, writeFiles } from './cluster-folder.js'
import {
  findCertificate,
  findSigned,
  isMember,
  isService,
  listHolders,
  parseHolder,
  readId,
  toShortName,
} from './holders.js'
import { readIssued, recordIssued } from './issued-certificates.js'
import { formatDeployCommand, formatDirFlag, formatSecretCommand } from './next-steps.js'
import { readRevocations, writeRevocations } from './revocations.js'
import { markPasswordsDue } from './revoked-passwords.js'
import { createPassword, issueServiceFiles } from './service-folder.js'
import type { Files } from './templates.js'
import { listOutdatedScripts, updateFolder } from './update-folder.js'
import { quote } from './variables.js'
import { updateVariables } from './variables-file.js'

/** Flags of `certs revoke`. */
export interface RevokeFlags {
  readonly dir: string
  /** Default: the lifetime of the certificate that is replaced. */
  readonly days?: number
}

/** The certificates that an argument names. A file has no holder. */
interface Target {
  readonly holder?: string
  readonly certificates: readonly CertificateId[]
}

/** Runs `certs revoke`. It changes only the folder, and so needs no running cluster. */
export const revoke: Action<RevokeFlags> = async (context, words, { dir, days }) => {
  if (words.length === 0)
    throw badArguments(
      'certs revoke needs the holder of the key: admin, members/<name> or credentials/<service>',
    )
  const folder = await ClusterFolder.open(dir)
  await withFileErrors(`write ${dir}`, async () => {
    folder.readAuthority()
    await recordIssued(folder)
    const targets = words.map((word) => parseTarget(folder, word))
    const added = targets.flatMap(({ certificates }) => certificates)
    const list = readRevocations(folder, added)
    // A subfolder that the operator has copied or renamed has the same key.
    const holders = listHolders(folder).filter((holder) => {
      const cert = findCertificate(folder, holder)
      if (cert !== undefined && list.revokes(readId(cert))) return true
      return (
        targets.some((one) => one.holder === holder) &&
        (holder === 'admin' || existsSync(join(dir, holder)))
      )
    })
    const replacements = holders.map((holder) => issueReplacement(folder, holder, days))
    if (listOutdatedScripts(folder).length > 0) context.print(await updateFolder(folder))
    await writeRevocations(folder, added)
    if ([...holders, ...targets.map(({ holder = '' }) => holder)].some(isService))
      await markPasswordsDue(folder)
    for (const [i, holder] of holders.entries())
      await replaceFiles(folder, holder, replacements[i]!)
    await recordIssued(folder)
    context.print(describeResult(folder, words, holders))
  })
  return ExitCode.SUCCESS
}

function parseTarget(folder: ClusterFolder, word: string): Target {
  if (word.endsWith('.pem') && statSync(word, { throwIfNoEntry: false })?.isFile()) {
    const cert = findSigned(folder, word)
    if (cert !== undefined) return { certificates: [readId(cert)] }
    throw badArguments(
      `${word} is not a certificate that the authority of ${folder.path} has issued: give the cert.pem of admin, a member or a service`,
    )
  }
  const issued = readIssued(folder)
  const holder = parseHolder(folder, word, [
    ...listHolders(folder),
    ...issued.map((one) => one.holder),
  ])
  const certificates = issued.filter((one) => one.holder === holder)
  if (certificates.length === 0) throw createUnknownCertificateError(folder, holder)
  return { holder, certificates }
}

function issueReplacement(folder: ClusterFolder, holder: string, days: number | undefined): Files {
  const authority = folder.readAuthority()
  const old = findCertificate(folder, holder)
  const validMs = chooseLifetimeMs(days, old)
  // A service may be able to write to its subfolder, so the names in its certificate do not count.
  if (isService(holder)) return issueServiceFiles(toShortName(holder), validMs, authority)
  if (!isMember(holder)) return issueAdminFiles(validMs, authority)
  if (old === undefined) throw createUnknownCertificateError(folder, holder)
  const { key, cert } = replaceKey(old, validMs, authority)
  return { 'key.pem': key, 'cert.pem': cert }
}

async function replaceFiles(folder: ClusterFolder, holder: string, files: Files): Promise<void> {
  const path = join(folder.path, holder)
  if (holder === 'admin') await completeAdminFolder(folder, chooseLifetimeMs(undefined))
  if (isService(holder))
    await updateVariables(join(path, 'conclave.env'), { CONCLAVE_PASSWORD: createPassword() })
  await writeFiles(path, { 'key.pem': files['key.pem']!, 'cert.pem': files['cert.pem']! })
}

function createUnknownCertificateError(folder: ClusterFolder, holder: string): CliError {
  return new CliError(
    ExitCode.ERROR,
    `${join(folder.path, holder, 'cert.pem')} is missing, damaged or from another authority, so nothing was revoked: put back any copy of it, however old`,
  )
}

function describeResult(
  folder: ClusterFolder,
  words: readonly string[],
  holders: readonly string[],
): string[] {
  const toPath = (holder: string) => join(folder.path, holder)
  const services = holders
    .filter(isService)
    .map((holder) =>
      folder.info.platform === 'kubernetes'
        ? `  ${formatSecretCommand(toPath(holder), toShortName(holder))}`
        : `  ${toPath(holder)}`,
    )
  return [
    `Put the keys of ${words.join(', ')} on the revocation list, with all their certificates.`,
    ...holders.map(
      (holder) =>
        `${toPath(holder)} has a new key${isService(holder) ? ' and a new password' : ''}.`,
    ),
    ...(holders.some(isMember) && folder.info.platform !== 'kubernetes'
      ? [
          'If a machine is no longer yours, delete its folder now, so that it does not get the new key.',
        ]
      : []),
    'The old keys still work until this command has succeeded:',
    `  ${formatDeployCommand(folder.path)}`,
    ...(folder.info.platform === 'kubernetes' ? [] : describeWithoutSsh(folder, holders)),
    ...(services.length > 0 ? ['Then give each service its new files, and restart it:'] : []),
    ...services,
    ...(holders.every(isService)
      ? []
      : [
          'The old keys could change everything, so check the users, roles and members afterwards.',
        ]),
    'Update your copy of the folder.',
  ]
}

function describeWithoutSsh({ path }: ClusterFolder, holders: readonly string[]): string[] {
  const commands = holders
    .filter(isService)
    .map((holder) => `  conclave credentials ${quote(toShortName(holder))}${formatDirFlag(path)}`)
  const install =
    'Without ssh, copy the folder of each member to its machine, and run member.sh in it.'
  return commands.length > 0 ? [`${install} Then replace the password:`, ...commands] : [install]
}
