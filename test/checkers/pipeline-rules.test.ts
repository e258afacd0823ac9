/** The pipeline checker detects a violation of each rule and accepts correct histories. */

import { describe, expect, test } from '@jest/globals'
import { etcdErrors } from '../../client/wire/etcd-errors.js'
import { Command } from '../../client/wire/generated/command.js'
import { AlarmAction, AlarmType } from '../../client/wire/generated/rpc.js'
import type { ApplyResult } from '../../server/state/applied.js'
import type { Call } from '../support/model/call.js'
import { Model } from '../support/model/model.js'
import { op, put, range, txn } from '../support/model/requests.js'
import { isReadOnlyCall } from '../support/model/sessions.js'
import type { CommittedEntry } from './committed.js'
import { createRejection, FAILED, UNKNOWN } from './history-builder.js'
import type { Answer, Operation } from './operation.js'
import { checkPipeline } from './pipeline-rules.js'

const GRANTED_INDEX = 3

/**
 * Builds a history in which the model answers every call and every write has a sequence number,
 * unless a test changes that.
 */
class History {
  readonly operations: Operation[] = []
  log: CommittedEntry[] = []
  readonly #model = new Model()
  readonly #numbers = new Map<bigint, number>()

  /** Adds a call with its response. */
  ask(
    call: Call,
    { process = 'c1', session = 7n }: { process?: string; session?: bigint } = {},
  ): this {
    const result = this.happen(call, session)
    const answer: Answer = result.ok
      ? { kind: 'ok', response: result.response as never }
      : createRejection('leaseNotFound')
    return this.note(call, answer, process)
  }

  /** Adds an operation with this outcome without executing its call. */
  note(call: Call, answer: Answer | undefined, process = 'c1'): this {
    const id = this.operations.length
    const times = { began: 2 * id, ended: 2 * id + 1, beganMs: id, endedMs: id }
    this.operations.push({ id, process, call, ...times, answer })
    return this
  }

  /**
   * Executes a call without adding an operation. A write gets the next sequence number of the
   * session `id`; with 0n it is an entry outside of any session.
   */
  happen(call: Call, id = 7n): ApplyResult {
    const outcome = this.#model.execute(call)
    const result: ApplyResult = outcome.ok
      ? { ok: true, response: outcome.response as never }
      : { ok: false, error: etcdErrors[outcome.error].error() }
    if (isReadOnlyCall(call)) return result
    const sequence = (this.#numbers.get(id) ?? 0) + 1
    this.#numbers.set(id, sequence)
    this.log.push({
      index: 10 + this.log.length,
      term: 1,
      command: Command.create({ [call.kind]: call.request }),
      change: undefined,
      result,
      overQuota: false,
      startedAtMs: 0,
      atMs: 0,
      member: 'm1',
      ...(id !== 0n && { session: { id, grantedIndex: GRANTED_INDEX, sequence } }),
    })
    return result
  }

  /** Skips a sequence number, as if a call that is not in the history had used it. */
  fill(id = 7n): this {
    this.#numbers.set(id, (this.#numbers.get(id) ?? 0) + 1)
    return this
  }

  get verdict(): ReturnType<typeof checkPipeline> {
    const pipelined = new Set(['c1', 'c2'])
    return checkPipeline({ operations: this.operations, log: this.log, pipelined })
  }

  /** The violated rules. */
  get broken(): string[] {
    return this.verdict.violations.map(({ rule }) => rule.replace('pipeline: ', ''))
  }
}

const write = (value: string, lease = 0n): Call => ({
  kind: 'put',
  request: put('k', value, { lease }),
})
const READ: Call = { kind: 'range', request: range('k') }

/** Returns the history with one answer replaced. */
function answering(history: History, id: number, answer: Answer | undefined): History {
  history.operations[id] = { ...history.operations[id]!, answer }
  return history
}

describe('correct histories are accepted', () => {
  test('ordered writes, reads between them, rejections, two clients', () => {
    const history = new History()
    history.ask(write('1')).ask(READ).ask(write('2', 9n)).ask(READ)
    history.ask(write('3'), { process: 'c2', session: 8n }).ask(READ, { process: 'c2' })
    history.ask({ kind: 'txn', request: txn([], [op.put('k', '4'), op.range('k')]) }).ask(READ)
    expect(history.verdict).toEqual({
      violations: [],
      writes: 4,
      answered: 3,
      reads: 4,
      sessions: 2,
    })
  })

  test('unknown outcomes: executed, not executed, or replaced by a rejection', () => {
    const history = new History().ask(write('1'))
    history.happen(write('2'))
    history.note(write('2'), UNKNOWN).fill().note(write('3'), UNKNOWN).ask(write('4'))
    history.note(write('5'), UNKNOWN).note(write('6'), FAILED).note(write('7'), undefined)
    expect(history.broken).toEqual([])
  })

  test('a session that is lost with an unacknowledged write, and the next session', () => {
    const history = new History().ask(write('1')).note(write('2'), UNKNOWN)
    history.happen(write('2'))
    history.ask(READ).ask(write('3'), { session: 8n })
    expect(history.broken).toEqual([])
  })

  test('equal requests, which this checker skips because repeats.ts checks them', () => {
    const history = new History().ask(write('1')).ask(write('1')).ask(write('2'))
    expect(history.broken).toEqual([])
  })

  test('a transaction with nested reads that was executed after its caller gave up', () => {
    const call: Call = { kind: 'txn', request: txn([], [op.txn([], [op.range('k')])]) }
    const history = new History().note(call, FAILED).note(call, FAILED)
    history.happen(call)
    expect(history.broken).toEqual([])
  })

  test('a client without the pipeline, whose reads may be stale and whose writes have no sequence number', () => {
    const history = new History().ask(write('1'), { process: 'c9', session: 0n })
    history.note(READ, { kind: 'ok', response: { header: { revision: 1 } } as never }, 'c9')
    expect(history.broken).toEqual([])
  })

  test('a cluster without space, which grants no session', () => {
    const history = new History().ask(write('1'), { session: 0n })
    expect(history.broken).toEqual(['numbered'])
    const alarm = { action: AlarmAction.ACTIVATE, alarm: AlarmType.NOSPACE, memberID: 1n }
    history.log.push({ ...history.log[0]!, command: Command.create({ alarm }) })
    expect(history.broken).toEqual([])
  })
})

describe('violations are detected:', () => {
  test('a write that is in the log twice, in one session or in two', () => {
    for (const session of [7n, 8n, 0n]) {
      const history = new History().ask(write('1'))
      history.happen(write('1'), session)
      expect(history.broken).toEqual(['once'])
    }
  })

  test('a write with an unknown outcome that was executed twice', () => {
    const history = new History().note(write('1'), UNKNOWN)
    history.happen(write('1'))
    history.happen(write('1'), 8n)
    expect(history.broken).toEqual(['once'])
  })

  test('an acknowledged write that was not executed', () => {
    const history = new History().ask(write('1')).ask(write('2'))
    history.log.splice(0, 1)
    expect(history.broken).toContain('once')
  })

  test('a rejected or failed write that was executed', () => {
    expect(answering(new History().ask(write('1')), 0, FAILED).broken).toEqual(['once'])
    const second = answering(new History().ask(write('1')), 0, createRejection('leaseNotFound'))
    expect(second.broken).toEqual(['once'])
  })

  test('a write with the response to another write', () => {
    const history = new History().ask(write('1')).ask(write('2'))
    const [{ answer }] = history.operations as [Operation]
    expect(answering(history, 1, answer).broken).toEqual(['answer'])
  })

  test('a rejection for the wrong reason', () => {
    const history = new History().ask(write('1', 9n))
    expect(answering(history, 0, createRejection('keyNotFound')).broken).toEqual(['answer'])
  })

  test('writes that are not in the order of their calls', () => {
    const history = new History()
    history.happen(write('2'))
    history.happen(write('1'))
    history.note(write('1'), UNKNOWN).note(write('2'), UNKNOWN)
    expect(history.broken).toEqual(['order'])
  })

  test('writes from two processes in one session', () => {
    const history = new History().ask(write('1')).ask(write('2'), { process: 'c2' })
    expect(history.broken).toEqual(['order'])
  })

  test('a missing sequence number before a write', () => {
    const history = new History().ask(write('1')).note(write('2'), UNKNOWN).ask(write('3'))
    expect(history.broken).toEqual(['order'])
  })

  test('a read that misses an earlier acknowledged write', () => {
    const history = new History().ask(write('1')).ask(READ)
    const early = { kind: 'ok', response: { header: { revision: 1 } } as never } as const
    expect(answering(history, 1, early).broken).toEqual(['visible'])
  })

  test('a read that misses an earlier write with an unknown outcome, even after the session was lost', () => {
    const history = new History().ask(READ)
    const early = history.operations[0]!.answer
    history.note(write('1'), UNKNOWN).note(READ, early)
    expect(history.broken).toEqual([])
    history.happen(write('1'))
    expect(history.broken).toEqual(['visible'])
    history.ask(write('2'), { session: 8n })
    expect(history.broken).toEqual(['visible'])
  })

  test('a read of an older revision than the previous one', () => {
    const history = new History().ask(READ).ask(write('1'), { process: 'c2', session: 8n })
    history.ask(READ).note(READ, history.operations[0]!.answer)
    expect(history.broken).toEqual(['visible'])
  })

  test.each([
    ['no range', [], ['visible']],
    ['a linearizable range', [op.range('k')], ['visible']],
    ['only serializable ranges', [op.range('k', '', { serializable: true })], []],
  ])('an outdated transaction with %s', (_, ranges, rules) => {
    const read: Call = { kind: 'txn', request: txn([], ranges) }
    const history = new History().ask(read).ask(write('1'))
    expect(history.note(read, history.operations[0]!.answer).broken).toEqual(rules)
  })

  test('a call that was rejected as invalid without an etcd error', () => {
    const history = new History().note(write('1'), { kind: 'failed', reason: 'invalid-argument' })
    expect(history.broken).toEqual(['protocol'])
  })
})
