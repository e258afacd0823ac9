/** What happens to the streams of a running client when an operator enables authentication. */

import { afterEach, describe, expect, test } from '@jest/globals'
import type { Client } from '../../client/index.js'
import { Mutex } from '../../recipes/index.js'
import { Simulation } from '../simulator/simulation.js'
import { expectFailure, takeEvents } from '../support/outcome.js'

const ROOT = { username: 'root', password: 'root' }
const APP = { username: 'app', password: 'secret' }

let simulation: Simulation
let operator: Client
afterEach(() => simulation.stop())

const run = <T>(work: Promise<T>) => simulation.runUntilSettled(work)

/** Returns a client of a cluster that has users, but has not enabled authentication. */
async function start(auth?: typeof APP): Promise<Client> {
  simulation = await Simulation.start({ members: 3 })
  operator = simulation.process('admin').connect(undefined, { auth: ROOT })
  const { users, roles } = operator.auth
  for (const { username, password } of [ROOT, APP]) {
    await run(users.add(username, password))
    await run(roles.add(username))
    await run(users.grantRole(username, username))
  }
  await run(roles.grant('app', 'readwrite', { prefix: 'app/' }))
  return simulation
    .process('service')
    .connect(undefined, { pipeline: 'auto', ...(auth && { auth }) })
}

describe('a client with credentials', () => {
  test('keeps its watches', async () => {
    const watcher = (await start(APP)).watch('app/key')
    await run(watcher.created)
    await run(operator.auth.enable())
    await run(operator.kv.put('app/key', 'after'))
    const [event] = await run(takeEvents(watcher, 1))
    expect(event?.kv.text()).toBe('after')
  })

  test('keeps its locks, and its place among the waiters', async () => {
    const client = await start(APP)
    const other = simulation.process('waiter').connect(undefined, { auth: APP })
    const lock = await run(new Mutex(client, 'app/lock').acquire())
    const next = new Mutex(other, 'app/lock').acquire().catch((error: unknown) => error)
    await simulation.run(1_000)
    await run(operator.auth.enable())
    await simulation.run(120_000)
    expect(lock.signal.aborted).toBe(false)
    await run(lock.release())
    expect(await run(next)).toMatchObject({ fencingToken: lock.fencingToken + 1 })
  })

  test('continues to write, in a pipeline session of its user', async () => {
    const client = await start(APP)
    await run(client.kv.put('app/key', 'before'))
    await run(operator.auth.enable())
    await simulation.run(1_000)
    await run(client.kv.put('app/key', 'after'))
    expect((await run(client.kv.get('app/key')))?.version).toBe(2)
  })
})

test.each([
  ['no credentials', undefined],
  ['a wrong password', { ...APP, password: 'wrong' }],
])('the watches and writes of a client with %s fail', async (_, auth) => {
  const client = await start(auth)
  await run(client.kv.put('app/key', ''))
  const watcher = client.watch('app/key')
  await run(watcher.created)
  await run(operator.auth.enable())
  expect((await run(expectFailure(takeEvents(watcher, 1)))).code).toBe('unauthenticated')
  expect((await run(expectFailure(client.kv.put('app/key', '')))).code).toBe('unauthenticated')
})
