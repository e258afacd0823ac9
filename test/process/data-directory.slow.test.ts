/** Two servers use the same data directory, as can happen when a container is replaced. */

import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, expect, jest, test } from '@jest/globals'
import { connect } from '../../client/index.js'
import { findFreePorts } from '../../server/host/network/free-port.js'
import { ProcessMember, waitFor } from '../support/processes/process-cluster.js'

jest.setTimeout(60_000)

let directory: string
const members: ProcessMember[] = []

afterEach(async () => {
  await Promise.all(members.splice(0).map((member) => member.end()))
  await rm(directory, { recursive: true, force: true })
})

async function startMember(dataDir: string): Promise<ProcessMember> {
  const [client, peer] = await findFreePorts(2)
  const endpoint = `http://127.0.0.1:${client}`
  const peerUrl = `http://127.0.0.1:${peer}`
  const args = [
    '--name=m1',
    `--data-dir=${dataDir}`,
    `--listen-client-urls=${endpoint}`,
    `--advertise-client-urls=${endpoint}`,
    `--listen-peer-urls=${peerUrl}`,
    '--initial-advertise-peer-urls=http://127.0.0.1:1',
    '--initial-cluster=m1=http://127.0.0.1:1',
  ]
  const member = new ProcessMember({ name: 'm1', endpoint, peerUrl, dataDir, args })
  members.push(member)
  member.start()
  return member
}

test('the second server logs a warning, can be stopped while it waits, and takes over later', async () => {
  directory = await mkdtemp(join(tmpdir(), 'conclave-'))
  const first = await startMember(directory)
  await waitFor('the first server', async () => (await first.status())?.leader !== undefined)
  const client = connect({ endpoints: first.endpoint, timeoutMs: 15_000 })
  await client.kv.put('k', 'v')
  client.close()
  const stopped = await startMember(directory)
  await waitFor('the warning', () => stopped.stderr.includes('waiting for the data directory'))
  expect(stopped.stderr).toContain(`process ${first.pid} has the directory in use`)
  expect(await stopped.end('SIGTERM')).toBe(0)
  const second = await startMember(directory)
  await waitFor('the warning', () => second.stderr.includes('waiting for the data directory'))
  await first.end('SIGKILL')
  await waitFor('the second server', async () => (await second.status())?.leader !== undefined)
  const other = connect({ endpoints: second.endpoint, timeoutMs: 15_000 })
  expect((await other.kv.get('k'))?.text()).toBe('v')
  other.close()
})
