/** Tests the limit on concurrent calls. */

import { expect, test } from '@jest/globals'
import { flushPromises } from '../../test/support/client/fake-members.js'
import { KV } from '../wire/methods.js'
import type { Calls } from './calls.js'
import { LimitedCalls } from './limited-calls.js'

test('calls above the limit wait in order, even after a call has failed', async () => {
  const started: number[] = []
  /** For each started call, a function that finishes it. */
  const finish: ((error?: Error) => void)[] = []
  const slow: Calls = {
    call: (_method, request) => {
      started.push((request as unknown as { limit: number }).limit)
      return new Promise((resolve, reject) =>
        finish.push((error) => (error ? reject(error) : resolve({} as never))),
      )
    },
  }
  const calls = new LimitedCalls(slow, 2)
  const all = [1, 2, 3, 4, 5].map((limit) =>
    calls.call(KV.range, { limit }, 'read').then(
      () => 'succeeded',
      () => 'failed',
    ),
  )
  await flushPromises()
  expect(started).toEqual([1, 2])
  finish[1]!(new Error('no'))
  await flushPromises()
  expect(started).toEqual([1, 2, 3])
  for (const i of [0, 2]) finish[i]!()
  await flushPromises()
  expect(started).toEqual([1, 2, 3, 4, 5])
  for (const i of [3, 4]) finish[i]!()
  const results = await Promise.all(all)
  expect(results).toEqual(['succeeded', 'failed', 'succeeded', 'succeeded', 'succeeded'])
  const after = calls.call(KV.range, { limit: 6 }, 'read')
  await flushPromises()
  finish[5]!()
  await after
  expect(started.at(-1)).toBe(6)
})
