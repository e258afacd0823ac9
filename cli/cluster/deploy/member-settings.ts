/** Checks the settings of a member with the code that reads them at its start. */

import { createHash } from 'node:crypto'
import { messageOf } from '../../../client/thrown-value.js'
import {
  checkInitialCluster,
  type MemberConfig,
  resolveConfig,
} from '../../../server/config/config.js'
import { resolveTlsConfig } from '../../../server/host/tls/config.js'
import { toFlagNames } from '../../members/server/server-flags.js'
import { parseServerCommand } from '../../members/server/server-options.js'
import type { Variables } from '../setup/variables.js'
import { checkCertificates, INSTALLED_FILE, type PeerCertificates } from './member-certificates.js'
import { failure } from './shell.js'

/** The unit and the image set this. */
const DEFAULTS = { ETCD_DATA_DIR: '/var/lib/conclave/data' }

/** The valid settings of a member. */
export interface MemberSettings {
  /** The name of its folder, or of its pod. */
  readonly id: string
  /** The folder with its files. */
  readonly path: string
  readonly variables: Variables
  readonly config: MemberConfig
  readonly peer: PeerCertificates | undefined
  readonly warnings: readonly string[]
}

/** Checks a member's variables, and the certificates in its folder. @throws {CliError} */
export async function checkMember(
  id: string,
  path: string,
  read: () => Variables,
): Promise<MemberSettings> {
  try {
    const variables = read()
    const command = parseServerCommand([], { ...DEFAULTS, ...variables })
    const { options, storage, warnings } = command
    if (command.configFile !== undefined)
      throw new Error('ETCD_CONFIG_FILE would replace all other settings: use variables instead')
    if (storage !== 'disk')
      throw new Error('ETCD_STORAGE must be disk, or a restart loses all data')
    const config = resolveConfig(options)
    for (const name of ['dataDir', 'walDir', 'backupDir'] as const)
      if (!/^(\/|$)/.test(config[name]))
        throw new Error(`\`${name}\` must be an absolute path, not ${config[name]}`)
    if (config.initialClusterState === 'new' && options.initialCluster) checkInitialCluster(config)
    const peer = await checkCertificates(path, config, resolveTlsConfig(options, config))
    return {
      id,
      path,
      variables,
      config,
      peer,
      warnings: [...warnings, ...warnAboutPaths(variables, config)],
    }
  } catch (error) {
    throw failure(
      `cannot use the settings and certificates in ${path}: ${toFlagNames(messageOf(error))}\nNothing was installed.`,
    )
  }
}

/** Returns the files that the settings name, and that are not installed from the member's folder. */
export function listOtherFiles(variables: Variables): string[] {
  return Object.entries(variables).flatMap(([name, path]) =>
    /^ETCD_\w+_FILE$/.test(name) && path !== '' && !INSTALLED_FILE.test(path) ? path : [],
  )
}

function warnAboutPaths(variables: Variables, config: MemberConfig): string[] {
  const folders = [config.dataDir, config.walDir, config.backupDir].filter(
    (path) => !/^(\/var\/(lib|backups)\/conclave(\/|$)|$)/.test(path),
  )
  return [
    ...listOtherFiles(variables).map(
      (path) =>
        `${path} is not installed from the folder, and was not checked. It must be on the member's machine.`,
    ),
    ...folders.map(
      (path) =>
        `a member can write to ${path} only if its unit or a volume allows that. Check it with "conclave doctor".`,
    ),
  ]
}

/** Checks that members have different names, and accept each other. @throws {CliError} */
export async function checkPeers(members: readonly MemberSettings[]): Promise<void> {
  const names = members.map(({ config }) => config.name)
  if (new Set(names).size < names.length)
    throw failure(`each member needs its own ETCD_NAME, but they have ${names.join(', ')}`)
  for (const { id, peer } of members)
    for (const other of members)
      try {
        if (other.peer) await peer?.verify(other.peer.context)
      } catch (error) {
        throw failure(
          `${id} would refuse the certificate of ${other.id}: ${messageOf(error)}. Take the files of both from the same copy of the folder.`,
        )
      }
}

/**
 * Returns a digest that changes if a member must restart.
 *
 * @param more other texts that the member reads only when it starts.
 */
export function digestSettings({ variables }: MemberSettings, ...more: string[]): string {
  const { ETCD_INITIAL_CLUSTER_STATE: _, ...lasting } = variables
  const text = JSON.stringify([Object.entries(lasting).sort(), more])
  return createHash('sha256').update(text).digest('hex')
}
