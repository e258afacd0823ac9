/** Members do not outlive the process that started them, however that process ends. */

import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { resolve } from 'node:path'
import { pathToFileURL } from 'node:url'
import { expect, test } from '@jest/globals'
import { isPortFree } from '../../../server/host/network/free-port.js'
import { findEtcd } from '../tools/find-tool.js'
import { endWithParent } from './end-with-parent.js'
import { etcdServer, OUR_COMMAND, waitFor } from './process-cluster.js'

const MODULE = pathToFileURL(resolve('dist/test/support/processes/process-cluster.js')).href

/** Starts a member, pauses it if asked to, and prints its port. */
const PARENT = `
const { ProcessCluster } = await import(${JSON.stringify(MODULE)})
const { server, isPaused } = JSON.parse(process.argv[1])
const { members: [member] } = await ProcessCluster.start(1, { server })
if (isPaused) await member.pause()
console.log(new URL(member.endpoint).port)
setInterval(() => {}, 60_000)
`

const etcd = findEtcd()

test.each([
  ['SIGINT', 'a running member', OUR_COMMAND, false],
  ['SIGTERM', 'a running member', OUR_COMMAND, false],
  ['SIGKILL', 'a paused member', OUR_COMMAND, true],
  ...(etcd === undefined ? [] : [['SIGKILL', 'etcd', etcdServer(etcd), false] as const]),
] as const)(
  '%s to the parent process also ends %s',
  async (signal, _member, server, isPaused) => {
    const args = ['--input-type=module', '-e', PARENT, JSON.stringify({ server, isPaused })]
    const parent = spawn(process.execPath, args, { stdio: ['ignore', 'pipe', 'inherit'] })
    endWithParent(parent)
    const [line] = await once(parent.stdout, 'data')
    const port = Number(line)
    expect(await isPortFree(port)).toBe(false)
    parent.kill(signal)
    await waitFor('the port of the member to be free', () => isPortFree(port))
  },
  60_000,
)
