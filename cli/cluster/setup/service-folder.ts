/** The files with which a service connects: `credentials/<name>/` in the cluster's folder. */

import { existsSync } from 'node:fs'
import { rm } from 'node:fs/promises'
import { basename, join, posix, resolve } from 'node:path'
import { CliError, ExitCode } from '../../core/cli-error.js'
import { readTextFile } from '../../core/input/text-file.js'
import { applyEnvFile } from '../../members/proc/env-file.js'
import { type ClusterFolder, createFolder, issueFiles, writeFiles } from './cluster-folder.js'
import { formatVariables, toConnectionVariables, type Variables } from './variables.js'

/** Where a pod mounts the Secret with the files. */
export const POD_MOUNT_PATH = '/etc/conclave'

/** Options for {@link ServiceFolder.write}. */
export interface ServiceFiles {
  readonly password: string
  /** Milliseconds for which a new certificate is valid. */
  readonly validMs: number
  /** Where the service's machine has the files. Default: where it had them before, or here. */
  readonly mountPath: string | undefined
}

/** The subfolder of one service. */
export class ServiceFolder {
  readonly path: string
  /** The file with the variables. */
  readonly envPath: string
  readonly #cluster: ClusterFolder
  readonly #name: string

  constructor(cluster: ClusterFolder, name: string) {
    this.#cluster = cluster
    this.#name = name
    const encoded = encodeURIComponent(name).replace(
      /^\.|[*'!()]/g,
      (char) => `%${char.charCodeAt(0).toString(16)}`,
    )
    this.path = join(cluster.path, 'credentials', encoded)
    this.envPath = join(this.path, 'conclave.env')
  }

  /** Returns the stored variables; undefined if there is no folder. @throws {CliError} */
  async read(): Promise<NodeJS.ProcessEnv | undefined> {
    if (!existsSync(this.path)) return undefined
    try {
      const variables = applyEnvFile(await readTextFile(this.envPath), {})
      // On some file systems, names that differ only in case share a folder.
      if (variables['CONCLAVE_USER'] === this.#name && variables['CONCLAVE_PASSWORD'])
        return variables
      throw new Error(`it has no password for the user ${JSON.stringify(this.#name)}`)
    } catch (error) {
      throw new CliError(
        ExitCode.ERROR,
        `cannot use ${this.envPath}: ${(error as Error).message}. Repair the file, or move its folder away.`,
      )
    }
  }

  /** Writes the variables. A new folder also gets a key and a certificate. @throws {CliError} */
  async write({ password, validMs, mountPath }: ServiceFiles): Promise<void> {
    const before = await this.read()
    const { endpoints, platform } = this.#cluster.info
    const mounted = mountPath ?? findMountPath(before, platform, basename(this.path))
    const toPath = (name: string) =>
      mounted === undefined ? resolve(this.path, name) : posix.join(mounted, name)
    const variables = formatVariables({
      ...(before as Variables | undefined),
      ...toConnectionVariables(endpoints, toPath),
      CONCLAVE_USER: this.#name,
      CONCLAVE_PASSWORD: password,
    })
    // After an editor has added a byte order mark, Node ignores the first line.
    const text = `# Written by "conclave credentials".\n${variables}`
    if (before !== undefined) return writeFiles(this.path, { 'conclave.env': text })
    // Without a common name, the certificate names no user. So a new password makes all
    // copies of the folder useless.
    const subject = { O: 'conclave', OU: [...this.#name].slice(0, 64).join('') }
    const files = issueFiles({ subject, usage: ['client'], validMs }, this.#cluster.readAuthority())
    await createFolder(this.path, { ...files, 'conclave.env': text })
  }

  /** Writes the variables again, with the current endpoints and paths. @throws {CliError} */
  async refresh(): Promise<void> {
    const password = (await this.read())?.['CONCLAVE_PASSWORD']
    if (password !== undefined) await this.write({ password, validMs: 0, mountPath: undefined })
  }

  remove(): Promise<void> {
    return rm(this.path, { recursive: true, force: true })
  }
}

/** Returns where the service has its files; undefined for this folder, wherever that is now. */
function findMountPath(
  before: NodeJS.ProcessEnv | undefined,
  platform: string,
  folderName: string,
): string | undefined {
  const key = before?.['CONCLAVE_KEY']?.replaceAll('\\', '/')
  if (key === undefined) return platform === 'kubernetes' ? POD_MOUNT_PATH : undefined
  return key.endsWith(`/credentials/${folderName}/key.pem`) ? undefined : posix.dirname(key)
}
