/**
 * The folder of a secured cluster. Only its owner can open it.
 *
 *     cluster.json           the platform and the endpoints
 *     authority/             signs all certificates, and never leaves this folder
 *     admin/                 the user root
 *     members/<name>/        what a member's machine gets
 *     credentials/<name>/    what a service gets
 *
 * Each of the subfolders has a `key.pem` and a `cert.pem`, and all but the first a `ca.pem`.
 */

import { createPrivateKey } from 'node:crypto'
import { existsSync, readdirSync } from 'node:fs'
import { mkdir, mkdtemp, rename, rm, rmdir } from 'node:fs/promises'
import { dirname, join, resolve } from 'node:path'
import { Readable } from 'node:stream'
import { writeFileAtomically } from '../../../client/host/files/write-file-atomically.js'
import { ConfigError } from '../../../server/config/config.js'
import {
  type CertificateSpec,
  issueCertificate,
} from '../../../server/host/tls/certificate-issuer.js'
import { type KeyPair, readKeyPair } from '../../../server/host/tls/files.js'
import { CliError, ExitCode } from '../../core/cli-error.js'
import { readTextFile } from '../../core/input/text-file.js'
import { toHost, toMemberName } from './hosts.js'
import type { Files } from './templates.js'

export const DAY_MS = 86_400_000
/** The authority outlives every certificate that it signs. */
export const AUTHORITY_VALID_MS: number = 3_651 * DAY_MS

export const PLATFORMS = ['systemd', 'compose', 'kubernetes'] as const

/** The content of `cluster.json`. */
export interface ClusterInfo {
  /** Random. Unlike the members' cluster id, it stays the same in a restore. */
  readonly id: string
  readonly platform: (typeof PLATFORMS)[number]
  /** The members' own addresses, for services. */
  readonly endpoints: readonly string[]
  /** The image, if a flag has chosen one. */
  readonly image?: string | undefined
  /** Only on Kubernetes. */
  readonly namespace?: string | undefined
}

/** A folder that `conclave init` has written. */
export class ClusterFolder {
  /** The path as the user gave it. */
  readonly path: string
  readonly info: ClusterInfo

  private constructor(path: string, info: ClusterInfo) {
    this.path = path
    this.info = info
  }

  static exists(path: string): boolean {
    return existsSync(join(path, 'cluster.json'))
  }

  /** @throws {CliError} if the path is not such a folder. */
  static async open(path: string): Promise<ClusterFolder> {
    if (!ClusterFolder.exists(path))
      throw new CliError(
        ExitCode.ERROR,
        `${path} is not a folder that "conclave init" has written: give that folder with --dir`,
      )
    const file = join(path, 'cluster.json')
    try {
      const info = JSON.parse(await readTextFile(file)) as ClusterInfo
      if (!PLATFORMS.includes(info.platform) || !info.id || !Array.isArray(info.endpoints))
        throw new Error('it lacks the id, the platform or the endpoints')
      // Deleting the folder of a member removes its endpoint.
      const hasFolder = (url: string) =>
        info.platform === 'kubernetes' ||
        existsSync(join(path, 'members', toMemberName(toHost(url))))
      return new ClusterFolder(path, { ...info, endpoints: info.endpoints.filter(hasFolder) })
    } catch (error) {
      throw new CliError(ExitCode.ERROR, `cannot use ${file}: ${(error as Error).message}`)
    }
  }

  /** Returns the names of the subfolders of `members` or `credentials`. */
  list(kind: 'members' | 'credentials'): string[] {
    if (!existsSync(join(this.path, kind))) return []
    return readdirSync(join(this.path, kind), { withFileTypes: true }).flatMap((entry) =>
      entry.isDirectory() && !entry.name.startsWith('.') ? entry.name : [],
    )
  }

  /** Reads the certificate and the key in a subfolder. @throws {CliError} that ends with `remedy`. */
  readKeyPair(subfolder: string, remedy: string): KeyPair {
    const toFile = (name: string) => ({ option: 'dir', path: join(this.path, subfolder, name) })
    try {
      return readKeyPair({ cert: toFile('cert.pem'), key: toFile('key.pem') })
    } catch (error) {
      if (!(error instanceof ConfigError)) throw error
      throw new CliError(ExitCode.ERROR, `${error.message.replace('`dir`: ', '')}. ${remedy}`)
    }
  }

  /** @throws {CliError} */
  readAuthority(): KeyPair {
    const authority = this.readKeyPair('authority', 'Take it from your copy of the folder.')
    if (createPrivateKey(authority.key).asymmetricKeyType === 'ec') return authority
    throw new CliError(
      ExitCode.ERROR,
      `${join(this.path, 'authority', 'key.pem')} is not an ECDSA key: sign certificates with the tool that created it`,
    )
  }
}

/** Creates a key with its certificate, and returns the files of their subfolder. */
export function issueFiles(spec: CertificateSpec, authority: KeyPair): Files {
  const { cert, key } = issueCertificate(spec, authority)
  return { 'ca.pem': authority.cert, 'cert.pem': cert, 'key.pem': key }
}

/** Replaces files one by one, each atomically. Only the owner can read them. */
export async function writeFiles(folder: string, files: Files): Promise<void> {
  for (const [name, text] of Object.entries(files)) {
    const path = join(folder, name)
    await mkdir(dirname(path), { recursive: true, mode: 0o700 })
    await writeFileAtomically(path, Readable.from([Buffer.from(text)]))
  }
}

/**
 * Creates a folder with all of these files, or with none. Every key is written by this function.
 *
 * @throws a system error if the folder exists and is not empty.
 */
export async function createFolder(path: string, files: Files): Promise<void> {
  const parent = dirname(resolve(path))
  await mkdir(parent, { recursive: true, mode: 0o700 })
  const unfinished = await mkdtemp(join(parent, '.unfinished-'))
  try {
    await writeFiles(unfinished, files)
    if (existsSync(path)) await rmdir(path)
    await rename(unfinished, path)
  } finally {
    await rm(unfinished, { recursive: true, force: true })
  }
}
