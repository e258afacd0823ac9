/** Finds programs that some tests need and that may not be installed, such as etcd. */

import { accessSync, constants, existsSync, readdirSync } from 'node:fs'
import { delimiter, join } from 'node:path'

/**
 * Returns the program that an environment variable names, or else the one on the PATH. Returns
 * undefined if there is neither.
 */
export function findTool(name: string, variable: string): string | undefined {
  const configured = process.env[variable]
  if (configured !== undefined) return configured
  for (const directory of (process.env['PATH'] ?? '').split(delimiter)) {
    const path = join(directory, name)
    try {
      accessSync(path, constants.X_OK)
      return path
    } catch {
      // The program is not in this directory; try the next one on the PATH.
    }
  }
  return undefined
}

/**
 * Returns the etcd that `ETCD_BIN` names, or else the one on the PATH. Returns undefined if there
 * is neither.
 */
export function findEtcd(): string | undefined {
  return findTool('etcd', 'ETCD_BIN')
}

/** Like {@link findTool}, as a command that tests can run. Its program is '' if there is none. */
export function findCommand(name: string, variable: string): { program: string; first: [] } {
  return { program: findTool(name, variable) ?? '', first: [] }
}

/** Returns the server of PostgreSQL. Debian has it in a folder for each version, not on the PATH. */
export function findPostgres(): string | undefined {
  const debian = '/usr/lib/postgresql'
  const versions = existsSync(debian) ? readdirSync(debian) : []
  return (
    process.env['POSTGRES_BIN'] ??
    versions.map((version) => join(debian, version, 'bin/postgres')).findLast(existsSync) ??
    findTool('postgres', 'POSTGRES_BIN')
  )
}
