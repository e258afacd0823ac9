/**
 * The lease checker detects each violation and accepts correct leases. L1 to L7 are the rules in
 * lease-rules.ts.
 */

import { describe, expect, test } from '@jest/globals'
import { Command } from '../../client/wire/generated/command.js'
import { EventType } from '../../client/wire/generated/kv.js'
import type { ModelEvent } from '../support/model/model.js'
import type { CommittedEntry } from './committed.js'
import type { LeaseAnswer, LeaseRecord } from './lease-record.js'
import { checkLeases, type LeaseMaterial } from './lease-rules.js'

const LEASE = 7n

/** Builds a log with leases and attached keys. */
class Log {
  readonly committed: CommittedEntry[] = []
  readonly events: ModelEvent[] = []
  revision = 1
  term = 1

  grant(atMs: number, ttlSeconds: number, id = LEASE): this {
    const response = { header: { revision: this.revision }, ID: id, TTL: ttlSeconds }
    return this.#add(atMs, { leaseGrant: { ID: id, TTL: ttlSeconds } }, response)
  }

  /** @param leaderTerm 0 for a revocation by a client. */
  revoke(atMs: number, keys: readonly string[], leaderTerm = this.term, id = LEASE): this {
    if (keys.length > 0) this.revision++
    for (const key of keys) this.#event(EventType.DELETE, key, 0n)
    const response = { header: { revision: this.revision } }
    return this.#add(atMs, { leaseRevoke: { ID: id, leaderTerm } }, response)
  }

  put(atMs: number, key: string, lease = LEASE): this {
    this.revision++
    this.#event(EventType.PUT, key, lease)
    const response = { header: { revision: this.revision } }
    return this.#add(atMs, { put: { key: Buffer.from(key), lease } }, response)
  }

  delete(atMs: number, key: string): this {
    this.revision++
    this.#event(EventType.DELETE, key, 0n)
    const response = { header: { revision: this.revision } }
    return this.#add(atMs, { deleteRange: { key: Buffer.from(key) } }, response)
  }

  newTerm(atMs: number): this {
    this.term++
    return this.#add(atMs)
  }

  /** Lets the last entry be applied in steps, the last of which ends at `atMs`. */
  lastUntil(atMs: number): this {
    this.committed.push({ ...this.committed.pop()!, atMs })
    return this
  }

  #event(type: EventType, key: string, lease: bigint): void {
    const { revision } = this
    const kv = { key, lease, modRevision: revision } as ModelEvent['kv']
    this.events.push({ revision, type, kv, prev: undefined })
  }

  #add(atMs: number, command?: Parameters<typeof Command.create>[0], response = {}): this {
    this.committed.push({
      index: this.committed.length + 1,
      term: this.term,
      command: command && Command.create(command),
      change: undefined,
      result: command && { ok: true, response },
      overQuota: false,
      startedAtMs: atMs,
      atMs,
      member: 'm1',
    })
    return this
  }
}

/** Creates a record whose positions in the common order equal its times in milliseconds. */
function record(
  kind: LeaseRecord['kind'],
  beganMs: number,
  endedMs: number,
  answer: LeaseAnswer,
): LeaseRecord {
  const common = { process: 'c1', leaseId: LEASE, kind, beganMs, endedMs, answer }
  return { ...common, began: beganMs, ended: endedMs }
}

const ok = (ttlSeconds: number): LeaseAnswer => ({ kind: 'ok', ttlSeconds })
const renewed = (beganMs: number, endedMs: number, ttlSeconds = 5) =>
  record('keepAlive', beganMs, endedMs, ok(ttlSeconds))
const asked = () => record('grant', 990, 1_010, ok(5))
const left = (beganMs: number, endedMs: number, seconds: number) =>
  record('timeToLive', beganMs, endedMs, ok(seconds))
const gone = (beganMs: number, endedMs: number) =>
  record('keepAlive', beganMs, endedMs, { kind: 'gone' })

function checked(log: Log, records: LeaseRecord[] = [], more: Partial<LeaseMaterial> = {}) {
  const { committed, events } = log
  const violations = checkLeases({
    committed,
    events,
    records,
    rateMax: 1,
    rateMin: 1,
    ...more,
  })
  return violations.map(({ rule }) => rule)
}

const granted = () => new Log().grant(1_000, 5)

describe('correct leases', () => {
  test('granted, renewed, and expired after the TTL', () => {
    const log = granted().put(1_100, 'a').put(1_200, 'b').revoke(9_500, ['a', 'b'])
    expect(checked(log, [renewed(4_000, 4_020), gone(10_000, 10_010)])).toEqual([])
  })

  test('revoked early by a client', () => {
    expect(checked(granted().revoke(1_500, [], 0), [gone(1_400, 1_600)])).toEqual([])
  })

  test("expired early, but only by as much as the leader's clock is fast", () => {
    expect(checked(granted().revoke(5_910, []), [], { rateMax: 1.02 })).toEqual([])
  })

  test('the remaining time decreases, and a renewal restores it', () => {
    const records = [left(2_000, 2_010, 3), left(3_000, 3_010, 2), renewed(3_500, 3_510)]
    expect(checked(granted(), [...records, left(4_000, 4_010, 4)])).toEqual([])
  })

  test('keys that were detached before the lease ended are not deleted with it', () => {
    const log = granted().put(1_100, 'a').put(1_150, 'b').put(1_200, 'a', 0n).delete(1_300, 'b')
    expect(checked(log.revoke(6_500, []))).toEqual([])
  })

  test('the id of an ended lease can be granted again', () => {
    const log = granted().revoke(6_500, []).grant(7_000, 5).put(7_100, 'a')
    expect(checked(log, [renewed(7_200, 7_210), gone(6_600, 6_700)])).toEqual([])
  })

  test('a renewal that was sent before the lease ended may succeed', () => {
    expect(checked(granted().revoke(6_500, []), [renewed(6_499, 6_800, 0)])).toEqual([])
  })

  test('a new leader restarts the TTL of leases that nobody renews', () => {
    const log = granted().newTerm(6_000).revoke(11_400, [])
    expect(checked(log, [asked()], { calm: { fromMs: 0, toMs: 60_000, boundMs: 1_000 } })).toEqual(
      [],
    )
  })

  test('a grant and a revocation take effect before their batch has been applied in full', () => {
    const slow = () => granted().lastUntil(1_400)
    expect(checked(slow().revoke(6_000, []))).toEqual([])
    expect(checked(slow(), [renewed(1_100, 1_110), gone(900, 1_050)])).toEqual([])
    expect(checked(slow(), [gone(1_100, 1_110)])).toEqual([])
    const revoked = granted().revoke(1_500, [], 0).lastUntil(1_900)
    expect(checked(revoked, [gone(1_600, 1_610)])).toEqual([])
  })

  test('a lease that is kept alive does not have to expire', () => {
    const records = [asked(), renewed(10_000, 10_010), renewed(14_000, 14_010)]
    expect(
      checked(granted(), records, { calm: { fromMs: 5_000, toMs: 18_000, boundMs: 1_000 } }),
    ).toEqual([])
  })
})

describe('violations', () => {
  test('L1: expired before the TTL of its grant', () => {
    expect(checked(granted().revoke(5_900, []))).toEqual(['lease L1'])
    expect(checked(granted().lastUntil(1_400).revoke(5_900, []))).toEqual(['lease L1'])
  })

  test('L1: expired before the TTL of an acknowledged keep-alive', () => {
    expect(checked(granted().revoke(8_900, []), [renewed(4_000, 4_020)])).toEqual(['lease L1'])
  })

  test('L1: reported as gone too early', () => {
    expect(checked(granted(), [renewed(4_000, 4_020), gone(5_000, 5_010)])).toEqual(['lease L1'])
  })

  test('L2: keys remain after their lease has ended', () => {
    const log = granted().put(1_100, 'a').put(1_200, 'b').revoke(9_500, ['a'])
    expect(checked(log)).toEqual(['lease L2'])
  })

  test('L2: the keys of an ended lease are deleted in two revisions, or together with other keys', () => {
    const twice = granted().put(1_100, 'a').put(1_200, 'b').delete(9_400, 'a')
    twice.committed.pop()
    expect(checked(twice.revoke(9_500, ['b']))).toEqual(['lease L2'])
    const more = granted().put(1_100, 'a').revoke(9_500, ['a', 'x'])
    expect(checked(more)).toEqual(['lease L2'])
  })

  test('L3: a keep-alive that was sent after the lease ended succeeds', () => {
    expect(checked(granted().revoke(6_500, []), [renewed(6_510, 6_520)])).toEqual(['lease L3'])
    expect(checked(new Log(), [renewed(6_510, 6_520)])).toEqual(['lease L3'])
  })

  test('L4: a key is attached to a lease that never existed or has ended', () => {
    expect(checked(new Log().put(1_000, 'a'))).toEqual(['lease L4'])
    expect(checked(granted().revoke(6_500, []).put(6_600, 'a'))).toEqual(['lease L4'])
    expect(checked(new Log().put(1_000, 'a').grant(1_100, 5))).toEqual(['lease L4'])
  })

  test('L5: a new leader revokes a lease before its guaranteed time has passed', () => {
    const log = granted().newTerm(4_500).revoke(8_900, [])
    expect(checked(log, [renewed(4_000, 4_020)])).toEqual(['lease L5'])
    expect(checked(log, [left(4_000, 4_020, 5)])).toEqual(['lease L5'])
  })

  test('L5: less time remains than was guaranteed', () => {
    expect(checked(granted(), [renewed(4_000, 4_020), left(5_000, 5_010, 2)])).toEqual(['lease L5'])
  })

  test('L6: a lease is revoked by an entry that a leader proposed in an earlier term', () => {
    expect(checked(granted().newTerm(6_400).revoke(6_500, [], 1))).toEqual(['lease L6'])
  })

  test('L7: with no faults, an abandoned lease is not revoked in time', () => {
    const calm = { fromMs: 2_000, toMs: 60_000, boundMs: 1_000 }
    expect(checked(granted(), [asked()], { calm })).toEqual(['lease L7'])
    expect(checked(granted().revoke(8_900, []), [asked()], { calm })).toEqual(['lease L7'])
    expect(checked(granted().revoke(7_900, []), [asked()], { calm })).toEqual([])
    // Without a record of the grant, the lease belongs to an unrecorded client, which may renew it.
    expect(checked(granted(), [], { calm })).toEqual([])
  })
})
