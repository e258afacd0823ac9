/** Compiles documentation examples and runs them on a cluster in this process. */

import { execFile } from 'node:child_process'
import { mkdirSync, mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { promisify } from 'node:util'
import { afterAll, afterEach, beforeAll, expect, jest, test } from '@jest/globals'
import { type Cluster, startCluster } from '../../../server/index.js'
import { ENTRY_POINTS } from './entry-points.js'
import { fixture, resetFixture } from './fixture.js'

const root = resolve('.')

/** Functions that examples use without defining them, with their declarations. */
const GIVEN = {
  declaration: `declare function writeReport(report: {
    readonly token: number
    readonly signal: AbortSignal
  }): Promise<void>`,
  values: { writeReport: async () => {} },
}

/** Declarations for examples in doc comments, which are not run. */
const GIVEN_IN_COMMENTS = `declare const client: import('conclave').Client
declare const lease: import('conclave').Lease
declare const session: import('conclave/recipes').Session
declare const lock: import('conclave/recipes').Lock
declare function schedule(options: { signal: AbortSignal; token: number }): Promise<void>
declare function stopWorking(): void
declare function stopEverything(reason: unknown): void`

/** Modules that replace the entry points, so that examples use the test cluster. */
const STAND_INS: Readonly<Record<string, string>> = {
  conclave: 'test/support/docs/conclave.ts',
  'conclave/recipes': 'test/support/docs/recipes.ts',
  'conclave/dashboard': 'dashboard/index.ts',
  'conclave/server': 'test/support/docs/server.ts',
  'conclave/raft': 'server/replica/index.ts',
  'conclave/testing': 'testing/index.ts',
  'conclave/grpc': 'recipes/adapters/grpc/grpc-resolver.ts',
  'conclave/undici': 'recipes/adapters/undici/undici-dispatcher.ts',
  'conclave/node-cron': 'recipes/adapters/node-cron/node-cron.ts',
  'conclave/nestjs': 'recipes/adapters/nestjs/index.ts',
  'conclave/fastify': 'recipes/adapters/fastify/fastify.ts',
  'conclave/opentelemetry': 'client/opentelemetry.ts',
}

/** A documentation example. */
export interface Example {
  /** File and line. */
  readonly at: string
  readonly code: string
  readonly runs: boolean
}

/** Returns the blocks marked `ts` or `js` in a Markdown file. */
export function examplesOf(document: string): Example[] {
  const text = readFileSync(join(root, document), 'utf8')
  const blocks = text.matchAll(/^```[jt]s( compile-only)?\n([\s\S]*?)^```$/gm)
  return [...blocks].map(({ index, 1: mark, 2: code }) => ({
    at: `${document}:${text.slice(0, index).split('\n').length}`,
    code: code!,
    runs: mark === undefined,
  }))
}

/**
 * Defines tests that compile all examples together and run those that are not marked
 * `compile-only`.
 */
export function testExamples(examples: readonly Example[]): void {
  let directory: string
  let cluster: Cluster

  beforeAll(async () => {
    directory = mkdtempSync(join(tmpdir(), 'conclave-docs-'))
    // Link the installed packages, because some examples import them.
    symlinkSync(join(root, 'node_modules'), join(directory, 'node_modules'))
    cluster = await startCluster({ size: 1, storage: 'memory', sockets: false })
    Object.assign(fixture, { endpoints: cluster.endpoints, transport: cluster.transport })
    Object.assign(globalThis, GIVEN.values)
    jest.spyOn(console, 'log').mockImplementation(() => {})
  })
  afterEach(resetFixture)
  afterAll(async () => {
    jest.restoreAllMocks()
    await cluster?.stop()
    rmSync(directory, { recursive: true, force: true })
  })

  test('compile', async () => {
    const at = join(directory, 'compile')
    mkdirSync(at)
    const name = (i: number) => `example${i}.ts`
    for (const [i, { code }] of examples.entries())
      writeFileSync(join(at, name(i)), `${code}\nexport {}\n`)
    writeFileSync(join(at, 'package.json'), '{ "type": "module" }\n')
    writeFileSync(join(at, 'given.d.ts'), `${GIVEN.declaration}\n${GIVEN_IN_COMMENTS}\n`)
    const paths = Object.entries(ENTRY_POINTS).map(([entryPoint, file]) => [
      entryPoint,
      [join(root, file)],
    ])
    const compilerOptions = {
      noEmit: true,
      rootDir: '/',
      typeRoots: [join(root, 'node_modules/@types')],
      noUnusedLocals: false,
      experimentalDecorators: true,
      verbatimModuleSyntax: false,
      paths: {
        ...Object.fromEntries(paths),
        'node-cron': [join(root, 'node_modules/node-cron/dist/node-cron.d.ts')],
        '@opentelemetry/api': [join(root, 'node_modules/@opentelemetry/api/build/src/index.d.ts')],
      },
    }
    const project = { extends: join(root, 'tsconfig.json'), include: [at], compilerOptions }
    writeFileSync(join(at, 'tsconfig.json'), JSON.stringify(project))
    const tsc = join(root, 'node_modules/typescript/bin/tsc')
    const { stdout } = await promisify(execFile)(process.execPath, [tsc, '-p', at]).catch(
      (error: { stdout: string }) => error,
    )
    const named = stdout.replace(/\S*example(\d+)\.ts/g, (_, i) => examples[Number(i)]!.at)
    expect(named).toBe('')
  }, 120_000)

  const running = examples.filter(({ runs }) => runs)
  test.each(running)('run: $at', async ({ at, code }) => {
    const file = join(directory, `${at.replace(/\W/g, '-')}.ts`)
    const placed = code.replace(/(from\s+')(conclave[^']*)'/g, (_, from, entryPoint) => {
      const standIn = STAND_INS[entryPoint]
      if (standIn === undefined)
        throw new Error(`${at} imports '${entryPoint}', which is not an entry point`)
      return `${from}${join(root, standIn)}'`
    })
    writeFileSync(file, placed)
    await import(file)
  })
}
