/** Tests the checker for lease expirations. */

import { describe, expect, test } from '@jest/globals'
import { EventType } from '../../client/wire/generated/kv.js'
import { checkLeaseExpirations } from './lease-expirations.js'
import type { LeaseRecord } from './lease-record.js'
import type { StoreHistory } from './store-history.js'

const LEASE = 7n

/** A key with a lease is put at revision 2 and deleted at revision 3. */
const HISTORY = {
  events: [
    {
      revision: 3,
      type: EventType.DELETE,
      kv: { key: 'x/c1/0' },
      prev: { key: 'x/c1/0', lease: LEASE },
    },
  ],
} as unknown as StoreHistory

const record = (kind: LeaseRecord['kind'], beganMs: number, ttlSeconds = 2): LeaseRecord => ({
  ...{ process: 'c1', leaseId: LEASE, kind, began: 0, beganMs, ended: 1, endedMs: beganMs },
  answer: { kind: 'ok', ttlSeconds },
})

const check = (records: readonly LeaseRecord[], observedMs: number) =>
  checkLeaseExpirations(records, HISTORY, new Map([[3, observedMs]]))

describe('a lease that was not revoked', () => {
  test('may expire after its TTL', () => {
    expect(check([record('grant', 1000)], 3000)).toEqual({ expired: 1, violations: [] })
  })

  test('must not expire earlier', () => {
    expect(check([record('grant', 1000)], 2999).violations).toMatchObject([
      { rule: 'lease expired early' },
    ])
  })

  test('is extended by a keep-alive', () => {
    const records = [record('grant', 0), record('keepAlive', 1900)]
    expect(check(records, 3000).violations).toHaveLength(1)
    expect(check(records, 3900).violations).toEqual([])
  })
})

test('leases that were revoked or whose id was granted twice are not checked', () => {
  const grant = record('grant', 1000)
  expect(check([grant, record('revoke', 1500, 0)], 1600).violations).toEqual([])
  expect(check([grant, record('grant', 2500)], 1600).violations).toEqual([])
})
