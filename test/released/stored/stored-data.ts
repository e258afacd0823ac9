/**
 * Provides what each release has stored. The last release and this version write it during the test.
 * For older releases, it comes from `data/`. `STORE_RELEASE=1` adds the files of the last release.
 */

import { execFileSync } from 'node:child_process'
import { globSync, mkdirSync, readFileSync, renameSync, statSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { deserialize, serialize } from 'node:v8'
import { constants, zstdCompressSync, zstdDecompressSync } from 'node:zlib'
import { findFreePorts } from '../../../server/host/network/free-port.js'
import { cleanups } from '../../support/cleanups.js'
import { createFolderPath } from '../../support/cluster-folder.js'
import { byDepth } from '../../support/depth.js'
import {
  type ProcessCluster,
  ProcessMember,
  waitFor,
} from '../../support/processes/process-cluster.js'
import { LAST_RELEASE } from '../released-build.js'
import { getServer, runConclave, startMember, type Version } from '../versions.js'

/** All releases, oldest first. Version 0.1.0 was released twice. */
const RELEASES = [
  '0.1-first',
  '0.1-second',
  '0.2',
  '0.3',
  '0.4',
  '0.5',
  '0.6',
  LAST_RELEASE,
] as const

/** The name of a release. */
export type Release = (typeof RELEASES)[number]

/** The version that has stored some data. */
export type Writer = Release | 'today'

/** A delay that does not end while stored files are in use. */
export const FAR_MS = 50 * 365 * 86_400_000

/** A schedule whose only tick comes after {@link FAR_MS}. */
export const FAR_SCHEDULE = '0 0 3 29 2 * 2096'

/** Gives certificates their longest lifetime, which is ten years. */
export const LONGEST_DAYS = '--days=3650'

/** Stands for the directory in the stored settings, which name files by their absolute paths. */
const DIRECTORY_MARK = '@DIRECTORY@'

/** Returns the releases from `oldest` on. */
export function listReleases(oldest: Release): Release[] {
  return RELEASES.slice(RELEASES.indexOf(oldest))
}

/** Returns the releases from `oldest` on in a full run, and otherwise only the newest. */
export function sampleReleases(oldest: Release): Release[] {
  return listReleases(oldest).slice(byDepth(-1, 0))
}

/** Returns the ways of stored data: from each of {@link sampleReleases}, and back to the last one. */
export function listBothWays(oldest: Release): [from: Writer, to: Version][] {
  const upgrades = sampleReleases(oldest).map((release): [Writer, Version] => [release, 'today'])
  return [...upgrades, ['today', LAST_RELEASE]]
}

/**
 * Returns a new directory with the files that `write` has put there, and the result of `write`.
 *
 * @param write may be missing if only older releases have this data.
 */
export async function loadStored<T>(
  writer: Writer,
  name: string,
  write?: (version: Version, directory: string) => Promise<T>,
): Promise<{ directory: string; written: T }> {
  const directory = dirname(createFolderPath())
  const file = `test/released/stored/data/${writer}/${name}.tar.zst`

  if (!canRun(writer)) {
    const input = zstdDecompressSync(readFileSync(file))
    execFileSync('tar', ['xp', '--no-same-owner', '-f', '-'], { cwd: directory, input })
    replaceInSettings(directory, DIRECTORY_MARK, directory)
    return { directory, written: deserialize(readFileSync(join(directory, 'written'))) }
  }
  const isSaved = writer === LAST_RELEASE && process.env['STORE_RELEASE'] !== undefined
  // Stored errors would have the paths of this machine.
  if (isSaved) Error.stackTraceLimit = 0
  const written = await write!(writer, directory)
  if (isSaved) saveArchive(file, directory, written)
  return { directory, written }
}

function canRun(writer: Writer): writer is Version {
  return writer === 'today' || writer === LAST_RELEASE
}

function saveArchive(file: string, directory: string, written: unknown): void {
  writeFileSync(join(directory, 'written'), serialize(written))
  replaceInSettings(directory, directory, DIRECTORY_MARK)
  const args = ['cS', '--numeric-owner', '--exclude=LOCK*', '--exclude=*-lock', '-f', '-', '.']
  const archive = execFileSync('tar', args, { cwd: directory, maxBuffer: 2 ** 30 })
  replaceInSettings(directory, DIRECTORY_MARK, directory)
  mkdirSync(dirname(file), { recursive: true })
  const params = { [constants.ZSTD_c_compressionLevel]: 19 }
  writeFileSync(file, zstdCompressSync(archive, { params }))
}

function replaceInSettings(directory: string, before: string, after: string): void {
  for (const path of globSync(join(directory, '**/{*.env,env.sh,README.txt}')))
    writeFileSync(path, readFileSync(path, 'utf8').replaceAll(before, after))
}

/**
 * Like {@link loadStored}, for the data directory of a member that ends after `write`. For a file,
 * the test's clock goes back to the time of its writing, since the history of jobs expires.
 */
export async function loadMember<T>(
  writer: Writer,
  name: string,
  write?: (version: Version, cluster: ProcessCluster, directory: string) => Promise<T>,
): Promise<{ member: StoredMember; directory: string; written: T }> {
  const stored = await loadStored(writer, name, async (version, directory) => {
    const cluster = await startMember(version, '--bcrypt-cost=4')
    const written = await write!(version, cluster, directory)
    await cluster.members[0]!.end('SIGKILL')
    renameSync(cluster.members[0]!.dataDir, join(directory, 'data'))
    return written
  })
  if (!canRun(writer)) rewindClock(statSync(join(stored.directory, 'written')).mtimeMs + 1_000)
  const member = new StoredMember(join(stored.directory, 'data'), await findFreePorts(2))
  return { member, ...stored }
}

function rewindClock(toMs: number): void {
  const { now } = Date
  const ageMs = Math.floor(now() - toMs)
  Date.now = () => now() - ageMs
  cleanups.push(() => Object.assign(Date, { now }))
}

/** A member on a stored data directory. It ends with the test. */
export class StoredMember extends ProcessMember {
  readonly endpoints = [this.endpoint]

  constructor(dataDir: string, ports: readonly number[]) {
    const [endpoint, peerUrl] = ports.map((port) => `http://127.0.0.1:${port}`) as [string, string]
    const args = [
      ...['--name=m1', `--data-dir=${dataDir}`, '--log-level=warn', '--bcrypt-cost=4'],
      ...[`--listen-client-urls=${endpoint}`, `--advertise-client-urls=${endpoint}`],
      `--listen-peer-urls=${peerUrl}`,
    ]
    super({ name: 'm1', endpoint, peerUrl, dataDir, args })
    cleanups.push(() => this.end())
  }

  /** Starts the member, and waits until it serves requests. */
  async open(version: Version): Promise<this> {
    this.start({ server: await getServer(version) })
    // Unlike the status, this needs no login.
    const isHealthy = () =>
      fetch(`${this.endpoint}/health`).then(
        ({ ok }) => ok,
        () => false,
      )
    await waitFor('the member', () => !this.isUp || isHealthy())
    this.assertUp()
    return this
  }
}

/** Returns the folder that `init` of a release has written for three hosts. */
export async function loadFolder(release: Release, platform: string): Promise<string> {
  const { directory } = await loadStored(release, `init-${platform}`, (version, at) =>
    runConclave(
      version,
      'init',
      '--hosts=a,b,c',
      `--for=${platform}`,
      `--dir=${at}/cluster`,
      LONGEST_DAYS,
    ),
  )
  return join(directory, 'cluster')
}
