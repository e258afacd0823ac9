/**
 * A laptop and servers on one private network, each in its own Linux namespaces. Needs root.
 *
 * A server has its own `/etc`, `/var` and `/usr/local`, a real sshd, and a user with sudo. It has no
 * systemd: `systemctl.sh` runs the unit's command in its place.
 */

import { type ChildProcess, spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { runProgram } from '../support/packed.js'
import { endWithParent } from '../support/processes/end-with-parent.js'
import { getChildEnvironment } from '../support/processes/environment.js'
import { waitFor } from '../support/processes/process-cluster.js'
import type { Tools } from '../support/skip.js'
import { findTool } from '../support/tools/find-tool.js'

const UNSHARE = ['--net', '--mount', '--pid', '--fork', '--kill-child', '--mount-proc']
const COMMAND_MS_MAX = 180_000

/** What the hosts need. */
export const HOST_TOOLS: Tools = {
  'root and namespaces':
    process.getuid?.() === 0 && spawnSync('unshare', [...UNSHARE, 'true']).status === 0,
  ...Object.fromEntries(
    ['ip', 'sshd', 'ssh', 'sudo', 'curl'].map((name) => [
      name,
      findTool(name, `${name.toUpperCase()}_BIN`),
    ]),
  ),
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

/**
 * Creates the laptop, followed by servers that it reaches with `ssh <name>`.
 *
 * @param prefix folder that is `/usr/local` on all servers.
 */
export async function createHosts(
  directory: string,
  prefix: string,
  names: readonly string[],
): Promise<[Host, ...Host[]]> {
  const laptop = await Host.create(join(directory, 'laptop'), ['/run'])
  const toAddress = (i: number) => `10.57.0.${i + 2}`
  const lines = names.map((name, i) => `${toAddress(i)} ${name}\\n`).join('')
  const writeHosts = `printf "127.0.0.1 localhost $(hostname)\\n${lines}" >/etc/hosts`
  const key = join(directory, 'ssh-key')
  await laptop.run(`${writeHosts}
    ip link add lan type bridge && ip address add 10.57.0.1/24 dev lan && ip link set lan up
    ssh-keygen -q -t ed25519 -N '' -f '${key}'
    printf '%s\\n' 'User operator-1' 'IdentityFile ${key}' 'BatchMode yes' 'LogLevel ERROR' \\
      'StrictHostKeyChecking no' 'UserKnownHostsFile /dev/null' 'KexAlgorithms curve25519-sha256' \\
      >/etc/ssh/ssh_config
    cp '${process.execPath}' '${prefix}/bin/node'
    install '${resolve('test/deploy/systemctl.sh')}' '${prefix}/bin/systemctl'`)
  const servers = names.map(async (name, i) => {
    const folders = ['/run', '/home', '/var/lib', '/var/log', '/var/backups']
    const server = await Host.create(join(directory, name), folders)
    const link = [
      'link',
      'add',
      `to${i}`,
      'up',
      'master',
      'lan',
      'type',
      'veth',
      'peer',
      'name',
      'eth0',
    ]
    const inLaptop = [`--net=/proc/${laptop.pid}/ns/net`, 'ip', ...link, 'netns', `${server.pid}`]
    await runProgram('nsenter', inLaptop, { cwd: '/' })
    await server.run(`${writeHosts}
      ip address add ${toAddress(i)}/24 dev eth0 && ip link set eth0 up
      mount --bind '${prefix}' /usr/local
      useradd --create-home --password '*' operator-1
      echo 'operator-1 ALL=(ALL) NOPASSWD: ALL' >>/etc/sudoers
      echo '${readFileSync(`${key}.pub`, 'utf8').trim()}' >/etc/ssh/authorized_keys
      mkdir /run/sshd
      '${HOST_TOOLS['sshd']}' -f /dev/null -h '${key}' -o AuthorizedKeysFile=/etc/ssh/authorized_keys`)
    await waitFor(`sshd on ${name}`, () =>
      laptop
        .run(`ssh ${name} echo up`)
        .catch(() => '')
        .then(Boolean),
    )
    return server
  })
  return [laptop, ...(await Promise.all(servers))]
}
