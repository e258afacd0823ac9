/** The lock on a data directory, tested with several processes. */

import { type ChildProcess, spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import {
  cp,
  mkdir,
  mkdtemp,
  readdir,
  readFile,
  rm,
  stat,
  symlink,
  writeFile,
} from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { dirname, join, resolve } from 'node:path'
import { afterAll, afterEach, beforeAll, describe, expect, test } from '@jest/globals'
import { transform } from '@swc/core'
import { POSIX, testWithTools } from '../../../test/support/skip.js'
import { NodeDisk } from './node.js'

/**
 * A program that takes the lock, prints the result, and holds the lock until its standard input
 * ends.
 */
const STARTER = `
import { NodeDisk } from './node.js'
const [directory] = process.argv.slice(2)
const warnings = []
const log = { warn: (message) => warnings.push(message) }
try {
  const release = await new NodeDisk(log).lock(directory)
  console.log('held', ...warnings)
  process.stdin.on('end', async () => { await release(); process.exit(0) }).resume()
} catch (error) {
  console.log(error.code, error.message)
  process.exit(0)
}
`
/** The start of a command that runs a program in its own pid namespace, as in a container. */
const CONTAINER = [
  ...['unshare', '--user', '--map-root-user', '--pid', '--fork', '--mount-proc', '--kill-child'],
]
const hasContainers = spawnSync(CONTAINER[0]!, [...CONTAINER.slice(1), 'true']).status === 0

let root: string
/** Directory with the program and its packages. */
let installed: string
let program: string
let count = 0
const children: ChildProcess[] = []

beforeAll(async () => {
  root = await mkdtemp(join(tmpdir(), 'lock-'))
  installed = join(root, 'installed')
  program = join(installed, 'server/host/disk/starter.js')
  await install('server/host/disk/node')
  await writeFile(join(installed, 'package.json'), '{"type":"module"}')
  await writeFile(program, STARTER)
  await symlink(resolve('node_modules'), join(installed, 'node_modules'), 'junction')
})
afterEach(() => {
  for (const child of children.splice(0)) child.kill('SIGKILL')
})
afterAll(() => rm(root, { recursive: true, maxRetries: 5 }))

/** Compiles a module and its imports. */
async function install(module: string, done = new Set<string>()): Promise<void> {
  if (done.has(module)) return
  done.add(module)
  const source = await readFile(`${module}.ts`, 'utf8')
  const parser = { syntax: 'typescript' } as const
  const { code } = await transform(source, { jsc: { target: 'esnext', parser } })
  await mkdir(join(installed, dirname(module)), { recursive: true })
  await writeFile(join(installed, `${module}.js`), code)
  for (const [, path] of code.matchAll(/from '(\.[^']+)\.js'/g))
    await install(join(dirname(module), path!), done)
}

async function newDirectory(): Promise<string> {
  const directory = join(root, `d${++count}`)
  await mkdir(directory)
  return directory
}

interface StartOptions {
  /** Whether to use a separate pid namespace. */
  readonly inContainer?: boolean
  /** Default: the program with installed packages. */
  readonly program?: string
}

/** Starts the program and waits for its output: `held`, or the error. */
async function start(
  directory: string,
  options: StartOptions = {},
): Promise<{ child: ChildProcess; output: string }> {
  const before = options.inContainer ? CONTAINER : []
  const { program: file = program } = options
  const [first, ...rest] = [...before, process.execPath, file, directory]
  const child = spawn(first!, rest, { stdio: ['pipe', 'pipe', 'inherit'] })
  children.push(child)
  const output = await new Promise<string>((resolve, reject) => {
    child.stdout!.once('data', (text) => resolve(String(text)))
    child.once('close', (code) => reject(new Error(`the program ended with ${code}`)))
  })
  return { child, output: output.trim() }
}

async function kill(child: ChildProcess): Promise<void> {
  child.kill('SIGKILL')
  await once(child, 'exit')
}

describe('the lock of a directory', () => {
  test('excludes another process until it is released, and names its holder', async () => {
    const directory = await newDirectory()
    const release = await new NodeDisk().lock(directory)
    const { output } = await start(directory)
    expect(output).toContain('ELOCKED')
    expect(output).toContain(`process ${process.pid} `)
    await release()
    expect((await start(directory)).output).toBe('held')
  })

  test('is released when its holder is killed', async () => {
    const directory = await newDirectory()
    const { child, output } = await start(directory)
    expect(output).toBe('held')
    const refused = new NodeDisk().lock(directory)
    await expect(refused).rejects.toMatchObject({ code: 'ELOCKED' })
    await expect(refused).rejects.toThrow(`process ${child.pid} `)
    await kill(child)
    const release = await new NodeDisk().lock(directory)
    await release()
    expect(await readdir(directory)).toEqual(['LOCK'])
  })

  test('is acquired by only one of several processes that start together', async () => {
    const directory = await newDirectory()
    for (let round = 0; round < 3; round++) {
      const starters = await Promise.all(Array.from({ length: 6 }, () => start(directory)))
      const holders = starters.filter(({ output }) => output === 'held')
      expect(holders).toHaveLength(1)
      await kill(holders[0]!.child)
    }
  })

  testWithTools({ unshare: hasContainers }, 'excludes processes in other containers', async () => {
    const directory = await newDirectory()
    const first = await start(directory, { inContainer: true })
    expect(first.output).toBe('held')
    expect((await start(directory, { inContainer: true })).output).toContain('ELOCKED: process 1 ')
    expect((await start(directory)).output).toContain('ELOCKED')
    await kill(first.child)
    expect((await start(directory, { inContainer: true })).output).toBe('held')
  })

  test('works without the native module, but logs a warning', async () => {
    const alone = join(root, 'alone')
    for (const part of ['package.json', 'client', 'server'])
      await cp(join(installed, part), join(alone, part), { recursive: true })
    const file = join(alone, 'server/host/disk/starter.js')
    const directory = await newDirectory()
    const { output } = await start(directory, { program: file })
    expect(output).toMatch(/^held no file lock is available/)
  })

  test('does not hold a copy of a directory that is in use', async () => {
    const [directory, copy] = [await newDirectory(), await newDirectory()]
    await start(directory)
    await cp(directory, copy, { recursive: true })
    expect((await start(copy)).output).toBe('held')
  })
})

describe('NodeDisk', () => {
  testWithTools(POSIX, 'creates directories with mode 0700 and files with mode 0600', async () => {
    const disk = new NodeDisk()
    const directory = join(root, 'private', 'deep')
    await disk.makeDirectory(directory)
    await (await disk.open(join(directory, 'a'), 'create')).close()
    const mode = async (path: string) => (await stat(path)).mode & 0o777
    expect(await mode(join(root, 'private'))).toBe(0o700)
    expect(await mode(directory)).toBe(0o700)
    expect(await mode(join(directory, 'a'))).toBe(0o600)
  })
})
