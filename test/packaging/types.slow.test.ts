/**
 * Checks the type declarations in the package.
 *
 * Needs `dist`: run `npm run build` first, which `npm test` does by itself.
 */

import { readdir, readFile } from 'node:fs/promises'
import { join } from 'node:path'
import { checkPackage, createPackageFromTarballData } from '@arethetypeswrong/core'
import { afterAll, beforeAll, describe, expect, test } from '@jest/globals'
import { publint } from 'publint'
import { formatMessage } from 'publint/utils'
import { sampleCases } from '../support/depth.js'
import { Packed, ROOT, runNode } from '../support/packed.js'
import { USES_TYPES } from './programs.js'

const TSC = join(ROOT, 'node_modules/typescript/bin/tsc')

/** Compiler options for a program that also checks the declarations, and has no `types`. */
const STRICT = {
  target: 'ES2022',
  strict: true,
  exactOptionalPropertyTypes: true,
  skipLibCheck: false,
  noEmit: true,
}

let packed: Packed
let light: Packed
let programCount = 0

beforeAll(async () => {
  ;[packed, light] = await Promise.all([Packed.make(), Packed.make('conclave-client')])
}, 60_000)
afterAll(() => Promise.all([packed?.remove(), light?.remove()]))

describe.each(sampleCases(['conclave', 'conclave-client'], 1))('the package %s', (name) => {
  const get = () => (name === 'conclave' ? packed : light)

  test('has the right types for every module resolution', async () => {
    const result = await checkPackage(createPackageFromTarballData(await readFile(get().tarball)))
    if (result.types === false) throw new Error('The package has no types')
    expect(result.problems).toEqual([])
    expect(Object.keys(result.entrypoints)).toContain('./recipes')
  })

  test('passes publint', async () => {
    const pkg = JSON.parse(await readFile(join(get().package, 'package.json'), 'utf8')) as object
    const pack = { tarball: Uint8Array.from(await readFile(get().tarball)).buffer }
    const { messages } = await publint({ pack, strict: true })
    expect(messages.map((message) => formatMessage(message, pkg as never))).toEqual([])
  })
})

describe('the type declarations', () => {
  const modules = { node16: 'Node16', nodenext: 'NodeNext', bundler: 'ESNext' }
  test.each(sampleCases(Object.entries(modules), 1))(
    'compile in a strict program with moduleResolution %s',
    async (moduleResolution, module) => {
      const program = { source: USES_TYPES, packages: ['@opentelemetry/api', 'undici'] }
      expect(await compile(moduleResolution, module, program)).toEqual({ stdout: '', code: 0 })
    },
    60_000,
  )

  test('need OpenTelemetry and undici only where they are used', async () => {
    const source = `import { connect } from 'conclave'\nimport { Session } from 'conclave/recipes'
export const session = Session.create(connect({ endpoints: 'a:1' }))\n`
    const program = { source, packages: [] }
    expect(await compile('nodenext', 'NodeNext', program)).toEqual({ stdout: '', code: 0 })
  }, 60_000)

  test('compile subclasses and fakes, and an older grpc-js', async () => {
    const source = `import { registerConclaveResolver } from 'conclave/grpc'
import * as recipes from 'conclave/recipes'
import * as grpc from 'grpc-js-1.10'
export class Settings extends recipes.Config<number> {
  override close(): void { super.close() }
  wait(revision: number) { return this.reached(revision) }
}
type Closing = recipes.ConfigTree<number> | recipes.Partitioner | recipes.Service | recipes.RunningHealthChecks
export const stop = (object: Closing): void => object.close()
export const fake: Pick<recipes.Service, 'close'> = { close() {} }
export const register = (registry: recipes.Registry) => registerConclaveResolver(registry, { grpc })\n`
    const program = { source, packages: ['grpc-js-1.10'] }
    expect(await compile('nodenext', 'NodeNext', program)).toEqual({ stdout: '', code: 0 })
  }, 60_000)

  test('have no internal members', async () => {
    const folder = join(packed.package, 'dist/package/types')
    const files = (await readdir(folder, { recursive: true })).filter((one) => /\.ts$/.test(one))
    const texts = await Promise.all(files.map((file) => readFile(join(folder, file), 'utf8')))
    expect(files.filter((_, index) => texts[index]!.includes('@internal'))).toEqual([])

    const source = `import { compare } from 'conclave'
import { type Coordinator, Queue, type Session } from 'conclave/recipes'
export async function use(app: Coordinator, session: Session) {
  // @ts-expect-error
  await app.drain()
  // @ts-expect-error
  session.waitingKeys
  // @ts-expect-error
  app.client.txn().if(compare('key'))
  // @ts-expect-error
  app.client.txn().then(compare('key').exists())
  // @ts-expect-error
  new Queue(app.client, 'mails', {}, undefined)
}\n`
    const program = { source, packages: [] }
    expect(await compile('node16', 'Node16', program)).toEqual({ stdout: '', code: 0 })
  }, 60_000)
})

interface Program {
  readonly source: string
  /** Installed packages in addition to conclave, its dependencies, and Node's types. */
  readonly packages: readonly string[]
}

/** Compiles a program, and returns the compiler's output. */
async function compile(
  moduleResolution: string,
  module: string,
  { source, packages }: Program,
): Promise<{ stdout: string; code: number | null }> {
  const compilerOptions = { ...STRICT, module, moduleResolution }
  const installed = [
    'protobufjs',
    'eventemitter3',
    '@grpc/grpc-js',
    'pino',
    'node-cron',
    '@types/node',
    ...packages,
  ]
  const at = await packed.program(`types-${programCount++}`, installed, {
    'package.json': '{ "type": "module" }',
    'program.ts': source,
    'tsconfig.json': JSON.stringify({ compilerOptions, include: ['program.ts'] }),
  })
  const { stdout, code } = await runNode([TSC, '-p', at], at)
  return { stdout, code }
}
