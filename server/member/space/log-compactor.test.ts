/** Log compaction: the order of its steps, and what it keeps. */

import { expect, test } from '@jest/globals'
import { silentLog } from '../../../client/host/log.js'
import { LOG_BYTES_MAX } from '../../config/limits.js'
import type { Wal, WalBatch } from '../../storage/wal.js'
import type { MemberState } from '../member-state.js'
import type { RaftDriver } from '../raft-driver.js'
import { LogCompactor } from './log-compactor.js'

function setup(catchUpEntries = 5) {
  const steps: string[] = []
  const fatal: Error[] = []
  let onCommitted: () => void = () => {}
  const raft = {
    status: { firstIndex: 1 },
    compact: (index: number) => {
      steps.push(`memory ${index}`)
      raft.status.firstIndex = index + 1
    },
  }
  const state = {
    point: { index: 0, term: 1, confState: undefined },
    commit: () =>
      new Promise<void>((resolve) => {
        onCommitted = resolve
      }),
  }
  const wal = {
    append: ({ snapshot }: WalBatch, done: () => void) => {
      if (snapshot!.index < raft.status.firstIndex - 1) throw new Error('older than the log')
      steps.push(`marker ${snapshot!.index}`)
      done()
    },
    release: async (index: number) => {
      steps.push(`segments ${index}`)
    },
  }
  const compactor = new LogCompactor(
    {
      raft: raft as unknown as RaftDriver,
      wal: wal as unknown as Wal,
      state: state as unknown as MemberState,
      log: silentLog,
      snapshotCount: 10,
      catchUpEntries,
      logBytesMax: LOG_BYTES_MAX,
      onFatal: (reason) => fatal.push(reason),
    },
    0,
  )
  const apply = (index: number, bytes = 1) => {
    state.point = { ...state.point, index }
    compactor.onApplied(index, bytes)
  }
  const settle = () => new Promise((resolve) => setImmediate(resolve))
  return { raft, steps, fatal, compactor, apply, settle, finishCommit: () => onCommitted() }
}

test('the snapshot marker is written after the database commit, then all but the newest entries are dropped', async () => {
  const harness = setup()
  for (let index = 1; index <= 10; index++) harness.apply(index)
  await harness.settle()
  expect(harness.steps).toEqual([])
  for (let index = 11; index <= 30; index++) harness.apply(index)
  harness.finishCommit()
  await harness.settle()
  expect(harness.steps).toEqual(['marker 10', 'memory 5', 'segments 10'])
  harness.apply(31)
  harness.finishCommit()
  await harness.settle()
  expect(harness.steps.slice(3)).toEqual(['marker 31', 'memory 26', 'segments 31'])
})

test('a log that is too large for memory is compacted completely', async () => {
  const harness = setup()
  harness.apply(1, 200 * 2 ** 20)
  harness.finishCommit()
  await harness.settle()
  expect(harness.steps).toEqual(['marker 1', 'memory 1', 'segments 1'])
})

test('no snapshot marker is written if a newer snapshot was installed during the database commit', async () => {
  const harness = setup()
  for (let index = 1; index <= 10; index++) harness.apply(index)
  harness.raft.status.firstIndex = 501
  harness.compactor.reset(500)
  harness.finishCommit()
  await harness.settle()
  expect([harness.fatal, harness.steps]).toEqual([[], []])
  harness.apply(510)
  harness.finishCommit()
  await harness.settle()
  expect(harness.steps[0]).toBe('marker 510')
})

test('a stopped compactor does nothing', async () => {
  const harness = setup()
  for (let index = 1; index <= 10; index++) harness.apply(index)
  harness.compactor.stop()
  harness.finishCommit()
  await harness.settle()
  for (let index = 11; index <= 30; index++) harness.apply(index)
  await harness.settle()
  expect(harness.steps).toEqual([])
})
