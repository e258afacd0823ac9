/** Checks the folder of one member on its own machine, for an installation without `deploy.sh`. */

import { existsSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import type { CliContext } from '../../core/cli-context.js'
import { assertKeepsRevocations } from './member-certificates.js'
import { checkMember, listOtherFiles } from './member-settings.js'
import { parseSettings } from './settings-file.js'
import { failure } from './shell.js'

/** Where `member.sh` puts a copy of the list that the member has now. */
const INSTALLED_LIST = 'installed-crl.pem'

/** Whether a folder has the files of one member, and not those of a cluster. */
export function isMemberFolder(path: string): boolean {
  return existsSync(join(path, 'member.sh'))
}

/** Makes the checks of a deployment that concern one member. @throws {CliError} */
export async function checkMemberFolder(context: CliContext, path: string): Promise<void> {
  const read = (name: string) => readFileSync(join(path, name), 'utf8')
  if (existsSync(join(path, INSTALLED_LIST))) assertKeepsRevocations(path, read(INSTALLED_LIST))
  const platform = existsSync(join(path, 'compose.yaml')) ? 'compose' : 'systemd'
  const member = await checkMember('', path, () => parseSettings(read('conclave.env'), platform))
  const missing = listOtherFiles(member.variables).find((file) => !existsSync(file))
  if (missing !== undefined)
    throw failure(`conclave.env names ${missing}, which the member cannot find on this machine`)
  context.printError(member.warnings.map((warning) => `Warning: ${warning}`))
}
