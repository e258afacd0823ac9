/** Tests the order in which the calls for one name get the lock. */

import { expect, test } from '@jest/globals'
import type { Keyspace } from '../../../client/index.js'
import { type KeyedLockMode, withKeyedLock } from '../../../client/internal.js'
import { WaitContext } from './wait-context.js'

test('shared calls run together, and a call that gives up lets no exclusive one overtake', async () => {
  const client = { clock: { now: () => 0 } } as Keyspace
  const started: string[] = []
  const call = (name: string, mode: KeyedLockMode, signal?: AbortSignal) => {
    const { promise, resolve } = Promise.withResolvers<void>()
    const run = () => {
      started.push(name)
      return promise
    }
    const done = withKeyedLock(
      new WaitContext(client, { label: name }, { signal }),
      'key',
      run,
      mode,
    )
    return async () => {
      resolve()
      await done.finally(() => new Promise(setImmediate))
    }
  }
  const controller = new AbortController()
  const [endA, endB] = [call('a', 'shared'), call('b', 'shared')]
  const [endC, endD] = [call('c', 'exclusive', controller.signal), call('d', 'exclusive')]
  call('e', 'shared')
  controller.abort()
  await expect(endC()).rejects.toMatchObject({ code: 'cancelled' })
  await endB()
  expect(started).toEqual(['a', 'b'])
  await endA()
  expect(started).toEqual(['a', 'b', 'd'])
  await endD()
  expect(started).toEqual(['a', 'b', 'd', 'e'])
})
