/** A member and the README's program run on the oldest Node that `engines` admits. */

import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdtemp, readdir, readFile, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect } from '@jest/globals'
import { findFreePorts } from '../../server/host/network/free-port.js'
import { cleanups } from '../support/cleanups.js'
import { endWithParent } from '../support/processes/end-with-parent.js'
import { waitFor } from '../support/processes/process-cluster.js'
import { testWithTools } from '../support/skip.js'

const { engines, bin } = JSON.parse(await readFile('package.json', 'utf8'))
const { OLDEST_NODE } = process.env

/** Starts Node with only these variables, and returns a function that waits for its output. */
function start(args: string[], env: Record<string, string>) {
  const child = spawn(OLDEST_NODE!, args, { env })
  endWithParent(child)
  const closed = once(child, 'close')
  cleanups.push(() => {
    child.kill('SIGKILL')
    return closed
  })
  let output = ''
  for (const stream of [child.stdout, child.stderr]) stream.on('data', (text) => (output += text))
  return async (expected: RegExp) => {
    await waitFor(String(expected), () => expected.test(output) || child.exitCode !== null)
    expect(output).toMatch(expected)
  }
}

testWithTools({ OLDEST_NODE }, 'the oldest Node', async () => {
  await start(['-p', "'>=' + process.versions.node"], {})(new RegExp(`^${engines.node}\n`))
  const dataDir = await mkdtemp(join(tmpdir(), 'conclave-oldest-node-'))
  cleanups.push(() => rm(dataDir, { recursive: true }))
  const [clientUrl, peerUrl] = (await findFreePorts(2)).map((port) => `http://127.0.0.1:${port}`)
  const waitForMember = start([bin.conclave, 'server'], {
    ETCD_NAME: 'm1',
    ETCD_DATA_DIR: dataDir,
    ETCD_LISTEN_CLIENT_URLS: clientUrl!,
    ETCD_ADVERTISE_CLIENT_URLS: clientUrl!,
    ETCD_LISTEN_PEER_URLS: peerUrl!,
    ETCD_INITIAL_ADVERTISE_PEER_URLS: peerUrl!,
    ETCD_INITIAL_CLUSTER: `m1=${peerUrl}`,
  })
  await waitForMember(/ready to serve/)
  expect(await readdir(dataDir)).toContain('member')

  const [, source] = /^```js.*\n([\s\S]*?)^```$/m.exec(await readFile('README.md', 'utf8'))!
  const program = source!.replace('listen(0)', "listen(0, '127.0.0.1')")
  const waitForProgram = start(['--input-type=module', '-e', program], {
    CONCLAVE_ENDPOINTS: clientUrl!,
  })
  await waitForProgram(/ leads\n/)
  await waitForProgram(/order 7 locked, token \d+/)
})
