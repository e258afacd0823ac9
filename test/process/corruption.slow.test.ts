/** Changes a byte in the database file of a server process, which the checks must then name. */

import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterEach, expect, jest, test } from '@jest/globals'
import { type Client, connect } from '../../client/index.js'
import { ProcessCluster, waitFor } from '../support/processes/process-cluster.js'

jest.setTimeout(120_000)

let cluster: ProcessCluster
let client: Client
afterEach(async () => {
  client.close()
  await cluster.stop()
})

async function startWithCorruptMember(flag: string) {
  cluster = await ProcessCluster.start(3, { flags: [flag] })
  const member = cluster.members[0]!
  const id = await member.id()
  client = connect({ endpoints: member.endpoint, timeoutMs: 30_000, pipeline: 'off' })
  await client.kv.put('account', 'balance=100')
  await member.end('SIGTERM')
  const path = join(member.dataDir, 'member', 'db')
  writeFileSync(path, readFileSync(path, 'latin1').replaceAll('balance=1', 'balance=9'), 'latin1')
  member.start()
  return { member, id }
}

test('the periodic check raises an alarm for the member, and writes fail', async () => {
  const { member, id } = await startWithCorruptMember('--corrupt-check-time=200ms')
  const alarm = `memberID:${id} alarm:CORRUPT`
  await waitFor('the alarm', async () => (await member.status())?.errors.includes(alarm) ?? false)
  await expect(client.kv.put('account', '')).rejects.toMatchObject({ code: 'corrupt' })
  expect((await fetch(`${member.endpoint}/health`)).status).toBe(503)
})

test('the initial check ends the member', async () => {
  const { member, id } = await startWithCorruptMember('--feature-gates=InitialCorruptCheck=true')
  await waitFor('the exit', () => !member.isUp && member.stderr.includes('This member is corrupt'))
  await member.waitForLog(`${id.toString(16)} found data inconsistency with peers`)
  expect(member.exitCode).toBe(1)
})
