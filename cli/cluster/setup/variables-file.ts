/** Reads and changes single variables in a file, whatever else the operator has put into it. */

import { readFile } from 'node:fs/promises'
import { CliError, ExitCode } from '../../core/cli-error.js'
import { readTextFile } from '../../core/input/text-file.js'
import { updateFile } from './cluster-folder.js'
import { formatVariables, quote, type Variables } from './variables.js'

/** Matches all up to the value, the name, and the value. In quotes, a value may have several lines. */
const ASSIGNMENT =
  /^([ \t]*(?:export[ \t]+)?([\w.-]+)[ \t]*=[ \t]*)('[^']*'|"(?:\\[\s\S]|[^"\\])*"|`[^`]*`|\S*(?:[ \t]+[^\s#]\S*)*)/gm

/** Returns the variables without their quotes, and expands nothing. @throws {CliError} */
export async function readVariables(path: string): Promise<Variables> {
  return parseVariables(await readText(path))
}

/** Sets variables where they stand, or at the end after `prefix`. Other text stays. @throws {CliError} */
export function updateVariables(path: string, values: Variables, prefix = ''): Promise<void> {
  return updateFile(path, async () => {
    const text = await readText(path)
    const stored = parseVariables(text)
    const changes = new Map(
      Object.entries(values).filter(([name, value]) => stored[name] !== value),
    )
    if (changes.size === 0) return undefined
    const replaced = text.replace(ASSIGNMENT, (all, start: string, name: string) =>
      changes.has(name) ? start + quote(changes.get(name)!) : all,
    )
    const missing = Object.fromEntries([...changes].filter(([name]) => !(name in stored)))
    const result = replaced.replace(/[^\n]$/, '$&\n') + formatVariables(missing, prefix)
    return (await readFile(path)).includes('\r\n') ? result.replaceAll('\n', '\r\n') : result
  })
}

function parseVariables(text: string): Variables {
  return Object.fromEntries(
    [...text.matchAll(ASSIGNMENT)].map(([, , name, value]) => [
      name,
      value!.replace(/^(['"`])(.*)\1$/s, '$2'),
    ]),
  )
}

function readText(path: string): Promise<string> {
  return readTextFile(path).catch(({ message }: Error) => {
    throw new CliError(
      ExitCode.ERROR,
      `cannot use ${path}: ${message}. Repair the file, or move its folder away.`,
    )
  })
}
