/** Reads the tables of permissions from the recipe pages. */

import { readdirSync, readFileSync } from 'node:fs'

const FOLDER = 'docs/reference/recipes'
const NOT_RECIPES = new Set(['README.md', 'cron-expressions.md', 'queue-calls.md'])

/** Permission to read or to write. `readwrite` on a page stands for one of each. */
export interface Grant {
  readonly access: 'read' | 'write'
  readonly kind: 'key' | 'prefix'
  /** The key or prefix, with placeholders such as `<name>`. */
  readonly pattern: string
}

/** A row of a table. */
export interface DocumentedUse {
  /** The page and the first cell, such as `mutex: acquire and release`. */
  readonly title: string
  readonly grants: readonly Grant[]
}

/** Returns the rows of all pages. @throws if a page has no table, or a row cannot be parsed. */
export function readDocumentedUses(): DocumentedUse[] {
  const files = readdirSync(FOLDER).filter((file) => !NOT_RECIPES.has(file))
  return files.flatMap((file) => {
    const text = readFileSync(`${FOLDER}/${file}`, 'utf8')
    const section = text.split(/^## /m).find((one) => one.startsWith('Permissions')) ?? ''
    const rows = [...section.matchAll(/^\| (.+) \| (.+) \|$/gm)].slice(2)
    if (rows.length === 0) throw new Error(`${file} needs a table under "## Permissions"`)
    return rows.map(([, use, cell]) => ({
      title: `${file.replace('.md', '')}: ${use}`,
      grants: cell === 'no permission' ? [] : cell!.split(', and ').flatMap(parseGrants),
    }))
  })
}

function parseGrants(text: string): Grant[] {
  const match = /^`(read|write|readwrite)` on the (key|prefix) `([^`]+)`[^`]*$/.exec(text)
  if (match === null)
    throw new Error(`"${text}" must look like: \`read\` on the prefix \`<name>/\``)
  return (['read', 'write'] as const)
    .filter((access) => match[1]!.includes(access))
    .map((access) => ({ access, kind: match[2] as Grant['kind'], pattern: match[3]! }))
}

/**
 * Returns the keys of a grant. The placeholder at the start stands for `name`, and every other one
 * for its own text: `<name>/<memberId>` becomes `${name}/memberId`.
 */
export function resolveKeys({ kind, pattern }: Grant, name: string): string | { prefix: string } {
  const key = pattern.replace(/^<\w+>/, name).replace(/[<>]/g, '')
  return kind === 'key' ? key : { prefix: key }
}
