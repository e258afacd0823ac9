/**
 * The session checker accepts the sessions of the state machine and detects sessions that do not
 * match the log.
 */

import { describe, expect, test } from '@jest/globals'
import type { Init } from '../../client/wire/codec.js'
import { encodeBytes } from '../../client/wire/codec.js'
import { Command, type PipelineBatch } from '../../client/wire/generated/command.js'
import { PipelineCall } from '../../client/wire/generated/pipeline.js'
import { Status } from '../../client/wire/status.js'
import { put } from '../support/model/requests.js'
import { MachineBed } from '../support/state/machine-bed.js'
import { type ComparedSessions, SessionStateChecker } from './session-state.js'

/**
 * Creates a machine whose sessions are checked after each entry. A test can pass wrong sessions to
 * the checker instead.
 */
async function checked() {
  const bed = await MachineBed.open()
  const check = new SessionStateChecker()
  const apply = (init: Init<Command>, replaced: Partial<ComparedSessions> = {}) => {
    const { index, result, raiseNoSpace: overQuota } = bed.apply(init)
    const command = Command.create(init)
    const rest = { term: 1, change: undefined, startedAtMs: 0, atMs: 0, member: 'm1' }
    check.addCommitted({ index, command, result, overQuota, ...rest })
    const { sessions } = bed.machine
    const get = (id: bigint) => sessions.get(id)
    const answer = (id: bigint, sequence: number) => sessions.answer(id, sequence)
    check.applied('m2', index, { get, answer, ...replaced })
    return check.violation?.message
  }
  const batch = (first: number, calls: number, more: Partial<PipelineBatch> = {}) => ({
    pipeline: {
      session: 7n,
      grantedIndex: 1,
      acknowledged: 0,
      first,
      calls: Array.from({ length: calls }, () => encodeBytes(PipelineCall, { put: put('k', 'v') })),
      ...more,
    },
  })
  apply({ leaseGrant: { ID: 7n, TTL: 60 } })
  return { check, apply, batch, view: () => bed.machine.sessions.get(7n)! }
}

const encoded = (call: Init<PipelineCall>) => encodeBytes(PipelineCall, call)

describe('accepted', () => {
  test('new, resent and overlapping batches, gaps, acknowledgements, other leases', async () => {
    const { check, apply, batch } = await checked()
    apply(batch(1, 5))
    apply(batch(1, 5, { acknowledged: 3 }))
    apply(batch(4, 5, { acknowledged: 2 }))
    apply(batch(20, 5, { acknowledged: 99 }))
    apply(batch(9, 1, { grantedIndex: 2 }))
    apply(
      batch(9, 2, {
        acknowledged: 9,
        calls: [encoded({}), encoded({ leaseGrant: { ID: 8n, TTL: 9 } })],
      }),
    )
    apply(batch(1, 2, { session: 8n, grantedIndex: 7 }))
    apply(batch(11, 1, { calls: [encoded({ leaseRevoke: { ID: 7n } }), encoded({})] }))
    apply({ leaseGrant: { ID: 7n, TTL: 60 } })
    apply(batch(12, 2))
    apply(batch(1, 2, { grantedIndex: 10 }))
    expect(check.violation).toBeUndefined()
    expect(check.checkCount).toBe(9)
  })

  test('the end of another session after a call with an invalid request', async () => {
    const { check, apply, batch } = await checked()
    apply({ leaseGrant: { ID: 8n, TTL: 60 } })
    const rejection = { status: Status.INVALID_ARGUMENT, text: 'etcdserver: key is not provided' }
    const calls = [
      encoded({ refusal: rejection }),
      encoded({}),
      encoded({ leaseRevoke: { ID: 8n } }),
    ]
    apply(batch(1, 3, { calls }))
    apply(batch(1, 1, { session: 8n, grantedIndex: 2 }))
    expect(check.violation).toBeUndefined()
    expect(check.checkCount).toBe(1)
  })
})

describe('detected', () => {
  test('a missing session', async () => {
    const { apply, batch } = await checked()
    expect(apply(batch(1, 5), { get: () => undefined })).toContain('the session is missing')
  })

  test('a session with a higher or lower sequence number', async () => {
    for (const applied of [4, 6]) {
      const { apply, batch, view } = await checked()
      const replaced = { get: () => ({ ...view(), applied }) }
      expect(apply(batch(1, 5), replaced)).toContain(`applied ${applied}, should be 5`)
    }
  })

  test('answers that were dropped before their acknowledgement, or kept after it', async () => {
    const early = await checked()
    early.apply(early.batch(1, 5))
    const replaced = { get: () => ({ ...early.view(), acknowledged: 5 }) }
    expect(early.apply(early.batch(6, 1, { acknowledged: 2 }), replaced)).toContain(
      'acknowledged 5, should be 2',
    )
    const late = await checked()
    late.apply(late.batch(1, 5))
    const kept = { get: () => ({ ...late.view(), answerCount: 6 }) }
    expect(late.apply(late.batch(6, 1, { acknowledged: 2 }), kept)).toContain('should be 4')
    const lost = await checked()
    expect(lost.apply(lost.batch(1, 5), { answer: () => undefined })).toContain(
      'answer 1 is missing',
    )
  })
})
