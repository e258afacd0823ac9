/** Reads the exports of the package's entry points, with their doc comments. */

import { readFileSync } from 'node:fs'
import { dirname, join } from 'node:path'

const manifest = JSON.parse(readFileSync('package.json', 'utf8')) as {
  exports: Record<string, string | { 'conclave-source': string }>
}

/** Source file of each entry point, such as `recipes/index.ts` for `conclave/recipes`. */
export const ENTRY_POINTS: Readonly<Record<string, string>> = Object.fromEntries(
  Object.entries(manifest.exports).flatMap(([path, targets]) =>
    typeof targets === 'string'
      ? []
      : [[path.replace('.', 'conclave'), targets['conclave-source'].slice('./'.length)]],
  ),
)

/** An exported name. */
export interface Export {
  readonly name: string
  /** File of the declaration. */
  readonly file: string
  readonly kind: 'class' | 'function' | 'const' | 'interface' | 'type'
  /** The doc comment before the declaration; empty if there is none. */
  readonly comment: string
  /** The declaration with its comment. */
  readonly text: string
}

const COMMENT = String.raw`(?:(/\*\*(?:(?!\*/)[\s\S])*\*/)\n)?`
const REEXPORT = /^export (?:type )?\{([^}]*)\} from '(\.[^']*)\.js'/gm

/** Returns the exports of a source file: first those that it declares, then its re-exports. */
export function exportsOf(root: string, file: string): Export[] {
  const text = readFileSync(join(root, file), 'utf8')
  const declared = [
    ...text.matchAll(
      /^export (?:declare |abstract |async )*(?:class|function\*?|const|interface|type) (\w+)/gm,
    ),
  ]
    .filter(({ 0: head }) => !head.startsWith('export type {'))
    .map(({ 1: name }) => declarationOf(text, file, name!))
  const reexported = [...text.matchAll(REEXPORT)].flatMap(({ 1: names, 2: from }) => {
    const source = `${join(dirname(file), from!)}.ts`
    const there = exportsOf(root, source)
    return namesIn(names!).map(({ inside, outside }) => {
      const found = there.find(({ name }) => name === inside)
      if (found === undefined) throw new Error(`${file} exports ${inside}, which ${source} lacks`)
      return { ...found, name: outside }
    })
  })
  return [...declared, ...reexported]
}

/** Splits a list such as `A, type B as C`. */
function namesIn(list: string): { inside: string; outside: string }[] {
  return list
    .split(',')
    .map((one) => one.trim().replace(/^type /, ''))
    .filter((one) => one !== '')
    .map((one) => {
      const [inside, outside = inside] = one.split(/ as /)
      return { inside: inside!, outside: outside! }
    })
}

function declarationOf(text: string, file: string, name: string): Export {
  const head = new RegExp(
    `^${COMMENT}export (?:declare |abstract |async )*(class|function|const|interface|type)\\*? ${name}\\b`,
    'm',
  )
  const found = head.exec(text)
  if (found === null) throw new Error(`${file} does not declare ${name}`)
  const rest = text.slice(found.index)
  const end = /\n\}|\n\n(?=\S)/.exec(rest.slice(found[0].length))
  return {
    name,
    file,
    kind: found[2] as Export['kind'],
    comment: found[1] ?? '',
    text: end === null ? rest : rest.slice(0, found[0].length + end.index),
  }
}

/** Returns the examples in the doc comments of a source text, with their offsets. */
export function examplesIn(text: string): { readonly index: number; readonly code: string }[] {
  return [...text.matchAll(/^ *\* @example\n((?: *\*(?! @|\/).*\n)+)/gm)].map(
    ({ 0: all, 1: lines, index }) => ({
      index: index + all.indexOf('\n') + 1,
      code: lines!.replace(/^ *\* ?/gm, ''),
    }),
  )
}
