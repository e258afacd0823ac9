/** Tests the space quota, and which commands an alarm forbids. */

import { describe, expect, test } from '@jest/globals'
import type { AlarmResponse } from '../../../client/wire/generated/rpc.js'
import {
  AlarmAction,
  AlarmType,
  PutRequest,
  RequestOp,
} from '../../../client/wire/generated/rpc.js'
import { Status } from '../../../client/wire/status.js'
import { del, op, put, txn } from '../../../test/support/model/requests.js'
import { MachineBed } from '../../../test/support/state/machine-bed.js'
import { cost, Quota } from './quota.js'

const NOSPACE = { memberID: 1n, alarm: AlarmType.NOSPACE }
const CORRUPT = { memberID: 2n, alarm: AlarmType.CORRUPT }
const { ACTIVATE, DEACTIVATE, GET } = AlarmAction

describe('cost', () => {
  test('a put costs 256 plus its bytes, a lease 64, and a transaction as much as its larger branch', () => {
    expect(cost({ put: put('abc', 'de') })).toBe(261)
    expect(cost({ leaseGrant: { ID: 1n, TTL: 1 } })).toBe(64)
    const inner = RequestOp.create({ requestTxn: txn([], [op.put('a', '')], [op.put('abcd', '')]) })
    expect(cost({ txn: txn([], [op.put('a', '')], [inner, op.del('b')]) })).toBe(260)
    expect(cost({ txn: txn([], [op.range('a'), op.del('b')]) })).toBe(0)
    expect(cost({})).toBe(0)
  })
})

describe('quota', () => {
  const request = { put: PutRequest.create({ key: new Uint8Array(44) }) }

  test('a request fits while the size plus its cost is below the limit', () => {
    let size = 600
    const quota = new Quota(1000, 0, () => size)
    expect(quota.available(request)).toBe(true)
    size = 700
    expect(new Quota(1000, 0, () => size).available(request)).toBe(false)
    expect(new Quota(1000, 0, () => size).available({})).toBe(true)
  })

  test('the size is read again before a request is rejected', () => {
    let size = 0
    const quota = new Quota(1000, 0, () => size)
    for (let i = 0; i < 3; i++) quota.spend(request)
    expect(quota.available(request)).toBe(true)
    size = 900
    for (let i = 0; i < 3; i++) quota.spend(request)
    expect(quota.available(request)).toBe(false)
  })

  test('0 means the default, a negative number disables the quota', () => {
    expect(new Quota(0, 77, () => 0).bytesMax).toBe(77)
    expect(new Quota(-1, 77, () => 1e15).available(request)).toBe(true)
  })
})

describe('over the quota', () => {
  test('the write is applied but its result is an error, and an alarm is requested once', async () => {
    const bed = await MachineBed.open({ quotaBytes: 1 })
    const applied = bed.apply({ put: put('a', 'v') })
    expect(applied.result).toMatchObject({ error: { code: Status.RESOURCE_EXHAUSTED } })
    expect(applied.raiseNoSpace).toBe(true)
    expect(bed.machine.store.keyCount).toBe(1)
    bed.ok({ alarm: { action: ACTIVATE, ...NOSPACE } })
    const rejected = bed.apply({ put: put('b', 'v') })
    expect(rejected).toMatchObject({ result: { ok: false }, raiseNoSpace: false })
    expect(bed.machine.store.keyCount).toBe(1)
  })
})

describe('alarms', () => {
  test('NOSPACE blocks commands that need space', async () => {
    const bed = await MachineBed.open()
    bed.ok({ leaseGrant: { ID: 1n, TTL: 60 } })
    bed.ok({ put: put('a', '', { lease: 1n }) })
    bed.ok({ alarm: { action: ACTIVATE, ...NOSPACE } })
    expect(bed.rejected({ put: put('a', '') })).toBe('noSpace')
    expect(bed.rejected({ leaseGrant: { ID: 2n, TTL: 60 } })).toBe('noSpace')
    expect(bed.rejected({ txn: txn([], [op.del('a')], [op.put('a', '')]) })).toBe('noSpace')
    bed.ok({ txn: txn([], [op.range('a')]) })
    bed.ok({ deleteRange: del('x') })
    bed.ok({ compaction: { revision: 2 } })
    bed.ok({ leaseRevoke: { ID: 1n } })
    bed.ok({ alarm: { action: DEACTIVATE, ...NOSPACE } })
    bed.ok({ put: put('a', '') })
  })

  test('CORRUPT blocks all client writes, and can be disarmed', async () => {
    const bed = await MachineBed.founded(1)
    bed.ok({ alarm: { action: ACTIVATE, ...CORRUPT } })
    for (const command of [
      { put: put('a', '') },
      { deleteRange: del('a') },
      { txn: txn([], []) },
      { compaction: { revision: 1 } },
      { leaseGrant: { ID: 1n, TTL: 60 } },
      { leaseRevoke: { ID: 1n } },
    ])
      expect(bed.rejected(command)).toBe('corrupt')
    bed.ok({ memberAttributes: { memberId: 1n, name: 'x' } })
    bed.ok({ alarm: { action: DEACTIVATE, ...CORRUPT } })
    bed.ok({ put: put('a', '') })
  })

  test('GET filters by kind; ACTIVATE and DEACTIVATE return the affected alarm', async () => {
    const bed = await MachineBed.open()
    const alarm = (action: AlarmAction, which: object) => {
      return bed.ok<AlarmResponse>({ alarm: { action, ...which } }).alarms
    }
    expect(alarm(ACTIVATE, NOSPACE)).toEqual([NOSPACE])
    expect(alarm(ACTIVATE, NOSPACE)).toEqual([NOSPACE])
    expect(alarm(ACTIVATE, CORRUPT)).toEqual([CORRUPT])
    expect(alarm(ACTIVATE, { memberID: 1n, alarm: AlarmType.NONE })).toEqual([])
    await bed.restart()
    expect(alarm(GET, { memberID: 99n, alarm: AlarmType.NONE })).toEqual([NOSPACE, CORRUPT])
    expect(alarm(GET, { alarm: AlarmType.CORRUPT })).toEqual([CORRUPT])
    expect(alarm(DEACTIVATE, { memberID: 9n, alarm: AlarmType.CORRUPT })).toEqual([])
    expect(alarm(DEACTIVATE, CORRUPT)).toEqual([CORRUPT])
    expect(alarm(7 as AlarmAction, NOSPACE)).toEqual([])
    await bed.restart()
    expect(alarm(GET, {})).toEqual([NOSPACE])
  })
})
