/**
 * Checks the files in the package, and uses it from ES modules, CommonJS and bundles, with and
 * without the dependencies of the server.
 *
 * Needs `dist`: run `npm run build` first, which `npm test` does by itself.
 */

import { existsSync } from 'node:fs'
import { cp, mkdir, readdir, readFile, rm, writeFile } from 'node:fs/promises'
import { builtinModules } from 'node:module'
import { dirname, join } from 'node:path'
import { afterAll, beforeAll, describe, expect, test } from '@jest/globals'
import { build } from 'esbuild'
import { Packed, ROOT, runNode, runProgram } from '../support/packed.js'
import { ProcessCluster } from '../support/processes/process-cluster.js'
import { testWithTools } from '../support/skip.js'
import { bundle } from './bundle.js'
import { PROTO_SPY, USES_CLIENT, USES_CLIENT_CJS, USES_DASHBOARD, USES_SERVER } from './programs.js'

/** Packages that a client needs. */
const CLIENT_PACKAGES = ['@grpc/grpc-js', 'eventemitter3', 'protobufjs']
/** Maximum size in bytes of a bundle that imports only the error class. */
const SMALL_BYTES = 30_000
/** The comment that the bundler puts before a file of another package. */
const INCLUDED_FILE = /^\/\/ .*node_modules\/((?:@[^/]+\/)?[^/]+)/gm
const EXPORTS_ALL = `export * from 'conclave'\nexport * from 'conclave/recipes'`

interface PackageJson {
  readonly exports: Readonly<Record<string, unknown>>
  readonly bin: { readonly conclave: string }
  readonly dependencies: Readonly<Record<string, string>>
}

let packed: Packed
let light: Packed
let cluster: ProcessCluster
let json: PackageJson
let entryPoints: string[]

beforeAll(async () => {
  ;[packed, light, cluster] = await Promise.all([
    Packed.make(),
    Packed.make('conclave-client'),
    ProcessCluster.start(1),
  ])
  json = JSON.parse(await readFile(join(packed.package, 'package.json'), 'utf8')) as PackageJson
  entryPoints = Object.keys(json.exports).filter((entryPoint) => entryPoint !== './package.json')
}, 60_000)
afterAll(async () => {
  await cluster?.stop()
  await packed?.remove()
  await light?.remove()
}, 60_000)

/** Writes a file, and returns its path. */
async function write(directory: string, name: string, text: string): Promise<string> {
  await writeFile(join(directory, name), text)
  return join(directory, name)
}

describe.each(['conclave', 'conclave-client'])('the package %s', (name) => {
  const get = () => (name === 'conclave' ? packed : light)
  const read = (file: string) => readFile(join(get().package, file), 'utf8')

  test('contains its license, but no tests and no sources other than examples', async () => {
    const files = await get().files()
    expect(files).toEqual(expect.arrayContaining(['README.md', 'LICENSE', 'NOTICE']))
    const unwanted =
      /\.test\.|^dist\/(?!package\/|server\/cli\/main)|^(?!examples\/).*(?<!\.d)\.ts$/
    expect(files.filter((file) => unwanted.test(file))).toEqual([])
  })

  test('has the license and a CycloneDX entry of every package whose code it includes', async () => {
    const licenses = await read('dist/package/vendor/LICENSES.txt')
    const included = new Set<string>()
    for (const file of await get().files())
      if (/\.c?js$/.test(file))
        for (const [, one] of (await read(file)).matchAll(INCLUDED_FILE)) included.add(one!)
    expect(included).toContain(name === 'conclave' ? 'jose' : '@grpc/grpc-js')
    // The dashboard's page is compressed.
    for (const one of ['preact', '@preact/signals']) included.add(one)
    expect([...included].filter((one) => !licenses.includes(`${one} `))).toEqual([])
    const bill = JSON.parse(await read('dist/package/bom.cdx.json'))
    expect(bill).toMatchObject({ bomFormat: 'CycloneDX', metadata: { component: { name } } })
    const purls: string[] = bill.components.map(({ purl }: { purl: string }) => purl)
    const isListed = (one: string) =>
      purls.some((purl) => purl.includes(`/${one.replace('@', '%40')}@`))
    expect([...included].filter((one) => !isListed(one))).toEqual([])
    // CVE-2026-48069.
    expect(purls.join()).not.toMatch(/grpc-js@1\.(13\.[0-4]|14\.[0-3])\b/)
  })

  test.each(['esm', 'cjs'])(
    'has the queue and cron in a file of that name, as %s',
    async (format) => {
      const files = (await get().files()).filter((file) => file.includes(`package/${format}/`))
      for (const [source, word] of [
        ['queue/queue.js', 'queue'],
        ['cron/cron.js', 'cron'],
      ] as const) {
        const texts = await Promise.all(files.map(read))
        expect(files.filter((_, i) => texts[i]!.includes(`recipes/${source}\n`))).toEqual([
          expect.stringMatching(`/recipes-.*${word}`),
        ])
      }
    },
  )

  test('serves the dashboard as ES modules, as CommonJS and in a bundle', async () => {
    const files = { 'main.cjs': USES_DASHBOARD.replaceAll("('conclave", `('${name}`) }
    const at = await get().program('dashboard', CLIENT_PACKAGES, files)
    const [source, outfile] = [join(at, 'main.cjs'), join(at, 'bundle.cjs')]
    await build({ entryPoints: [source], bundle: true, platform: 'node', outfile })
    for (const args of [[source], ['--no-experimental-require-module', source], [outfile]]) {
      const output = await runNode(['--no-warnings', ...args, cluster.endpoints[0]!], at)
      expect(output).toEqual({ stdout: '200\n200\n', stderr: '', code: 0 })
    }
  }, 60_000)

  test('has no link to a file that it lacks', async () => {
    const broken: string[] = []
    for (const page of await get().files())
      if (page.endsWith('.md'))
        for (const [, target] of (await read(page)).matchAll(/\]\((?!\w+:)([^)#\s]+)/g))
          if (!existsSync(join(get().package, dirname(page), target!)))
            broken.push(`${page}: ${target}`)
    expect(broken).toEqual([])
  })

  test('has all entry points, except those of the server in the client', async () => {
    const { exports } = JSON.parse(await read('package.json')) as PackageJson
    const adapters = ['./grpc', './undici', './node-cron', './nestjs', './fastify']
    const client = ['.', './recipes', './dashboard', './opentelemetry', ...adapters]
    const server = name === 'conclave' ? ['./server', './raft', './testing'] : []
    expect(Object.keys(exports).sort()).toEqual([...client, ...server, './package.json'].sort())
  })
})

describe('both packages in one program', () => {
  test('work together, for the compiler and at run time', async () => {
    const installed = [...Object.keys(json.dependencies), 'undici', '@types/node']
    const source = await readFile(join(ROOT, 'test/packaging/project/copies.mts'), 'utf8')
    const at = await packed.program('copies', installed, { 'copies.mts': source })
    await cp(light.package, join(at, 'node_modules/conclave-client'), { recursive: true })
    const tsc = [join(ROOT, 'node_modules/typescript/bin/tsc'), '--strict', '--skipLibCheck']
    const compiled = await runNode(
      [...tsc, '--module', 'nodenext', '--types', 'node', 'copies.mts'],
      at,
    )
    expect(compiled).toEqual({ stdout: '', stderr: '', code: 0 })
    expect(await runNode(['copies.mjs'], at)).toEqual({ stdout: 'ok\n', stderr: '', code: 0 })
  })
})

describe('a program', () => {
  /** A project with all dependencies and peer dependencies. */
  let at: string
  beforeAll(async () => {
    const installed = [
      ...Object.keys(json.dependencies),
      'undici',
      '@nestjs/common',
      '@nestjs/core',
      'rxjs',
    ]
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

  test('finds the same names in the ES modules as in the CommonJS files', async () => {
    const code = `for (const name of ${JSON.stringify(names())})
      import(name).then((imported) => {
        const file = require.resolve(name).replace(/esm(.\\w[\\w-]*)\\.js$/, 'cjs$1.cjs')
        const list = (exports) => Object.keys(exports).sort().join()
        console.log(file.endsWith('.cjs') && list(imported) === list(require(file)))
      })`
    const { stdout, stderr } = await runNode(['--no-warnings', '-e', code], at)
    expect({ stdout, stderr }).toEqual({ stdout: 'true\n'.repeat(entryPoints.length), stderr: '' })
  })

  test('gets the same copy from require and import', async () => {
    const code = `for (const name of ${JSON.stringify(names())}) {
      const required = require(name)
      import(name).then((imported) =>
        console.log(Object.keys(imported).every((key) => imported[key] === required[key])))
    }`
    const { stdout, stderr } = await runNode(['--no-warnings', '-e', code], at)
    expect({ stdout, stderr }).toEqual({ stdout: 'true\n'.repeat(entryPoints.length), stderr: '' })
  })

  test('loads few files for the client and the recipes, which keeps its start short', async () => {
    const { metafile } = await build({
      stdin: { contents: EXPORTS_ALL, resolveDir: at },
      bundle: true,
      platform: 'node',
      write: false,
      metafile: true,
    })
    const own = Object.keys(metafile.inputs).filter((id) => id.includes('node_modules/conclave/'))
    expect(own.length).toBeGreaterThan(0)
    expect(own.length).toBeLessThan(30)
  })

  test('sees the names of functions and classes in stack traces', async () => {
    const code = `import { Mutex } from 'conclave/recipes'\nnew Mutex()`
    const { stderr } = await runNode(['--input-type=module', '-e', code], at)
    expect(stderr).toMatch(/at chooseSessions \(.*\n.*at SessionScope\.on [\s\S]*at new Mutex /)
  })

  test('can run the command, which reads YAML and starts itself for a Procfile', async () => {
    const main = join(at, 'node_modules/conclave', json.bin.conclave)
    await write(at, 'Procfile', 'one: etcd --config-file wrong.yml\n')
    await write(at, 'wrong.yml', 'name: [\n')
    const args = [main, 'proc', '-rpc-server=false', 'start']
    const { stdout } = await runProgram(process.execPath, args, { cwd: at, env: {} })
    expect(stdout).toMatch(/wrong\.yml.*line/)
  })

  test('can use a cluster from CommonJS and exits', async () => {
    const [endpoint] = cluster.endpoints
    const output = await runNode(['--no-warnings', 'client.cjs', endpoint!], at)
    expect(output).toEqual({ stdout: 'works\n', stderr: '', code: 0 })
  })
})

describe('the command get', () => {
  /** Runs it in a project that has only the one package which it loads. */
  async function runGet(at: string, ...nodeFlags: string[]) {
    const main = join(at, 'node_modules/conclave', json.bin.conclave)
    const args = [...nodeFlags, main, '--endpoints', cluster.endpoints[0]!, 'get', 'missing']
    return runProgram(process.execPath, args, { cwd: at, env: { TMPDIR: join(at, 'tmp') } })
  }

  test('loads no recipe and no member, and caches its code only in the package', async () => {
    const spy = `process.on('exit', () => console.log(Object.keys(require.cache).join('\\n')))`
    const at = await packed.program('get', ['eventemitter3'], { 'spy.cjs': spy })
    await mkdir(join(at, 'tmp'))
    const { stdout, ...rest } = await runGet(at, '--require', './spy.cjs')
    expect(rest).toEqual({ stderr: '', code: 0 })
    const files = stdout.trim().split('\n')
    const code = await Promise.all(files.map((file) => readFile(file, 'utf8')))
    const sources = code.join('\n').match(/(?<=^\/\/ dist\/).*/gm)!
    expect(sources).toContain('client/client.js')
    const unused = /^(recipes\/(coordinator|cron|locks|queue)|server\/(member|state))\//
    expect(sources.filter((path) => unused.test(path))).toEqual([])
    expect(await readdir(join(at, 'tmp'))).toEqual([])
    expect(await readdir(join(at, 'node_modules/conclave/dist/compile-cache'))).toHaveLength(1)
  })

  testWithTools(
    { root: process.getuid?.() === 0 },
    "leaves nothing in another user's package",
    async () => {
      const at = await packed.program('get-as-root', ['eventemitter3'], {})
      await runProgram('chown', ['-R', '65534', at], { cwd: at })
      expect(await runGet(at)).toEqual({ stdout: '', stderr: '', code: 0 })
      expect(await runProgram('find', ['.', '!', '-uid', '65534'], { cwd: at })).toMatchObject({
        stdout: '',
        code: 0,
      })
    },
  )

  test('works if it cannot write its cache', async () => {
    const at = await packed.program('get-uncached', ['eventemitter3'], {})
    await write(at, 'node_modules/conclave/dist/compile-cache', 'not a folder')
    expect(await runGet(at)).toEqual({ stdout: '', stderr: '', code: 0 })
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
    await rm(join(at, 'node_modules/conclave/dist/package/esm/server.js'))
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
    ['esm', 'client.cjs', 'works\n'],
  ] as const)(
    'works as an esbuild bundle in the format %s, from %s',
    async (format, program, stdout) => {
      const alone = await packed.program(`esbuild-${format}-${program}`, [], {})
      await rm(join(alone, 'node_modules'), { recursive: true })
      const outfile = join(alone, format === 'esm' ? 'bundle.mjs' : 'bundle.cjs')
      await build({
        entryPoints: [join(at, program)],
        bundle: true,
        platform: 'node',
        format,
        logLevel: 'error',
        outfile,
      })
      const output = await runNode([outfile, cluster.endpoints[0]!], alone)
      expect(output).toEqual({ stdout, stderr: '', code: 0 })
    },
    60_000,
  )

  test('allows bundlers to drop unused code', async () => {
    await writeFile(
      join(at, 'small.mjs'),
      `import { ConclaveError } from 'conclave'\nconsole.log(ConclaveError)\n`,
    )
    const { code, imports, modules } = await bundle(join(at, 'small.mjs'))
    expect(modules.filter((id) => /grpc|protobuf|generated/.test(id))).toEqual([])
    expect(imports).toEqual(['node:util'])
    expect(code.length).toBeLessThan(SMALL_BYTES)
  }, 60_000)
})
