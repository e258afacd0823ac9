/**
 * Checks the files in the package, and uses it from ES modules, CommonJS and bundles, with and
 * without the dependencies of the server.
 *
 * Needs `dist`: run `npm run build` first, which `npm test` does by itself.
 */

import { existsSync } from 'node:fs'
import { readFile, rm, writeFile } from 'node:fs/promises'
import { builtinModules } from 'node:module'
import { dirname, join, resolve } from 'node:path'
import { afterAll, beforeAll, describe, expect, test } from '@jest/globals'
import { build } from 'esbuild'
import { Packed, ROOT, runNode } from '../support/packed.js'
import { ProcessCluster } from '../support/processes/process-cluster.js'
import { bundle } from './bundle.js'
import { PROTO_SPY, USES_CLIENT, USES_CLIENT_CJS, USES_SERVER } from './programs.js'

/** Packages that a client needs. */
const CLIENT_PACKAGES = ['@grpc/grpc-js', 'eventemitter3', 'protobufjs']
/** Maximum size in bytes of a bundle that imports one small function. */
const SMALL_BYTES = 3_000

interface PackageJson {
  readonly exports: Readonly<Record<string, string | { types: string; default: string }>>
  readonly bin: Readonly<Record<string, string>>
  readonly dependencies: Readonly<Record<string, string>>
}

let packed: Packed
let cluster: ProcessCluster
let files: string[]
let json: PackageJson
let entryPoints: string[]

beforeAll(async () => {
  ;[packed, cluster] = await Promise.all([Packed.make(), ProcessCluster.start(1)])
  files = await packed.files()
  json = JSON.parse(await readFile(join(packed.package, 'package.json'), 'utf8')) as PackageJson
  entryPoints = Object.keys(json.exports).filter((entryPoint) => entryPoint !== './package.json')
}, 60_000)
afterAll(async () => {
  await cluster?.stop()
  await packed?.remove()
}, 60_000)

describe('the package', () => {
  test('contains documentation, but no tests, sources or .proto files', () => {
    expect(files).toEqual(expect.arrayContaining(['README.md', 'LICENSE', 'NOTICE']))
    const unwanted = files.filter((file) =>
      /\.test\.|^dist\/(test|examples)\/|\.proto$|(?<!\.d)\.ts$|\.tsbuildinfo$/.test(file),
    )
    expect(unwanted).toEqual([])
  })

  test('contains every file of its entry points and commands', () => {
    const named = Object.values(json.exports).flatMap((entryPoint) =>
      typeof entryPoint === 'string' ? [entryPoint] : [entryPoint.types, entryPoint.default],
    )
    const missing = [...named, ...Object.values(json.bin)].filter(
      (path) => !existsSync(join(packed.package, path)),
    )
    expect(missing).toEqual([])
    expect(entryPoints).toEqual([
      '.',
      './recipes',
      './server',
      './raft',
      './testing',
      './grpc',
      './undici',
      './node-cron',
      './opentelemetry',
    ])
  })

  test('has a source map with content for every module', async () => {
    const modules = files.filter((file) => /^dist\/.*\.js$/.test(file))
    expect(modules.length).toBeGreaterThan(100)
    const wrong: string[] = []
    for (const module of modules) {
      const text = await readFile(join(packed.package, `${module}.map`), 'utf8').catch(() => '{}')
      const { sources = [], sourcesContent = [] } = JSON.parse(text) as Record<string, string[]>
      const source = resolve(ROOT, dirname(module), sources[0] ?? 'none')
      if (source !== join(ROOT, module.replace(/^dist\/(.*)\.js$/, '$1.ts'))) wrong.push(module)
      else if (!sourcesContent[0]?.includes('/**')) wrong.push(`${module}: no content`)
    }
    expect(wrong).toEqual([])
  }, 60_000)
})

describe('a program', () => {
  /** A project with all dependencies and peer dependencies. */
  let at: string
  beforeAll(async () => {
    const installed = [...Object.keys(json.dependencies), 'undici']
    at = await packed.program('program', installed, {
      'client.mjs': USES_CLIENT,
      'client.cjs': USES_CLIENT_CJS,
    })
  })
  const names = () => entryPoints.map((entryPoint) => entryPoint.replace(/^\./, 'conclave'))

  test('can import every entry point', async () => {
    const code = `for (const name of ${JSON.stringify(names())})
      console.log(Object.keys(await import(name)).length > 0)`
    const { stdout, stderr } = await runNode(['--input-type=module', '-e', code], at)
    expect({ stdout, stderr }).toEqual({ stdout: 'true\n'.repeat(entryPoints.length), stderr: '' })
  })

  test('can require every entry point, so none has top-level await', async () => {
    const code = `for (const name of ${JSON.stringify(names())})
      console.log(Object.keys(require(name)).length > 0)`
    const { stdout, stderr } = await runNode(['--no-warnings', '-e', code], at)
    expect({ stdout, stderr }).toEqual({ stdout: 'true\n'.repeat(entryPoints.length), stderr: '' })
  })

  test('can use a cluster from CommonJS and exits', async () => {
    const [endpoint] = cluster.endpoints
    const output = await runNode(['--no-warnings', 'client.cjs', endpoint!], at)
    expect(output).toEqual({ stdout: 'works\n', stderr: '', code: 0 })
  })
})

describe('a bundled server with its data on disk', () => {
  /** Bundles the program into a directory where these packages are installed. */
  async function bundleServer(name: string, packages: readonly string[]): Promise<string> {
    const files = { 'server.mjs': USES_SERVER }
    const source = await packed.program(`${name}-source`, Object.keys(json.dependencies), files)
    const at = await packed.program(name, packages, {})
    await rm(join(at, 'node_modules/conclave'), { recursive: true })
    await build({
      entryPoints: [join(source, 'server.mjs')],
      bundle: true,
      platform: 'node',
      format: 'esm',
      logLevel: 'error',
      outfile: join(at, 'server.mjs'),
    })
    return at
  }

  test('works if the packages with native code are installed beside it', async () => {
    const at = await bundleServer('native', ['lmdb', 'fs-native-extensions'])
    const output = await runNode(['server.mjs'], at)
    expect(output).toEqual({ stdout: 'works\n', stderr: '', code: 0 })
  }, 60_000)

  test('says which packages to install if they are missing', async () => {
    const { stderr, code } = await runNode(['server.mjs'], await bundleServer('no-native', []))
    expect(stderr).toContain('Install lmdb and fs-native-extensions where the program runs')
    expect(code).toBe(1)
  }, 60_000)
})

describe('a client', () => {
  let at: string
  beforeAll(async () => {
    at = await packed.program('light', CLIENT_PACKAGES, {
      'client.mjs': USES_CLIENT,
      'client.cjs': USES_CLIENT_CJS,
      'spy.cjs': PROTO_SPY,
    })
    await rm(join(at, 'node_modules/conclave/dist/server'), { recursive: true })
  })

  test('works without the dependencies of the server, reads no .proto file, and exits', async () => {
    const args = ['--require', './spy.cjs', 'client.mjs', cluster.endpoints[0]!]
    const output = await runNode(args, at)
    expect(output).toEqual({
      stdout: 'watched works\nstill works\nopened []\n',
      stderr: '',
      code: 0,
    })
  })

  test('works as a single-file bundle without any packages', async () => {
    const { code, imports } = await bundle(join(at, 'client.mjs'))
    expect(imports.filter((one) => !builtinModules.includes(one.replace(/^node:/, '')))).toEqual([])
    const alone = await packed.program('alone', [], {})
    await rm(join(alone, 'node_modules'), { recursive: true })
    await writeFile(join(alone, 'bundle.mjs'), code)
    const output = await runNode(['bundle.mjs', cluster.endpoints[0]!], alone)
    expect(output).toEqual({ stdout: 'watched works\nstill works\n', stderr: '', code: 0 })
  }, 60_000)

  test.each([
    ['esm', 'client.mjs', 'watched works\nstill works\n'],
    ['cjs', 'client.cjs', 'works\n'],
  ] as const)(
    'works as an esbuild bundle in the format %s',
    async (format, program, stdout) => {
      const alone = await packed.program(`esbuild-${format}`, [], {})
      await rm(join(alone, 'node_modules'), { recursive: true })
      const outfile = join(alone, program)
      await build({
        entryPoints: [join(at, program)],
        bundle: true,
        platform: 'node',
        format,
        logLevel: 'error',
        outfile,
      })
      const output = await runNode([program, cluster.endpoints[0]!], alone)
      expect(output).toEqual({ stdout, stderr: '', code: 0 })
    },
    60_000,
  )

  test('allows bundlers to drop unused code', async () => {
    await writeFile(
      join(at, 'small.mjs'),
      `import { randomId } from 'conclave'\nconsole.log(randomId)\n`,
    )
    const { code, imports, modules } = await bundle(join(at, 'small.mjs'))
    expect(modules.filter((id) => /grpc|protobuf|generated/.test(id))).toEqual([])
    expect(imports).toEqual([])
    expect(code.length).toBeLessThan(SMALL_BYTES)
  }, 60_000)
})
