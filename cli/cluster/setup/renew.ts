/**
 * `conclave certs renew`: signs every certificate in a cluster's folder again. Keys and names stay,
 * so old and new files work together, in whatever order they reach members and services.
 */

import { createPublicKey, X509Certificate } from 'node:crypto'
import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { unescape as unescapeName } from 'node:querystring'
import { renewCertificate } from '../../../server/host/tls/certificate-issuer.js'
import type { Action } from '../../core/cli-context.js'
import { badArguments, CliError, ExitCode } from '../../core/cli-error.js'
import { withFileErrors } from '../snapshot/file-errors.js'
import { createAdminScript, issueAdminFiles } from './admin-files.js'
import {
  AUTHORITY_VALID_MS,
  ClusterFolder,
  createFolder,
  DAY_MS,
  writeFiles,
} from './cluster-folder.js'
import { formatDeployCommand } from './next-steps.js'
import { ServiceFolder } from './service-folder.js'

/** Flags of `certs renew`. */
export interface RenewFlags {
  readonly dir: string
  readonly days: number
}

/** What to do about a damaged certificate or key, by the first part of its path. */
const REMEDIES: Readonly<Record<string, string>> = {
  admin: 'Delete the folder admin to get a new key and certificate.',
  members: "Copy the file back from /etc/conclave on the member's machine.",
  credentials:
    'Copy the file back from the service, or revoke its credentials and create them again.',
}

/** Runs `certs renew`. It checks all certificates before it replaces any. */
export const renew: Action<RenewFlags> = async (context, words, { dir, days }) => {
  if (words.length > 0)
    throw badArguments('certs renew takes no arguments: give the folder with --dir')
  const folder = await ClusterFolder.open(dir)
  const authority = folder.readAuthority()
  const ca = renewCertificate(authority.cert, AUTHORITY_VALID_MS, authority)
  const files: Record<string, string> = { 'authority/cert.pem': ca }
  const services = folder.list('credentials').map((name) => `credentials/${name}`)
  const members = folder.list('members').map((name) => `members/${name}`)
  const hasAdmin = existsSync(join(dir, 'admin'))
  for (const subfolder of [...(hasAdmin ? ['admin'] : []), ...members, ...services]) {
    const { cert } = folder.readKeyPair(subfolder, REMEDIES[subfolder.split('/')[0]!]!)
    if (!new X509Certificate(cert).verify(createPublicKey(authority.key)))
      throw new CliError(
        ExitCode.ERROR,
        `another authority has signed ${join(dir, subfolder, 'cert.pem')}: move its folder away`,
      )
    files[`${subfolder}/cert.pem`] = renewCertificate(cert, days * DAY_MS, authority)
    files[`${subfolder}/ca.pem`] = ca
  }
  await withFileErrors(`write ${dir}`, async () => {
    if (!hasAdmin) await createFolder(join(dir, 'admin'), issueAdminFiles(days * DAY_MS, authority))
    // The variables have absolute paths, and the folder may have moved.
    await writeFiles(dir, { ...files, ...createAdminScript(folder.info, dir) })
    for (const name of folder.list('credentials'))
      await new ServiceFolder(folder, unescapeName(name)).refresh()
  })
  const until = new Date(Date.now() + days * DAY_MS).toISOString()
  context.print([
    `Renewed the certificates in ${dir} until ${until.slice(0, 10)}. Bring them to the members:`,
    `  ${formatDeployCommand(dir)}`,
    ...(services.length > 0
      ? ['Then copy ca.pem and cert.pem again to wherever these are in use:']
      : []),
    ...services.map((subfolder) => `  ${join(dir, subfolder)}`),
    'Neither members nor services need a restart.',
  ])
  return ExitCode.SUCCESS
}
