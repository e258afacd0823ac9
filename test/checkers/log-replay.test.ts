/** The log replay accepts the results of the state machine and detects any result that differs. */

import { describe, expect, test } from '@jest/globals'
import { encodeBytes, type Init } from '../../client/wire/codec.js'
import { etcdErrors } from '../../client/wire/etcd-errors.js'
import { Command, type PipelineBatch } from '../../client/wire/generated/command.js'
import { PipelineCall } from '../../client/wire/generated/pipeline.js'
import { AlarmAction, AlarmType } from '../../client/wire/generated/rpc.js'
import type { ApplyResult, BatchResponse } from '../../server/state/applied.js'
import { checkTxn } from '../../server/state/kv/check.js'
import type { Call } from '../support/model/call.js'
import { generateCalls } from '../support/model/generate.js'
import { del, op, put, txn } from '../support/model/requests.js'
import { MachineBed } from '../support/state/machine-bed.js'
import type { CommittedEntry } from './committed.js'
import { replayLog } from './log-replay.js'

/** A state machine and its log with results. */
interface RecordedMachine {
  readonly bed: MachineBed
  readonly log: CommittedEntry[]
}

async function opened(quotaBytes = 0): Promise<RecordedMachine> {
  return { bed: await MachineBed.open({ quotaBytes }), log: [] }
}

function apply({ bed, log }: RecordedMachine, ...commands: Init<Command>[]): ApplyResult {
  for (const init of commands) {
    const { index, result, raiseNoSpace: overQuota } = bed.apply(init)
    const command = Command.create(init)
    const rest = { change: undefined, startedAtMs: index, atMs: index, member: 'm1' }
    log.push({ index, term: bed.term, command, result, overQuota, ...rest })
  }
  return log.at(-1)!.result!
}

function broken({ log }: RecordedMachine): string[] {
  return replayLog(log).violations.map(({ message }) => message)
}

/** Changes the given fields of the last log entry, replays the log, and returns the violation. */
function brokenWith({ bed, log }: RecordedMachine, last: Partial<CommittedEntry>): string {
  const messages = broken({ bed, log: [...log.slice(0, -1), { ...log.at(-1)!, ...last }] })
  expect(messages).toHaveLength(1)
  return messages[0]!
}

/** Whether the call passes the validation of requests, so that it becomes a command. */
function passesValidation(call: Call): boolean {
  try {
    if (call.kind === 'txn') checkTxn(call.request)
    return call.kind !== 'range'
  } catch {
    return false
  }
}

const grant = (ID: bigint) => ({ leaseGrant: { ID, TTL: 60 } })
const revoke = (ID: bigint, leaderTerm = 0) => ({ leaseRevoke: { ID, leaderTerm } })
const rejected = (error: keyof typeof etcdErrors): ApplyResult => {
  return { ok: false, error: etcdErrors[error].error() }
}
const carriedOut = (response: object): ApplyResult => ({ ok: true, response })

function alarm(action: AlarmAction, kind: AlarmType): Init<Command> {
  return { alarm: { action, memberID: 1n, alarm: kind } }
}

/** Creates a batch for the session of lease 7, which entry 1 granted. */
function batch(
  first: number,
  calls: readonly Init<PipelineCall>[],
  more: Partial<PipelineBatch> = {},
): Init<Command> {
  const bytes = calls.map((call) => encodeBytes(PipelineCall, call))
  return {
    pipeline: { session: 7n, grantedIndex: 1, acknowledged: 0, first, calls: bytes, ...more },
  }
}
const write = (key: string): Init<PipelineCall> => ({ put: put(key, `of ${key}`) })
/**
 * All kinds of calls that use a sequence number: executed, rejected by a rule, by a member, or by
 * the session.
 */
const MIXED: readonly Init<PipelineCall>[] = [
  write('a'),
  { put: put('b', '1', { lease: 9n }) },
  { txn: txn([], [op.put('c', '1'), op.range('a')]) },
  { deleteRange: del('a', '', { prevKv: true }) },
  { leaseGrant: { ID: 8n, TTL: 60 } },
  { refusal: { status: 8, text: 'etcdserver: too many requests' } },
  { range: { key: new Uint8Array([1]) } },
  {},
  { put: put('', '1') },
  { sequence: 3, ...write('x') },
  { compaction: { revision: 2 } },
  { leaseRevoke: { ID: 8n } },
]

describe('results of the state machine are accepted', () => {
  test.each([1, 2, 3, 4])('random commands (seed %i)', async (seed) => {
    const recorded = await opened()
    for (const call of generateCalls(seed, 600, { invalid: 0 }).filter(passesValidation))
      apply(recorded, { [call.kind]: call.request })
    const { storeHistory, violations } = replayLog(recorded.log)
    expect(violations).toEqual([])
    const { revision, compactRevision } = recorded.bed.machine.store
    expect(storeHistory).toMatchObject({ revision, compactRevision })
    expect(storeHistory.compactions!.at(-1)?.revision).toBe(compactRevision)
    expect(storeHistory.events.at(-1)?.revision).toBe(revision)
  })

  test('a leader can revoke leases only in its own term, and checkpoints do not change keys', async () => {
    const recorded = await opened()
    recorded.bed.term = 3
    apply(recorded, grant(7n), { put: put('a', '1', { lease: 7n }) })
    apply(recorded, { leaseCheckpoint: { checkpoints: [{ ID: 7n, remaining_TTL: 9 }] } })
    expect(apply(recorded, revoke(7n, 2)).ok).toBe(false)
    expect(apply(recorded, revoke(7n, 3)).ok).toBe(true)
    expect(apply(recorded, revoke(7n, 3)).ok).toBe(false)
    expect(apply(recorded, grant(0n)).ok).toBe(false)
    expect(broken(recorded)).toEqual([])
    expect(
      replayLog(recorded.log).storeHistory.events.map(({ revision, prev }) => [
        revision,
        prev?.lease,
      ]),
    ).toEqual([
      [2, undefined],
      [3, 7n],
    ])
  })

  test('commands are rejected until the alarm is disarmed', async () => {
    const recorded = await opened()
    const { ACTIVATE, DEACTIVATE, GET } = AlarmAction
    const filling = txn([], [], [op.txn([], [op.put('a', '1')])])
    apply(recorded, { put: put('a', '0') }, alarm(ACTIVATE, AlarmType.NOSPACE))
    expect(apply(recorded, { txn: filling }).ok).toBe(false)
    expect(apply(recorded, grant(1n)).ok).toBe(false)
    expect(apply(recorded, { deleteRange: del('a') }).ok).toBe(true)
    apply(recorded, alarm(ACTIVATE, AlarmType.CORRUPT), alarm(GET, AlarmType.NONE))
    expect(apply(recorded, { compaction: { revision: 2 } }).ok).toBe(false)
    apply(recorded, alarm(DEACTIVATE, AlarmType.CORRUPT), alarm(DEACTIVATE, AlarmType.NOSPACE))
    expect(apply(recorded, { txn: filling }).ok).toBe(true)
    expect(broken(recorded)).toEqual([])
  })

  test('a member over its quota reports an error for an applied command', async () => {
    const recorded = await opened(1)
    expect(apply(recorded, { put: put('a', '1') }).ok).toBe(false)
    expect(broken(recorded)).toEqual([])
    expect(replayLog(recorded.log).storeHistory.revision).toBe(2)
    expect(brokenWith(recorded, { overQuota: false })).toContain('should have been executed')
    apply(recorded, { put: put('b', '1', { lease: 9n }) })
    expect(brokenWith(recorded, { overQuota: true })).toContain(
      'should have been rejected as leaseNotFound',
    )
  })
})

describe('a pipeline batch', () => {
  test('is replaced by its calls in the reference history', async () => {
    const recorded = await opened()
    apply(recorded, grant(7n), batch(1, MIXED), { put: put('d', '1') })
    const { storeHistory, violations } = replayLog(recorded.log)
    expect(violations).toEqual([])
    expect(storeHistory.revision).toBe(recorded.bed.machine.store.revision)
    expect(storeHistory.compactions).toEqual([{ revision: 2, at: 4 }])
    expect(storeHistory.log!.map(({ index, session }) => [index, session?.sequence])).toEqual([
      [1, undefined],
      ...MIXED.map((_, i) => [2, i + 1]),
      [3, undefined],
    ])
    expect(storeHistory.log!.filter(({ result }) => result?.ok).length).toBe(8)
  })

  test('that overlaps an earlier one executes only its new calls; after a gap or without a session, it executes none', async () => {
    const recorded = await opened()
    const five = ['a', 'b', 'c', 'd', 'e'].map(write)
    apply(recorded, grant(7n), batch(1, five), batch(1, five), batch(4, five, { acknowledged: 9 }))
    apply(
      recorded,
      batch(10, five),
      batch(9, five, { grantedIndex: 2 }),
      batch(1, five, { session: 9n }),
    )
    apply(recorded, batch(9, [{ leaseRevoke: { ID: 7n } }, write('z')]), grant(7n))
    apply(recorded, batch(10, five), batch(1, [write('y')], { grantedIndex: 9 }))
    const { storeHistory, violations } = replayLog(recorded.log)
    expect(violations).toEqual([])
    const numbers = storeHistory.log!.flatMap(({ session }) => session?.sequence ?? [])
    expect(numbers).toEqual([1, 2, 3, 4, 5, 6, 7, 8, 9, 1])
  })

  test('is rejected call by call while an alarm is raised', async () => {
    const recorded = await opened()
    const { ACTIVATE } = AlarmAction
    apply(recorded, grant(7n), alarm(ACTIVATE, AlarmType.NOSPACE), batch(1, MIXED))
    apply(recorded, alarm(ACTIVATE, AlarmType.CORRUPT), batch(13, MIXED))
    expect(broken(recorded)).toEqual([])
  })

  test('has answers even if the member is over its quota', async () => {
    const recorded = await opened(1)
    apply(recorded, grant(7n), batch(1, [write('a')]))
    expect(recorded.log.at(-1)!.overQuota).toBe(true)
    expect(broken(recorded)).toEqual([])
  })

  test('is reported if a call is duplicated, missing, executed after a gap, or has a wrong answer', async () => {
    const recorded = await opened()
    apply(recorded, grant(7n), batch(1, [write('a'), write('b')]))
    const { result } = recorded.log.at(-1)!
    if (!result?.ok) throw new Error('The batch was rejected')
    const { answers } = result.response as BatchResponse
    const answering = (...wrong: (Uint8Array | undefined)[]) =>
      brokenWith(recorded, { result: carriedOut({ answers: wrong }) })
    expect(answering(...answers, answers[1])).toContain('executed 3 calls instead of 2')
    expect(answering(answers[0])).toContain('executed 1 calls instead of 2')
    expect(answering(answers[1], answers[0])).toContain('call 1: revision is 3, should be 2')
    expect(brokenWith(recorded, { result: carriedOut({}) })).toContain('has no answers')
    apply(recorded, batch(4, [write('c')]))
    expect(answering(answers[0])).toContain('executed 1 calls instead of 0')
  })

  test('is reported if it is applied to a later lease with the same id', async () => {
    const recorded = await opened()
    apply(recorded, grant(7n), revoke(7n), grant(7n), batch(1, [write('a')]))
    expect(brokenWith(recorded, { result: carriedOut({ answers: [] }) })).toContain(
      'should have been rejected as leaseNotFound',
    )
  })
})

describe('wrong results are detected', () => {
  test('a response with one different field', async () => {
    const recorded = await opened()
    apply(recorded, { put: put('a', '1') }, { put: put('a', '2', { prevKv: true }) })
    const { result } = recorded.log.at(-1)!
    if (!result?.ok) throw new Error('The put was rejected')
    const { header, prevKv } = result.response as { header: object; prevKv: object }
    const wrong = carriedOut({ header, prevKv: { ...prevKv, version: 2 } })
    expect(brokenWith(recorded, { result: wrong })).toContain('prevKv.version is 2, should be 1')
    const missing = carriedOut({ header })
    expect(brokenWith(recorded, { result: missing })).toContain('prevKv is nothing')
    const later = carriedOut({ header: { revision: 4 }, prevKv })
    expect(brokenWith(recorded, { result: later })).toContain('header.revision is 4, should be 3')
  })

  test('a transaction that took the wrong branch', async () => {
    const recorded = await opened()
    apply(recorded, { txn: txn([], [op.put('a', '1')], [op.del('a')]) })
    const response = { header: { revision: 2 }, responses: [{ responsePut: {} }] }
    const result = carriedOut({ ...response, succeeded: false })
    expect(brokenWith(recorded, { result })).toContain('succeeded is false, should be true')
  })

  test('a command that is wrongly executed, wrongly rejected, or rejected for the wrong reason', async () => {
    const recorded = await opened()
    apply(recorded, { put: put('a', '1', { lease: 5n }) })
    const result = carriedOut({ header: { revision: 2 } })
    expect(brokenWith(recorded, { result })).toContain('should have been rejected as leaseNotFound')
    expect(brokenWith(recorded, { result: rejected('keyNotFound') })).toContain('instead of')
    apply(recorded, { put: put('a', '1') })
    expect(brokenWith(recorded, { result: rejected('noSpace') })).toContain(
      'should have been executed',
    )
    expect(brokenWith(recorded, { result: undefined })).toContain('has no result')
  })

  test('a revocation by an old leader that takes effect', async () => {
    const recorded = await opened()
    recorded.bed.term = 3
    apply(recorded, grant(7n), revoke(7n, 2))
    const result = carriedOut({ header: { revision: 1 } })
    expect(brokenWith(recorded, { result })).toContain('should have been rejected as notLeader')
  })

  test('a duplicate entry', async () => {
    const recorded = await opened()
    apply(recorded, { put: put('a', '1') })
    recorded.log.push(recorded.log[0]!)
    expect(broken(recorded)[0]).toContain('comes after entry 1')
  })
})
