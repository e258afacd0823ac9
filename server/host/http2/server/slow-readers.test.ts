/** Which clients are disconnected when unread responses take too much memory. */

import { expect, jest, test } from '@jest/globals'
import { silentLog } from '../../../../client/host/log.js'
import { SlowReaders } from './slow-readers.js'

const MiB = 2 ** 20

/**
 * Runs checks on clients, each given as its backlog in MiB and the bytes that it reads between two
 * checks. Returns the indexes of the disconnected ones.
 */
function findDisconnected(clients: readonly (readonly [number, number])[], checks = 5): number[] {
  const disconnected: number[] = []
  const readers = clients.map(([backlogMiB, bytesPerCheck], i) => ({
    peer: `client ${i}`,
    unsentBytes: backlogMiB * MiB,
    sentBytes: 0,
    bytesPerCheck,
    destroy() {
      this.unsentBytes = 0
      disconnected.push(i)
    },
  }))
  const warn = jest.fn()
  const slowReaders = new SlowReaders({ ...silentLog, warn })
  for (let i = 0; i < checks; i++) {
    slowReaders.check(readers)
    for (const reader of readers) reader.sentBytes += reader.bytesPerCheck
  }
  expect(warn).toHaveBeenCalledTimes(Math.min(1, disconnected.length))
  return disconnected
}

const times = (count: number, backlogMiB: number, bytesPerCheck: number) =>
  Array.from({ length: count }, () => [backlogMiB, bytesPerCheck] as const)

test('disconnects the stalled clients with the largest backlogs, and no more than necessary', () => {
  expect(findDisconnected([...times(3, 100, 0), [400, 0], [200, 0], [1, 0]])).toEqual([3, 4])
})

test('counts many small backlogs, also of clients that read a few bytes', () => {
  expect(findDisconnected(times(1_000, 0.5, 100))).toHaveLength(1_000 - 513)
})

test('keeps clients that read, however large their responses are', () => {
  expect(findDisconnected([...times(10, 2_000, MiB), [100, 0]])).toEqual([])
})

test('keeps clients that read everything that was waiting', () => {
  expect(findDisconnected(times(5_000, 0.1, 0.11 * MiB))).toEqual([])
})

test('keeps one stalled client of any size', () => {
  expect(findDisconnected([[2_000, 0], ...times(2, 100, 0)])).toEqual([])
})

test('keeps clients that pause for one interval', () => {
  expect(findDisconnected(times(3, 1_000, 0), 2)).toEqual([])
  expect(findDisconnected(times(3, 1_000, 0), 3)).toEqual([0, 1])
})
