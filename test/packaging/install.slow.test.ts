/**
 * Installs the packages into new projects outside the repository, with the commands of
 * `docs/reference/installing.md`, and runs programs and test runners there.
 *
 * Needs `dist`: run `npm run build` first. Clones have the last commit, not the working files.
 */

import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { existsSync } from 'node:fs'
import { cp, mkdir, mkdtemp, readdir, readFile, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { basename, delimiter, dirname, join } from 'node:path'
import { afterAll, beforeAll, describe, expect, jest, test } from '@jest/globals'
import { byDepth, IS_FULL } from '../support/depth.js'
import { Packed, ROOT, runProgram } from '../support/packed.js'
import { findConsecutivePorts } from '../support/processes/consecutive-ports.js'
import { getRegistryEnvironment } from '../support/processes/environment.js'
import { ProcessCluster, waitFor } from '../support/processes/process-cluster.js'
import { describeWithTools, REGISTRY, testWithTools } from '../support/skip.js'
import { findTool } from '../support/tools/find-tool.js'
import { LOCKS_ON_DISK, LOCKS_WITH_CLIENT } from './programs.js'

const COMMAND_MS_MAX = 600_000
jest.setTimeout(2 * COMMAND_MS_MAX)

/** Node 26 brings npm 11. npm 12 runs no script of a dependency. */
const NPMS = {
  'npm 11': findTool('npm', 'NPM_BIN'),
  ...(IS_FULL && { 'npm 12': process.env['NPM12_BIN'] }),
}
const MANAGERS = {
  // In a full run, the test of the tutorial installs the package file with npm 11.
  npm: NPMS['npm 12'] ?? 'npm',
  pnpm: findTool('pnpm', 'PNPM_BIN'),
  yarn: findTool('yarn4', 'YARN4_BIN'),
}
type Manager = keyof typeof MANAGERS
const OTHER_MANAGERS = byDepth<Manager[]>([], ['pnpm', 'yarn'])

const TEST_TOOLS = [
  ...['jest@30.5.2', 'typescript@5.9.3'],
  ...byDepth([], ['ts-jest@29.4.15', 'vitest@4.1.12']),
  ...['@types/jest@30.0.0', '@types/node@26.6.13', 'undici@8.14.1', '@opentelemetry/api@1.9.1'],
]
/** The oldest versions that our ranges allow, which the project with npm asks for itself. */
const OLDEST = Object.entries<string>(
  JSON.parse(await readFile('package.json', 'utf8')).dependencies,
).map(([name, range]) => `${name}@${/[\d.]+/.exec(range)![0]}`)
/** The settings of a new NestJS project. */
const NEST_JEST = {
  moduleFileExtensions: ['js', 'json', 'ts'],
  testRegex: '.*\\.spec\\.ts$',
  transform: { '^.+\\.(t|j)s$': 'ts-jest' },
  testEnvironment: 'node',
}

/** A test for Vitest, whose fake timers also replace those of `node:timers`. */
const WITH_FAKE_TIMERS = `import { expect, test, vi } from 'vitest'
vi.useFakeTimers()
test('waits for a lock', async () => {
  const { app, stop } = await (await import('conclave/testing')).startTestCoordinator()
  const lock = await app.lock('a')
  await expect(app.lock('a', { waitMs: 10 })).rejects.toMatchObject({ code: 'busy' })
  await lock.release()
  await stop()
}, 30_000)`

/** Holds the projects, and the folder `conclave` with both package files. */
let directory: string
let env: NodeJS.ProcessEnv

/** Runs a program, and returns its standard output. @throws with all output if it fails. */
async function run(cwd: string, program: string, ...args: string[]): Promise<string> {
  const output = await runProgram(program, args, { cwd, env, timeout: COMMAND_MS_MAX })
  if (output.code === 0) return output.stdout
  throw new Error(`${program} ${args.join(' ')} failed:\n${output.stdout}${output.stderr}`)
}

async function writeFiles(at: string, files: Record<string, string | object>): Promise<void> {
  await mkdir(at, { recursive: true })
  for (const [name, content] of Object.entries(files))
    await writeFile(join(at, name), typeof content === 'string' ? content : JSON.stringify(content))
}

async function createProject(parent = directory): Promise<string> {
  const at = await mkdtemp(join(parent, 'project-'))
  await writeFiles(at, { 'package.json': {} })
  return at
}

/** Creates a project, and installs a package file with the command that the manual gives. */
async function install(manager: Manager, name: string): Promise<string> {
  const page = await readFile('docs/reference/installing.md', 'utf8')
  const [, args] = new RegExp(`^${manager} (.*/${name}-\\d.*)`, 'm').exec(page)!
  const at = await createProject()
  await run(at, MANAGERS[manager]!, ...args!.split(' '))
  return at
}

/** Runs a program as the package manager's users do. Yarn has no `node_modules`. */
async function runIn(at: string, manager: Manager, source: string, ...args: string[]) {
  await writeFiles(at, { 'main.mjs': source })
  if (manager === 'yarn') return run(at, MANAGERS.yarn!, 'node', 'main.mjs', ...args)
  return run(at, process.execPath, 'main.mjs', ...args)
}

/** Returns the lines of a page's first code block in this language that contains the text. */
async function readBlock(page: string, language: string, text: string): Promise<string[]> {
  const pattern = new RegExp(`^ *\`{3}${language}\\b.*\\n([^]*?)\\n *\`{3}$`, 'gm')
  const blocks = [...(await readFile(page, 'utf8')).matchAll(pattern)].map(([, block]) => block!)
  return blocks.find((block) => block.includes(text))!.split('\n')
}

/** Returns the commands with which a page installs conclave from the clone. */
async function readInstallation(page: string): Promise<string[]> {
  const lines = await readBlock(page, 'sh', '../conclave')
  return lines.filter((line) => line.startsWith('npm ')).map((line) => line.replace(/ +#.*/, ''))
}

/** Runs the README's program with the README's last command, until it has done its work. */
async function expectReadmeProgramToWork(at: string, PATH: string): Promise<void> {
  const source = (await readBlock('README.md', 'js', 'Coordinator')).join('\n')
  const end = `const { log } = console, seen = new Set()
    console.log = (line) => {
      log(line)
      if (seen.add(line.includes('leads')).size === 2) process.exit()
    }`
  const program = `${end}\n${source.replace('listen(0)', "listen(0, '127.0.0.1')")}`
  await writeFiles(at, { 'service.mjs': program })
  const line = (await readBlock('README.md', 'sh', 'conclave up')).at(-1)!
  const port = await findConsecutivePorts(6)
  const output = await runLines(at, PATH, [line.replace(' up ', ` up --port=${port} `)])
  expect(output).toMatch(/order 7 locked, token \d+\n/)
}

function runLines(at: string, PATH: string, lines: readonly string[]): Promise<string> {
  return run(at, 'env', `PATH=${PATH}`, 'sh', '-ec', lines.join('\n'))
}

async function measureInstalledBytes(at: string): Promise<number> {
  return Number.parseInt(await run(at, 'du', '-sk', 'node_modules'), 10) * 1024
}

describeWithTools(REGISTRY, 'installing', () => {
  beforeAll(async () => {
    directory = await mkdtemp(join(tmpdir(), 'conclave-install-'))
    // npm passes its own settings to the scripts that it runs, such as this test.
    const variables = Object.entries(getRegistryEnvironment()).filter(
      ([name]) => !/^npm_(?!config)/.test(name),
    )
    env = Object.fromEntries(variables)
    delete env['npm_config_local_prefix']
    delete env['CI']
    env['npm_config_audit'] = 'false'
    env['YARN_NPM_REGISTRY_SERVER'] = (await run(ROOT, 'npm', 'config', 'get', 'registry')).trim()
    env['YARN_ENABLE_TELEMETRY'] = '0'
    env['YARN_ENABLE_IMMUTABLE_INSTALLS'] = '0'
    env['YARN_GLOBAL_FOLDER'] = join(directory, 'yarn')
    for (const packed of await Promise.all([Packed.make(), Packed.make('conclave-client')])) {
      await cp(packed.tarball, join(directory, 'conclave', basename(packed.tarball)))
      await packed.remove()
    }
  })
  afterAll(() => rm(directory, { recursive: true, force: true }))

  test.each(['guide/getting-started.md', 'reference/installing.md'])(
    'docs/%s links the clone as the README does',
    async (page) => {
      expect(await readInstallation(`docs/${page}`)).toEqual(await readInstallation('README.md'))
    },
  )

  for (const [name, npm] of Object.entries(NPMS))
    describeWithTools({ [name]: npm }, `beside a fresh clone, with ${name}`, () => {
      let parent: string
      let PATH: string
      beforeAll(async () => {
        parent = await mkdtemp(join(directory, 'clone-'))
        PATH = `${dirname(npm!)}${delimiter}${env['PATH']}`
        await run(parent, 'git', 'clone', '--quiet', ROOT, 'conclave')
      })

      test('npm pack names the remedy, and writes no file', async () => {
        const at = await createProject(parent)
        await expect(runLines(at, PATH, ['npm pack ../conclave'])).rejects.toThrow(
          /Could not build conclave.* Run `npm ci/,
        )
        expect(await readdir(at)).toEqual(['package.json'])
      })

      test("the README's commands run its program", async () => {
        const at = await createProject(parent)
        await runLines(at, PATH, await readInstallation('README.md'))
        await expectReadmeProgramToWork(at, PATH)
      })

      if (name === 'npm 12')
        test('a package file that is installed for the whole system runs a member with users', async () => {
          const at = await createProject(parent)
          const [build, pack] = await readInstallation('docs/guide/nestjs.md')
          expect(build).toBe((await readInstallation('README.md'))[0])
          const [add] = await readBlock('docs/operations/deployment/systemd.md', 'sh', '.tgz')
          const lines = [pack!, add!.replace('sudo ', '').replace('/usr/local', 'system')]
          // The test before has built the clone, unless this one runs alone.
          if (!existsSync(join(parent, 'conclave/dist'))) lines.unshift(build!)
          await runLines(at, PATH, lines)
          const up = ['up', '--size=1', `--port=${await findConsecutivePorts(2)}`, '--']
          const command = join(at, 'system/bin/conclave')
          expect(await run(at, command, ...up, command, 'user', 'add', 'a:b')).toMatch(/created/)
        })
    })

  describe('conclave with npm', () => {
    let at: string
    let installedBytes: number
    let spec: string
    beforeAll(async () => {
      at = await install('npm', 'conclave')
      installedBytes = await measureInstalledBytes(at)
      await run(at, 'npm', 'install', '--save-dev', ...TEST_TOOLS, ...OLDEST)
      spec = await readFile('test/packaging/project/lock.spec.ts', 'utf8')
    })

    /** Runs a test runner in a new folder of the project. It must pass, and exit by itself. */
    async function runTests(node: string, runner: string, files: Record<string, string | object>) {
      const folder = await mkdtemp(join(at, 'tests-'))
      await writeFiles(folder, files)
      await run(folder, node, ...join(at, 'node_modules', runner).split(' '))
    }

    test('takes less than 65 MB', () => expect(installedBytes).toBeLessThan(65e6))

    test.each(['@grpc/grpc-js', 'node-cron'])(
      'shares the oldest allowed %s with the project',
      async (name) => {
        const { packages } = JSON.parse(await readFile(join(at, 'package-lock.json'), 'utf8'))
        const path = `node_modules/${name}`
        expect(Object.keys(packages).filter((one) => one.endsWith(path))).toEqual([path])
        expect(OLDEST).toContain(`${name}@${packages[path].version}`)
      },
    )

    test('`conclave up` prints an address that serves the dashboard', async () => {
      const args = ['conclave', 'up', '--size=1', `--port=${await findConsecutivePorts(2)}`]
      // The cluster ends with this program, and so with the test's end of the pipe.
      const program = ['--', 'node', '-e', 'process.stdin.resume()']
      const child = spawn('npx', ['--yes=false', ...args, ...program], { cwd: at, env })
      const closed = once(child, 'close')
      let output = ''
      child.stderr.on('data', (chunk) => {
        output += chunk
      })
      try {
        await waitFor('the cluster', () => output.includes('conclave: ready'))
        const [, url] = /dashboard at (\S+)/.exec(output)!
        const [, script] = /src="([^"]+\.js)"/.exec(await (await fetch(url!)).text())!
        expect(await (await fetch(new URL(script!, url))).text()).toContain('Locks and leaders')
      } finally {
        child.stdin.end()
        await closed
      }
    })

    test('runs a cluster on disk', async () => {
      await writeFiles(at, { 'disk.mjs': LOCKS_ON_DISK })
      expect(await run(at, process.execPath, 'disk.mjs', 'data')).toBe('locked\n')
    })

    // NestJS 10 sets `commonjs`, and NestJS 11 `nodenext`.
    const modules = [{ module: 'commonjs' }, { module: 'nodenext', isolatedModules: true }]
    for (const module of byDepth([], modules)) {
      test(`works in ts-jest with ${module.module}`, () => {
        return runTests(process.execPath, 'jest/bin/jest.js', {
          'package.json': { jest: NEST_JEST },
          'tsconfig.json': { compilerOptions: { target: 'ES2021', skipLibCheck: true, ...module } },
          'lock.spec.ts': spec,
        })
      })
    }

    test('works in Jest without any settings, in two files of one process', async () => {
      await writeFiles(at, { 'lock.ts': spec })
      const flags = ['--strict', '--module', 'node16', '--target', 'es2022']
      await run(at, process.execPath, 'node_modules/typescript/bin/tsc', ...flags, 'lock.ts')
      const code = await readFile(join(at, 'lock.js'), 'utf8')
      const files = { 'package.json': {}, 'a.test.js': code, 'b.test.js': code }
      await runTests(process.execPath, 'jest/bin/jest.js --runInBand', files)
    })

    if (IS_FULL)
      test('works in Vitest', () =>
        runTests(process.execPath, 'vitest/vitest.mjs run', {
          'package.json': {},
          'timers.spec.ts': WITH_FAKE_TIMERS,
          'lock.spec.ts': `import { afterAll, expect, test } from 'vitest'\n${spec}`,
        }))
  })

  for (const manager of OTHER_MANAGERS)
    testWithTools({ [manager]: MANAGERS[manager] }, `conclave with ${manager}`, async () => {
      const at = await install(manager, 'conclave')
      expect(await runIn(at, manager, LOCKS_ON_DISK, 'data')).toBe('locked\n')
    })

  describe('conclave-client alone', () => {
    let cluster: ProcessCluster
    let withNpm: string
    beforeAll(async () => {
      withNpm = await install('npm', 'conclave-client')
      cluster = await ProcessCluster.start(1)
    })
    afterAll(() => cluster?.stop())

    for (const manager of ['npm' as const, ...OTHER_MANAGERS])
      testWithTools({ [manager]: MANAGERS[manager] }, `takes a lock with ${manager}`, async () => {
        const at = manager === 'npm' ? withNpm : await install(manager, 'conclave-client')
        expect(await runIn(at, manager, LOCKS_WITH_CLIENT, cluster.endpoints[0]!)).toBe('locked\n')
      })

    test('takes less than 25 MB, without native modules and install scripts', async () => {
      const at = withNpm
      expect(await measureInstalledBytes(at)).toBeLessThan(25e6)
      expect(await run(at, 'find', '.', '-name', '*.node', '-o', '-name', 'binding.gyp')).toBe('')
      expect(await readFile(join(at, 'package-lock.json'), 'utf8')).not.toContain(
        'hasInstallScript',
      )
    })
  })
})
