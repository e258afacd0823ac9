/** `conclave lock --wait`, as a process. */

import { afterAll, beforeAll, expect, jest, test } from '@jest/globals'
import type { Client } from '../../../client/index.js'
import { Mutex } from '../../../recipes/index.js'
import { type Cluster, startCluster } from '../../../server/index.js'
import { connectPatiently } from '../../../test/support/client/patient.js'
import { waitFor } from '../../../test/support/processes/process-cluster.js'
import { run } from '../../../test/support/tools/command-run.js'
import { conclave } from '../../../test/support/tools/own-command.js'

jest.setTimeout(60_000)

let cluster: Cluster
let client: Client

beforeAll(async () => {
  cluster = await startCluster({ size: 1, storage: 'memory' })
  client = connectPatiently({ endpoints: cluster.endpoints })
})
afterAll(async () => {
  client.close()
  await cluster.stop()
})

function lock(name: string, wait: string, endpoints = cluster.endpoints) {
  const command = [process.execPath, '-p', '"ran"']
  return run(conclave, [`--endpoints=${endpoints}`, 'lock', '--wait', wait, name, '--', ...command])
}

const countKeys = (name: string) => client.kv.count({ prefix: `${name}/` })

test.each(['0', '300ms'])('--wait %s skips the command while the lock is held', async (wait) => {
  const held = await new Mutex(client, 'a', { owner: 'web-1' }).acquire()
  expect(await lock('a', wait)).toEqual({
    code: 75,
    stdout: '',
    stderr: `Error: The lock 'a' did not become free within --wait. The holder is "web-1".\n`,
  })
  expect(await countKeys('a')).toBe(1)
  await held.release()
  expect(await lock('a', wait)).toMatchObject({ code: 0, stdout: 'ran\n' })
})

test('runs the command if the lock becomes free in time', async () => {
  const held = await new Mutex(client, 'b').acquire()
  const ended = lock('b', '1m')
  await waitFor('the command to queue', async () => (await countKeys('b')) === 2)
  await held.release()
  expect(await ended).toMatchObject({ code: 0, stdout: 'ran\n' })
})

test('an outage does not look like a held lock', async () => {
  const stopped = await startCluster({ size: 1, storage: 'memory' })
  const { endpoints } = stopped
  await stopped.stop()
  expect(await lock('c', '0', endpoints)).toMatchObject({ code: 1, stdout: '' })
})

test.each(['-1s', '5'])('rejects --wait %s', async (wait) => {
  const stderr = expect.stringContaining(`invalid argument "${wait}" for "--wait"`)
  expect(await lock('d', wait)).toEqual({ code: 1, stdout: '', stderr })
})
