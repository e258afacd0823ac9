/** Changes a record of a server process together with its checksum, as a bug would. The checks must name it. */

import { join } from 'node:path'
import { afterEach, expect, jest, test } from '@jest/globals'
import { type Client, connect } from '../../client/index.js'
import { LmdbDatabases } from '../../server/host/database/lmdb.js'
import { TABLES } from '../../server/storage/tables.js'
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
  const database = await new LmdbDatabases().open(join(member.dataDir, 'member', 'db'), TABLES)
  const [key, record] = [...database.entries('kv')][0]!
  const text = Buffer.from(record).toString('latin1').replace('balance=1', 'balance=9')
  await database.write([{ table: 'kv', key, value: Buffer.from(text, 'latin1') }])
  await database.close()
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
