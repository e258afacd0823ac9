/**
 * A laptop and servers on one private network, each in its own Linux namespaces. Needs root.
 *
 * A server has its own `/etc`, `/var` and `/usr/local`, a real sshd, and a user with sudo. It has no
 * systemd: `systemctl.sh` runs the unit's command in its place.
 */

import { readFileSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { runProgram } from '../support/packed.js'
import { Host, NAMESPACE_TOOLS } from '../support/processes/host.js'
import { waitFor } from '../support/processes/process-cluster.js'
import type { Tools } from '../support/skip.js'
import { findTool } from '../support/tools/find-tool.js'

/** What the hosts need. */
export const HOST_TOOLS: Tools = {
  ...NAMESPACE_TOOLS,
  ...Object.fromEntries(
    ['sshd', 'ssh', 'sudo', 'curl'].map((name) => [
      name,
      findTool(name, `${name.toUpperCase()}_BIN`),
    ]),
  ),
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
