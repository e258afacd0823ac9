/** A machine in its own Linux namespaces, with its own `/etc`. Needs root. */

import { type ChildProcess, spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { runProgram } from '../packed.js'
import type { Tools } from '../skip.js'
import { findTool } from '../tools/find-tool.js'
import { endWithParent } from './end-with-parent.js'
import { getChildEnvironment } from './environment.js'
import { waitFor } from './process-cluster.js'

const UNSHARE = ['--net', '--mount', '--pid', '--fork', '--kill-child', '--mount-proc']
const COMMAND_MS_MAX = 180_000

/** What a {@link Host} needs. */
export const NAMESPACE_TOOLS: Tools = {
  'root and namespaces':
    process.getuid?.() === 0 && spawnSync('unshare', [...UNSHARE, 'true']).status === 0,
  ip: findTool('ip', 'IP_BIN'),
}

/** A program that runs in the background of a host. */
export interface Background {
  /** Its standard output and error so far. */
  output(): string
  /** @throws with its output if it ends first. */
  waitFor(description: string, condition: (output: string) => boolean): Promise<void>
  /** Sends a signal, and waits until it has ended. */
  end(signal: 'INT' | 'KILL'): Promise<void>
}

/** One machine. */
export class Host {
  /** Variables for its commands. */
  readonly env: NodeJS.ProcessEnv = getChildEnvironment()
  readonly #init: ChildProcess

  /** @param root folder that gets the machine's own files. */
  static async create(root: string, folders: readonly string[]): Promise<Host> {
    const script = `mkdir "$0" && cp -a /etc "$0/etc"
      for folder; do mkdir -p "$0$folder" && mount --bind "$0$folder" "$folder"; done
      ip link set lo up && echo up
      while sleep 1000; do :; done`
    const init = spawn('unshare', [...UNSHARE, 'sh', '-ec', script, root, '/etc', ...folders], {
      stdio: ['ignore', 'pipe', 'inherit'],
    })
    endWithParent(init)
    await once(init.stdout, 'readable')
    return new Host(init)
  }

  private constructor(init: ChildProcess) {
    this.#init = init
  }

  get pid(): number {
    return this.#init.pid!
  }

  /** Runs a shell script, and returns its standard output. @throws with all output if it fails. */
  async run(script: string): Promise<string> {
    const options = { cwd: '/', env: this.env, timeout: COMMAND_MS_MAX }
    const { code, stdout, stderr } = await runProgram('nsenter', this.#enter(script), options)
    if (code === 0) return stdout
    throw new Error(`${script}\nfailed with ${code}:\n${stdout}${stderr}`)
  }

  /** Starts one command. */
  start(command: string): Background {
    const child = spawn('nsenter', this.#enter(`echo $$ && exec ${command} 2>&1`), {
      env: this.env,
    })
    const closed = once(child, 'close')
    let text = ''
    child.stdout.setEncoding('utf8').on('data', (part) => {
      text += part
    })
    const output = () => text.slice(text.indexOf('\n') + 1)
    const wait = (description: string, condition: (output: string) => boolean) =>
      waitFor(description, () => {
        if (condition(output())) return true
        if (child.stdout.readableEnded) throw new Error(`${command} has ended`)
        return false
      }).catch((error) => Promise.reject(new Error(`${error.message}:\n${text.slice(-2_000)}`)))
    const end = async (signal: string) => {
      await this.run(`kill -${signal} ${Number.parseInt(text, 10)}`)
      await closed
    }
    return { output, waitFor: wait, end }
  }

  /** Ends all processes of the machine. */
  async remove(): Promise<void> {
    this.#init.kill('SIGKILL')
    await once(this.#init, 'close')
  }

  #enter(script: string): string[] {
    const at = `/proc/${this.pid}/ns`
    const namespaces = [`--net=${at}/net`, `--mount=${at}/mnt`, `--pid=${at}/pid_for_children`]
    return [...namespaces, 'sh', '-ec', `cd "\${WORKING_DIRECTORY:-/}"\n${script}`]
  }
}
