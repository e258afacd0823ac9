/**
 * Installs the package with npm into new projects outside the repository.
 *
 * npm needs its registry, so these tests run in CI only. They need `dist`: run `npm run build`
 * first.
 */

import { execFile } from 'node:child_process'
import { mkdir, readFile, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { afterAll, beforeAll, describe, expect, test } from '@jest/globals'
import { Packed, ROOT, runNode } from '../support/packed.js'

const INSTALL_MS_MAX = 300_000
const isCi = process.env['CI'] !== undefined
if (!isCi) console.info('test/packaging/install: skipped, needs the npm registry (set CI=true)')

/** A program for compiler options that do not support the `exports` field of packages. */
const COMMONJS_PROGRAM = `
import { connect, type KeyValue } from 'conclave'
import { Mutex } from 'conclave/recipes'
import { startCluster } from 'conclave/server'

async function main(): Promise<void> {
  const cluster = await startCluster({ size: 1, storage: 'memory', sockets: false })
  const client = connect({ endpoints: cluster.endpoints, transport: cluster.transport })
  await client.kv.put('a', 'works')
  const kv: KeyValue | null = await client.kv.get('a')
  console.log(kv?.text(), typeof Mutex)
  client.close()
  await cluster.stop()
}
main()
`

let packed: Packed

/** Creates a project with `npm init -y` and installs packages. */
async function project(name: string, packages: readonly string[]): Promise<string> {
  const at = join(packed.directory, name)
  await mkdir(at)
  const npm = (...args: string[]) =>
    promisify(execFile)('npm', args, { cwd: at, timeout: INSTALL_MS_MAX })
  await npm('init', '-y')
  await npm('install', '--prefer-offline', ...packages)
  return at
}

/** Returns the first example in the README. */
async function readmeProgram(): Promise<string> {
  const [, program] = /^```js\n([\s\S]*?)^```$/m.exec(await readFile('README.md', 'utf8')) ?? []
  if (program === undefined) throw new Error('README.md has no js example')
  return program
}

const describeInCi = isCi ? describe : describe.skip

describeInCi('a new project', () => {
  beforeAll(async () => {
    packed = await Packed.make()
  }, INSTALL_MS_MAX)
  afterAll(() => packed?.remove())

  test(
    'installs the package file and compiles to CommonJS with moduleResolution node',
    async () => {
      const tools = ['typescript@5.9.3', '@types/node@20']
      const at = await project('commonjs', [packed.tarball, ...tools])
      await writeFile(join(at, 'main.ts'), COMMONJS_PROGRAM)
      const flags = ['--module', 'commonjs', '--moduleResolution', 'node', '--target', 'es2022']
      const tsc = join(at, 'node_modules/typescript/bin/tsc')
      const compiled = await runNode([tsc, '--strict', '--skipLibCheck', ...flags, 'main.ts'], at)
      expect(compiled).toEqual({ stdout: '', stderr: '', code: 0 })
      const output = await runNode(['--no-warnings', 'main.js'], at)
      expect(output).toEqual({ stdout: 'works function\n', stderr: '', code: 0 })
    },
    INSTALL_MS_MAX,
  )

  test(
    'installs from a git URL and runs the first example in the README',
    async () => {
      const at = await project('from-git', [`git+file://${ROOT}`])
      await writeFile(join(at, 'lock.mjs'), await readmeProgram())
      const { stdout, stderr, code } = await runNode(['lock.mjs'], at)
      expect({ stderr, code }).toEqual({ stderr: '', code: 0 })
      const lines = stdout.trim().split('\n')
      expect(lines).toHaveLength(3)
      const tokens = lines.map((line) =>
        Number(/ holds the lock, fencing token (\d+)$/.exec(line)?.[1]),
      )
      expect(tokens).toEqual([...new Set(tokens)].sort((a, b) => a - b))
    },
    INSTALL_MS_MAX,
  )
})
