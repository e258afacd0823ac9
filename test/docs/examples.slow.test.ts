/**
 * Compiles and runs every example in the documentation.
 *
 * Examples are the blocks marked `ts` or `js` in README.md and under docs/; those
 * marked `ts compile-only` are not run. They can use a `client`, and a coordinator named `app`,
 * without declaring them. Examples in the doc comments of public exports are only compiled. They can
 * use exports of the package and a `client` without declaring them.
 */

import { readFileSync } from 'node:fs'
import { dirname, join, resolve } from 'node:path'
import { describe, expect, test } from '@jest/globals'
import { ENTRY_POINTS, type Export, examplesIn, exportsOf } from '../support/docs/entry-points.js'
import { pagesIn } from '../support/docs/pages.js'
import { type Example, examplesOf, testExamples } from '../support/docs/run-examples.js'

const root = resolve('.')

/** Exported names by entry point. */
const exportsByEntryPoint = new Map(
  Object.entries(ENTRY_POINTS).map(
    ([entryPoint, file]) => [entryPoint, exportsOf(root, file)] as const,
  ),
)

/** Returns the examples in the doc comments of a file, and adds missing imports to them. */
function commentExamples(file: string): Example[] {
  const text = readFileSync(join(root, file), 'utf8')
  // Prefer the entry point that the file belongs to, if several export the same name.
  const entryPoints = [...exportsByEntryPoint.keys()].sort((a, b) => rank(a, file) - rank(b, file))
  return examplesIn(text).map(({ index, code }) => ({
    at: `${file}:${text.slice(0, index).split('\n').length}`,
    code: `${importsFor(code, entryPoints)}${code}`,
    runs: false,
  }))
}

function rank(entryPoint: string, file: string): number {
  return dirname(ENTRY_POINTS[entryPoint]!).split('/')[0] === file.split('/')[0] ? 0 : 1
}

/** Creates imports for names that are used but not declared, on one line to keep line numbers. */
function importsFor(code: string, entryPoints: readonly string[]): string {
  const declared = new Set(
    [...code.matchAll(/\b(?:const|let|class|function) (\w+)/g)].map(([, name]) => name),
  )
  for (const [, names] of code.matchAll(/^import [^{]*\{([^}]*)\}/gm))
    for (const name of names!.split(',')) declared.add(name.replace(/^\s*type /, '').trim())
  const imports = entryPoints.map((entryPoint) => {
    const isMissing = ({ name }: Export) =>
      !declared.has(name) && new RegExp(`\\b${name}\\b`).test(code)
    const names = exportsByEntryPoint
      .get(entryPoint)!
      .filter(isMissing)
      .map(({ name }) => name)
    for (const name of names) declared.add(name)
    return names.length === 0 ? '' : `import { ${names.join(', ')} } from '${entryPoint}'; `
  })
  return imports.join('')
}

/** Statements that create what a page's examples may assume, by name. */
const ASSUMED = {
  client: `import { connect as connectAssumed } from 'conclave'; const client = connectAssumed();`,
  app: `import { Coordinator as Assumed } from 'conclave/recipes'; const app = new Assumed({ service: 'docs' });`,
}

/** Adds what an example uses but does not declare, on its first line to keep line numbers. */
function withAssumed(example: Example): Example {
  const { code } = example
  const missing = Object.entries(ASSUMED).filter(
    ([name]) =>
      new RegExp(`(?<![\\w.'/])${name}\\s*[.,)]`).test(code) &&
      !new RegExp(`(const|using) (\\{[^}]*)?\\b${name}\\b`).test(code),
  )
  return { ...example, code: missing.map(([, statement]) => statement).join('') + code }
}

/** Pages whose examples are the files of a project, which a test of its own builds and runs. */
const PROJECTS = ['operations/tutorial', 'guide/nextjs', 'guide/serverless', 'guide/bun']

const documents = ['README.md', ...pagesIn('docs')].filter(
  (page) => !PROJECTS.some((name) => page === `docs/${name}.md`),
)
const commented = new Set([...exportsByEntryPoint.values()].flat().map(({ file }) => file))
const examples = [
  ...documents.flatMap(examplesOf).map(withAssumed),
  ...[...commented].sort().flatMap(commentExamples),
]

describe('documentation examples', () => {
  test('are found', () => {
    expect(examples.length).toBeGreaterThan(5)
    for (const file of ['README.md', 'client/client.ts', 'client/opentelemetry.ts'])
      expect(examples.some(({ at }) => at.startsWith(file))).toBe(true)
  })

  testExamples(examples)
})
