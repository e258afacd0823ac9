/** Tests how concurrent requests for one key form batches. */

import { expect, test } from '@jest/globals'
import type { Keyspace } from '../../../client/index.js'
import { CallMerger } from './call-merger.js'

const client = {} as Keyspace

test('concurrent requests share a batch only if client and key are the same', async () => {
  const batches = new CallMerger(async (requests: readonly string[]) => requests.join(''))
  const results = [
    batches.add(client, 'key', 'a'),
    batches.add(client, 'other key', 'b'),
    batches.add({} as Keyspace, 'key', 'c'),
    batches.add(client, 'key', 'd'),
  ]
  expect(await Promise.all(results)).toEqual(['ad', 'b', 'c', 'ad'])
  expect(await batches.add(client, 'key', 'e')).toBe('e')
})

test('requests during a batch form the next one, which runs even if the first throws', async () => {
  const later: Promise<string>[] = []
  const batches: CallMerger<string, string> = new CallMerger((requests) => {
    if (requests[0] !== 'a') return Promise.resolve(requests.join(''))
    later.push(batches.add(client, 'key', 'b'), batches.add(client, 'key', 'c'))
    throw new Error('the first batch failed')
  })
  await expect(batches.add(client, 'key', 'a')).rejects.toThrow('the first batch failed')
  expect(await Promise.all(later)).toEqual(['bc', 'bc'])
})
