/**
 * Packs the package with npm and creates projects that use it.
 *
 * Packs the current `dist` without building it. Dependencies are links to the packages that are
 * installed in this repository, so nothing is downloaded.
 */

import { execFile } from 'node:child_process'
import { existsSync } from 'node:fs'
import { cp, mkdir, mkdtemp, readdir, rm, symlink, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { dirname, join, resolve } from 'node:path'
import { promisify } from 'node:util'
import { buildOnce } from './build-once.js'

/** Root of the repository, which is the working directory of tests. */
export const ROOT = resolve('.')

/** Maximum output of a program in bytes. */
const OUTPUT_BYTES_MAX = 16 * 1024 * 1024
/** Timeout of a program. */
const RUN_MS_MAX = 60_000

/** Output and exit code of a program. */
export interface Output {
  readonly stdout: string
  readonly stderr: string
  /** Exit code; null after a signal. */
  readonly code: number | null
}

/** Runs Node in a directory and waits until it exits. */
export function runNode(args: readonly string[], cwd: string): Promise<Output> {
  return runProgram(process.execPath, args, { cwd })
}

/** Runs a program and waits until it exits. */
export async function runProgram(
  program: string,
  args: readonly string[],
  given: { cwd: string; env?: NodeJS.ProcessEnv; timeout?: number },
): Promise<Output> {
  const options = { timeout: RUN_MS_MAX, maxBuffer: OUTPUT_BYTES_MAX, ...given }
  try {
    return { ...(await promisify(execFile)(program, args, options)), code: 0 }
  } catch (error) {
    const { stdout = '', stderr = String(error), code = null } = error as Partial<Output>
    return { stdout, stderr, code }
  }
}

type PackageName = 'conclave' | 'conclave-client'

/** The packed package and projects that use it, in a temporary directory. */
export class Packed {
  readonly directory: string
  readonly name: PackageName
  readonly tarball: string

  /** Packs `dist`, once in a run of Jest. @throws if `dist` does not exist. */
  static async make(name: PackageName = 'conclave'): Promise<Packed> {
    if (!existsSync(join(ROOT, 'dist/package')))
      throw new Error('dist is missing: run npm run build first')
    const directory = await mkdtemp(join(tmpdir(), 'conclave-pack-'))
    const [program, command] =
      name === 'conclave' ? ['npm', 'pack'] : [process.execPath, 'scripts/pack-client.mjs']
    const out = join(process.env['TEST_RUN_DIR']!, name)
    const args = [command, '--ignore-scripts', '--offline', '--pack-destination', out]
    await buildOnce(out, () =>
      promisify(execFile)(program, args, { cwd: ROOT, timeout: RUN_MS_MAX }),
    )
    const tarball = join(out, (await readdir(out)).find((file) => file.endsWith('.tgz'))!)
    await promisify(execFile)('tar', ['xzf', tarball], { cwd: directory })
    return new Packed(directory, name, tarball)
  }

  private constructor(directory: string, name: PackageName, tarball: string) {
    this.directory = directory
    this.name = name
    this.tarball = tarball
  }

  /** Directory of the unpacked package. */
  get package(): string {
    return join(this.directory, 'package')
  }

  /** Returns the paths of all files in the package. */
  async files(): Promise<string[]> {
    const entries = await readdir(this.package, { recursive: true, withFileTypes: true })
    return entries
      .filter((entry) => entry.isFile())
      .map((entry) => join(entry.parentPath, entry.name).slice(this.package.length + 1))
      .sort()
  }

  /**
   * Creates a project with the package and only these others installed.
   *
   * @param sources by file name.
   */
  async program(
    name: string,
    packages: readonly string[],
    sources: Readonly<Record<string, string>>,
  ): Promise<string> {
    const at = join(this.directory, name)
    const installed = join(at, 'node_modules')
    await cp(this.package, join(installed, this.name), { recursive: true })
    for (const one of packages) {
      await mkdir(dirname(join(installed, one)), { recursive: true })
      await symlink(join(ROOT, 'node_modules', one), join(installed, one))
    }
    for (const [file, text] of Object.entries(sources)) await writeFile(join(at, file), text)
    return at
  }

  /** Removes the unpacked package and the projects. */
  remove(): Promise<void> {
    return rm(this.directory, { recursive: true, force: true })
  }
}
