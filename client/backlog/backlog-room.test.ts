/** The client's check for room, against an etcd whose reported size is given. */

import { expect, test } from '@jest/globals'
import type { Calls } from '../calls/calls.js'
import type { Clock } from '../host/clock.js'
import type { Random } from '../host/random.js'
import { encodeBytes } from '../wire/codec.js'
import { BacklogTerms } from '../wire/generated/rpc.js'
import { BacklogRoom } from './backlog-room.js'

const QUOTA = 8_000_000
const VALUE = new Uint8Array(300_000)

/** Checks writes until one is refused. Returns the accepted bytes, and the sum of the delays. */
async function fill(report: (bytes: number) => number, timeLeftShare = 1) {
  let [bytes, delayMs] = [0, 0]
  const call = async () => ({ dbSizeQuota: QUOTA, dbSizeInUse: report(bytes), kvs: [] })
  const after = (ms: number, run: () => void) => {
    delayMs += ms
    queueMicrotask(run)
    return { cancel() {} }
  }
  const room = new BacklogRoom(
    { call } as unknown as Calls,
    { now: () => 0, after } as unknown as Clock,
    { next: () => 0.5 } as unknown as Random,
  )
  const backlogTerms = encodeBytes(BacklogTerms, {
    keysMax: 450_000,
    versions: 9,
    versionBytes: 160,
  })
  const txn = {
    backlogPrefix: Buffer.from('q/'),
    backlogTerms,
    success: [{ requestPut: { value: VALUE } }],
  }
  const write = async () => {
    for (; bytes < 10 * QUOTA; bytes += VALUE.length) await room.check(txn, timeLeftShare)
  }
  await expect(write()).rejects.toMatchObject({ code: 'no-space' })
  return { bytes, delayMs }
}

test('writes count even if a new size shows only a part of them', async () => {
  expect((await fill((bytes) => bytes / 2)).bytes).toBeLessThan(QUOTA)
})

test('large values leave room for the pages that etcd copies', async () => {
  expect((await fill((bytes) => bytes)).bytes).toBeLessThan(QUOTA - 8 * VALUE.length)
})

test('writes that are near their time limit are hardly delayed', async () => {
  expect((await fill((bytes) => bytes, 0.01)).delayMs).toBeLessThan(50)
})

test.each([
  [{ keysMax: 20 }, 'has 20 entries, and the limit is 20.'],
  [{ keysMax: 21, versions: 1_000, versionBytes: 65_536 }, 'has 20 entries. With the writes'],
])('counts the parts that a request names, and applies its terms %j', async (terms, text) => {
  const call = async (_: unknown, { key }: { key?: Buffer }) => ({
    dbSizeQuota: 2 ** 30,
    dbSizeInUse: 0,
    kvs: [{ value: Buffer.alloc(1) }],
    count: ['q/x', 'q/y'].includes(`${key}`) ? 10 : 0,
  })
  const room = new BacklogRoom(
    { call } as unknown as Calls,
    { now: () => 0 } as Clock,
    {} as Random,
  )
  const backlogTerms = encodeBytes(BacklogTerms, {
    ...terms,
    parts: [Buffer.from('x'), Buffer.from('y')],
  })
  const checked = room.check({ backlogPrefix: Buffer.from('q/'), backlogTerms }, 1)
  await expect(checked).rejects.toThrow(text)
})
