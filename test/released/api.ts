/** Lists the public API as plain data: exports, class members, commands and their flags. */

import { join, resolve } from 'node:path'
import { pathToFileURL } from 'node:url'
import { ENTRY_POINTS, exportsOf } from '../support/docs/entry-points.js'
import { conclave, runQuickly } from '../support/tools/own-command.js'

/** All names that programs and shell scripts can use. Every list is sorted. */
export interface PublicApi {
  /** Exported names, including types, by entry point. */
  readonly exports: Readonly<Record<string, readonly string[]>>
  /** Public methods, accessors and static members, by entry point and class. */
  readonly members: Readonly<Record<string, readonly string[]>>
  /** Long flags by command. Subcommands have their own entries. */
  readonly flags: Readonly<Record<string, readonly string[]>>
}

/** Reads the API of this repository, which must be compiled. */
export async function readPublicApi(): Promise<PublicApi> {
  const root = resolve('.')
  const exports: Record<string, string[]> = {}
  const members: Record<string, string[]> = {}
  for (const [name, file] of Object.entries(ENTRY_POINTS)) {
    exports[name] = exportsOf(root, file)
      .map((one) => one.name)
      .sort()
    const built = join(root, 'dist', file.replace(/\.ts$/, '.js'))
    const values = (await import(pathToFileURL(built).href)) as Record<string, unknown>
    for (const [exported, value] of Object.entries(values))
      if (typeof value === 'function' && value.prototype !== undefined)
        members[`${name} ${exported}`] = membersOf(value as ClassLike)
  }
  return { exports, members, flags: await commandFlags() }
}

interface ClassLike {
  readonly prototype: object
}

const BUILT_IN = new Set([...Object.getOwnPropertyNames(Function.prototype), 'prototype'])

function membersOf(type: ClassLike): string[] {
  const names = new Set(Object.getOwnPropertyNames(type).filter((name) => !BUILT_IN.has(name)))
  for (
    let level: object | null = type.prototype;
    level !== null && level !== Object.prototype && level !== Error.prototype;
    level = Object.getPrototypeOf(level) as object | null
  )
    for (const name of Object.getOwnPropertyNames(level))
      if (name !== 'constructor' && !name.startsWith('_')) names.add(name)
  return [...names].sort()
}

/** Returns the flags of every command, read from its help text. */
async function commandFlags(): Promise<Record<string, string[]>> {
  const flags: Record<string, string[]> = {}
  const visit = async (path: readonly string[], parentHelp = ''): Promise<void> => {
    const { stdout: help, stderr, code } = await runQuickly(conclave, [...path, '--help'])
    if (code !== 0)
      throw new Error(`conclave ${path.join(' ')} --help exited with ${code}: ${stderr}`)
    flags[path.join(' ')] = [...new Set(help.match(/--[a-z][a-z0-9-]+/g))].sort()
    // The commands of `proc` share one help text.
    if (help === parentHelp) return
    for (const [, name] of help.matchAll(/^ {2}([a-z][\w-]*) +(?:[[<]|--)/gm))
      if (name !== 'help') await visit([...path, name!], help)
  }
  await visit([])
  return flags
}
