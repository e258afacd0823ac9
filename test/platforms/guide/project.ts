/** Turns the examples of a guide's page into a project, and runs its programs. */

import { once } from 'node:events'
import { cpSync, existsSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { request } from 'node:http'
import { connect } from 'node:net'
import { dirname, join, resolve } from 'node:path'
import { text as readText } from 'node:stream/consumers'
import { cleanups } from '../../support/cleanups.js'
import { examplesOf } from '../../support/docs/run-examples.js'
import { waitFor } from '../../support/processes/process-cluster.js'
import { createDirectory, type Running, start } from '../run.js'

/**
 * The application's own functions, which the pages import. Each prints when it starts and ends, and
 * does not end while the project has a file such as `hold-charge-7`.
 */
export const SHOP = `
  import { existsSync } from 'node:fs'
  import { setTimeout } from 'node:timers/promises'
  async function work(name: string) {
    console.log('started ' + name)
    while (existsSync(/* turbopackIgnore: true */ process.env.HOLD + name)) await setTimeout(20)
    console.log('finished ' + name)
  }
  export const charge = (order: string) => work('charge-' + order)
  export const sendMail = (order: string) => work('mail-' + order)`

/** A folder with the built package, and the files that a page names in the first line of its examples. */
export class Project {
  readonly directory: string

  constructor(directory: string, page: string) {
    this.directory = directory
    for (const path of ['dist/package', 'package.json'])
      cpSync(path, join(directory, 'node_modules/conclave', path), { recursive: true })
    this.#copyDependencies('.')
    this.write({ 'package.json': '{ "type": "module" }' })
    for (const { code } of examplesOf(page)) this.write({ [/^\/\/ (\S+)\n/.exec(code)![1]!]: code })
  }

  /** Writes files, by their paths in the project. */
  write(files: Readonly<Record<string, string>>): void {
    for (const [name, text] of Object.entries(files)) {
      const path = join(this.directory, name)
      mkdirSync(dirname(path), { recursive: true })
      writeFileSync(path, text)
    }
  }

  /** Keeps a function of {@link SHOP} running. Returns a function that lets it end. */
  hold(name: string): () => void {
    this.write({ [`hold-${name}`]: '' })
    return () => rmSync(join(this.directory, `hold-${name}`))
  }

  /** Starts a program, which is killed with its children after the test. It inherits only `PATH`. */
  start(argv: readonly string[], variables: NodeJS.ProcessEnv = {}): Running {
    const cwd = this.directory
    const env = {
      PATH: process.env['PATH'],
      HOME: createDirectory(),
      HOLD: join(cwd, 'hold-'),
      ...variables,
    }
    const running = start(argv, { cwd, env, detached: true })
    cleanups.push(() => {
      if (isAlive(running)) process.kill(-running.child.pid!, 'SIGKILL')
      return running.ended
    })
    return running
  }

  /** Checks the types of a file, and returns the compiler's errors. */
  async checkTypes(file: string): Promise<string> {
    const tsc = [process.execPath, resolve('node_modules/typescript/bin/tsc')]
    const flags = '--noEmit --strict --skipLibCheck --module nodenext --target esnext --types node'
    const roots = ['--typeRoots', resolve('node_modules/@types')]
    return (await this.start([...tsc, ...flags.split(' '), ...roots, file]).ended).output
  }

  /** Copies, because Next.js follows no link out of its project. */
  #copyDependencies(folder: string): void {
    const { dependencies = {} } = JSON.parse(readFileSync(join(folder, 'package.json'), 'utf8'))
    for (const name of Object.keys(dependencies)) {
      const path = join('node_modules', name)
      if (folder !== '.' && existsSync(join(folder, path)))
        this.#copyDependencies(join(folder, path))
      else if (!existsSync(join(this.directory, path))) {
        cpSync(path, join(this.directory, path), { recursive: true })
        this.#copyDependencies(path)
      }
    }
  }
}

/** Waits until a program has printed a text. @throws with its output if it does not. */
export async function waitForOutput(running: Running, text: string): Promise<void> {
  const hasText = () => running.readOutput().includes(text)
  await waitFor(text, () => hasText() || !isAlive(running), 60_000).catch(() => {})
  if (!hasText()) throw new Error(`The program has not printed '${text}':\n${running.readOutput()}`)
}

/** Whether a port on loopback accepts connections. */
export async function isListening(port: number): Promise<boolean> {
  const socket = connect(port, '127.0.0.1')
  const [{ status }] = await Promise.allSettled([once(socket, 'connect')])
  socket.destroy()
  return status === 'fulfilled'
}

/** Posts an order to a page's server, and returns the text of the response. */
export async function postOrder(port: number, order: string, path = '/orders'): Promise<string> {
  const headers = { connection: 'close' }
  const sent = request({ host: '127.0.0.1', port, path, method: 'POST', headers })
  const [response] = await once(sent.end(JSON.stringify({ order })), 'response')
  return readText(response)
}

function isAlive({ child }: Running): boolean {
  return child.exitCode === null && child.signalCode === null
}
