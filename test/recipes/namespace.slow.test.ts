/** A recipe in a namespace is independent of a recipe with the same name outside it. */

import { expect, test } from '@jest/globals'
import type { Client } from '../../client/index.js'
import { Mutex, Session } from '../../recipes/index.js'
import { useSingleMember } from '../support/client/use-single-member.js'

let client: Client

useSingleMember((made) => {
  client = made
})

test('a lock can be held once in each namespace', async () => {
  const spaces = [client, client.namespace('a/'), client.namespace('b/')]
  const sessions = await Promise.all(spaces.map((space) => Session.create(space)))
  const locks = await Promise.all(
    sessions.map((session) => new Mutex(session, 'job').acquire({ waitMs: 5_000 })),
  )
  expect(new Set(locks.map((lock) => lock.key)).size).toBe(3)
  const { kvs } = await client.kv.getAll({ all: true }, { keysOnly: true })
  expect(kvs.map((kv) => kv.keyString.replace(/[0-9a-f]+$/, ''))).toEqual([
    'a/job/',
    'b/job/',
    'job/',
  ])
  const another = await Session.create(spaces[1]!)
  expect(await new Mutex(another, 'job').tryAcquire()).toBeUndefined()
  await locks[1]!.release()
  const waiting = await new Mutex(another, 'job').acquire({ waitMs: 5_000 })
  expect(waiting.held).toBe(true)
  for (const session of [...sessions, another]) await session.close()
  expect(await client.kv.count({ all: true })).toBe(0)
})
