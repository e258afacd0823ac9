/**
 * Module hooks for runner.mjs: compile TypeScript, and load again for each test file the modules
 * that declare tests or hooks. All other modules are loaded once per worker.
 */

import { existsSync, readFileSync } from 'node:fs'
import { fileURLToPath } from 'node:url'
import { transformSync } from '@swc/core'

const GLOBALS = 'afterAll, afterEach, beforeAll, beforeEach, describe, expect, it, test'
const usesJestByUrl = new Map()

/** Returns the URL of the TypeScript source that an import names, if there is one. */
function findSource(specifier, parentUrl) {
  if (!/^\..*\.js$/.test(specifier) || !parentUrl?.includes('.ts')) return undefined
  const url = new URL(specifier.replace(/js$/, 'ts'), parentUrl)
  return existsSync(url) ? url.href : undefined
}

/** Whether a module imports Jest's functions, directly or through other modules. */
function usesJest(url) {
  if (!/\/test\/|\.test\./.test(url)) return false
  if (!usesJestByUrl.has(url)) {
    usesJestByUrl.set(url, false)
    const imports = [...readFileSync(new URL(url), 'utf8').matchAll(/(?:from|import) '([^']+)'/g)]
    const uses = ([, name]) => name === '@jest/globals' || usesJest(findSource(name, url) ?? '')
    usesJestByUrl.set(url, imports.some(uses))
  }
  return usesJestByUrl.get(url)
}

export function resolve(specifier, context, next) {
  const { search } = new URL(context.parentURL ?? 'file:')
  if (specifier === '@jest/globals') {
    const url = `data:text/javascript,export const { ${GLOBALS} } = globalThis//${search}`
    return { url, shortCircuit: true }
  }
  const url = findSource(specifier, context.parentURL)
  if (url === undefined) return next(specifier, context)
  return { url: usesJest(url) ? url + search : url, shortCircuit: true }
}

export function load(url, context, next) {
  if (!/^file:.*\.ts(\?|$)/.test(url)) return next(url, context)
  const filename = fileURLToPath(url)
  const { code } = transformSync(readFileSync(filename, 'utf8'), {
    filename,
    jsc: { target: 'es2022', parser: { syntax: 'typescript' } },
    sourceMaps: 'inline',
    inlineSourcesContent: false,
  })
  return { format: 'module', source: code, shortCircuit: true }
}
