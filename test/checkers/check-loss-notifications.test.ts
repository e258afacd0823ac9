/**
 * The checker reports lock holders that learn too late that they have lost the lock, but only where
 * a timely notification is guaranteed. M4 is the rule in check-loss-notifications.ts.
 */

import { describe, expect, test } from '@jest/globals'
import { EventType } from '../../client/wire/generated/kv.js'
import type { ModelEvent } from '../support/model/model.js'
import {
  canNotifyInTime,
  checkLossNotifications,
  type LossNotificationMaterial,
} from './check-loss-notifications.js'
import type { CommittedEntry } from './committed.js'
import type { HoldEnd, LockRecord } from './lock-record.js'

const exact = { serverRateMax: 1, holderRateMin: 1, holderAheadMsMax: 0 }
const moment = (ms: number) => ({ at: ms, ms })
const lost = (ms: number): HoldEnd => ({ kind: 'lost', reason: 'expired', moment: moment(ms) })

const grant = (end: HoldEnd | undefined): LockRecord => ({
  process: 'p',
  recipe: 'mutex',
  name: 'm',
  leaseId: 7n,
  key: 'm/7',
  fencingToken: 2,
  asked: moment(100),
  granted: moment(200),
  end,
})

/**
 * Checks one holder, whose key is deleted at revision 3 when `lease` is revoked. `leaderTerm` is
 * the term of the leader that noticed the expiry, or 0 if a client revoked it.
 */
function checked(
  end: HoldEnd | undefined,
  {
    leaderTerm = 5,
    lease = 7n,
    appliedIndex = 0,
    ...more
  }: Partial<LossNotificationMaterial> & Record<string, unknown> = {},
): string[] {
  const event = (revision: number, type: EventType) =>
    ({ revision, type, kv: { key: 'm/7', lease: 7n }, prev: undefined }) as unknown as ModelEvent
  const entry = (atMs: number, revision: number, command: object) =>
    ({ atMs, command, result: { ok: true, response: { header: { revision } } } }) as CommittedEntry
  const evidence: LossNotificationMaterial = {
    grants: [grant(end)],
    events: [event(2, EventType.PUT), event(3, EventType.DELETE)],
    log: [
      entry(200, 2, { put: {} }),
      entry(1_000, 3, { leaseRevoke: { ID: lease, leaderTerm }, appliedIndex }),
      entry(1_500, 3, { leaseRevoke: { ID: 9n, leaderTerm: 5 } }),
    ],
    clocks: exact,
    pauses: () => false,
    ...more,
  }
  return checkLossNotifications(evidence).map(({ rule }) => rule)
}

describe('a holder whose lease expired', () => {
  test('causes no violation if it was notified, or released the lock, before the lease expired', () => {
    expect(checked(lost(999))).toEqual([])
    expect(checked(lost(1_000))).toEqual([])
    const began = moment(900)
    expect(checked({ kind: 'released', began, moment: moment(1_200) })).toEqual([])
    expect(checked({ kind: 'unknown', reason: '', moment: moment(1_200) })).toEqual([])
  })

  test('violates M4 if it is notified late or never, or releases the lock late', () => {
    expect(checked(lost(1_001))).toEqual(['lock M4'])
    expect(checked(undefined)).toEqual(['lock M4'])
    const began = moment(1_100)
    expect(checked({ kind: 'released', began, moment: moment(1_200) })).toEqual(['lock M4'])
  })

  test('has no guarantee while it is paused', () => {
    expect(
      checked(lost(1_300), { pauses: (process, ms) => process === 'p' && ms === 1_000 }),
    ).toEqual([])
  })

  test('has no guarantee if a client revoked the lease or deleted the key', () => {
    expect(checked(lost(1_300), { leaderTerm: 0 })).toEqual([])
    expect(checked(lost(1_300), { lease: 8n })).toEqual([])
    expect(checked(lost(1_300), { log: undefined })).toEqual([])
  })

  test('has no guarantee if clock rates differ by more than the margin', () => {
    expect(canNotifyInTime({ ...exact, serverRateMax: 1.05, holderRateMin: 0.98 })).toBe(true)
    expect(canNotifyInTime({ ...exact, serverRateMax: 1.1, holderRateMin: 0.98 })).toBe(false)
    expect(canNotifyInTime({ ...exact, holderAheadMsMax: 120 })).toBe(false)
    expect(checked(lost(1_300), { clocks: { ...exact, serverRateMax: 1.2 } })).toEqual([])
  })
})

test('a revocation after a hang-up violates M5 while the holder runs, even if it is paused', () => {
  const hangUp = { leaderTerm: 0, appliedIndex: 4, pauses: () => true }
  expect(checked(lost(1_001), hangUp)).toEqual(['lock M5'])
  expect(checked(lost(999), hangUp)).toEqual([])
})
