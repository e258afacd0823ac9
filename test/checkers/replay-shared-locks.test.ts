/**
 * The replay finds the holders of read-write locks and semaphores, and the lock checker uses it.
 */

import { describe, expect, test } from '@jest/globals'
import { EventType } from '../../client/wire/generated/kv.js'
import type { ModelEvent } from '../support/model/model.js'
import type { HeldRecipe, LockRecord } from './lock-record.js'
import { checkLocks } from './lock-rules.js'
import { replaySharedLocks } from './replay-shared-locks.js'

/**
 * Creates one event per revision, starting at revision 2: a put if the key has a value, otherwise a
 * deletion.
 */
function events(...steps: [key: string, value?: string][]): ModelEvent[] {
  return steps.map(([key, value], i) => ({
    revision: i + 2,
    type: value === undefined ? EventType.DELETE : EventType.PUT,
    kv: { key, lease: 1n, value: Buffer.from(value ?? '') } as unknown as ModelEvent['kv'],
    prev: undefined,
  }))
}

/** Returns the hold period of each token. */
function holdPeriods(recipe: 'rwlock' | 'semaphore', ...steps: Parameters<typeof events>) {
  const all = replaySharedLocks(recipe, 'x', events(...steps))
  return Object.fromEntries([...all].map(([token, { from, to }]) => [token, [from, to]]))
}

const claim = (permits: number) => JSON.stringify({ owner: '', permits })
const forever = Number.POSITIVE_INFINITY

describe('a read-write lock', () => {
  test('is held by several readers, or by one writer', () => {
    const held = holdPeriods(
      'rwlock',
      ['x/read/1', ''],
      ['x/write/2', ''],
      ['x/read/3', ''],
      ['x/read/1'],
      ['x/write/2'],
      ['x/read/4', ''],
    )
    expect(held).toEqual({ 2: [2, 5], 3: [5, 6], 4: [6, forever], 7: [7, forever] })
  })

  test('is held by readers together with a downgraded writer, but with no other writer', () => {
    const held = holdPeriods(
      'rwlock',
      ['x/write/1', ''],
      ['x/read/2', ''],
      ['x/write/3', ''],
      ['x/write/1', ''],
      ['x/write/1'],
    )
    expect(held).toEqual({ 2: [2, 6], 3: [5, forever] })
  })
})

describe('a semaphore', () => {
  test('is held by the oldest keys within the limit, which may change', () => {
    const held = holdPeriods(
      'semaphore',
      ['x/limit', '2'],
      ['x/permits/1', claim(1)],
      ['x/permits/2', claim(2)],
      ['x/permits/3', claim(1)],
      ['x/limit', '3'],
      ['x/permits/1'],
    )
    expect(held).toEqual({ 3: [3, 7], 4: [6, forever], 5: [7, forever] })
  })
})

test('a grant that the rules do not allow is a violation', () => {
  const rules = (recipe: HeldRecipe, fencingToken: number, key: string, all: ModelEvent[]) => {
    const moment = { at: 1, ms: 1 }
    const grant: LockRecord = {
      ...{ process: 'p', recipe, name: 'x', leaseId: 1n, key, fencingToken },
      ...{ asked: moment, granted: moment, end: undefined },
    }
    const material = { grants: [grant], writes: [], proclamations: [], observations: [] }
    const storeHistory = { events: all, log: undefined }
    return checkLocks(material, [], storeHistory).map(({ rule }) => rule)
  }
  const readers = events(['x/write/1', ''], ['x/read/2', ''])
  expect(rules('rwlock', 2, 'x/write/1', readers)).toEqual([])
  expect(rules('rwlock', 3, 'x/read/2', readers)).toEqual(['lock M3'])
  const permits = events(['x/limit', '2'], ['x/permits/1', claim(2)], ['x/permits/2', claim(1)])
  expect(rules('semaphore', 3, 'x/permits/1', permits)).toEqual([])
  expect(rules('semaphore', 4, 'x/permits/2', permits)).toEqual(['lock M3'])
})
