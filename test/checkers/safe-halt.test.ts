/**
 * The safe halt checker detects invented values, inconsistent responses and programming errors. H1
 * to H3 are the rules in safe-halt.ts.
 */

import { describe, expect, test } from '@jest/globals'
import { put, range } from '../support/model/requests.js'
import type { Operation } from './operation.js'
import { checkSafeHalt, type MemberExit, type StateReplacement } from './safe-halt.js'

let next = 0

/** Creates an operation whose positions equal its times in milliseconds. */
function answered(call: Operation['call'], beganMs: number, response: object): Operation {
  const answer = { kind: 'ok', response } as unknown as Operation['answer']
  const times = { began: beganMs, ended: beganMs + 5, beganMs, endedMs: beganMs + 5 }
  return { id: next++, process: 'p', call, ...times, answer }
}

const putAt = (ms: number, revision: number, value: string, memberId = 1n) =>
  answered({ kind: 'put', request: put('k', value) }, ms, { header: { revision, memberId } })

function readAt(ms: number, revision: number, modRevision: number, value: string, memberId = 1n) {
  const kvs = [{ key: Buffer.from('k'), value: Buffer.from(value), modRevision }]
  const request = range('k')
  return answered({ kind: 'range', request }, ms, { header: { revision, memberId }, kvs })
}

function checked(operations: Operation[], turns: StateReplacement[] = [], ends: MemberExit[] = []) {
  return checkSafeHalt({ operations, turns, ends }).map(({ rule }) => rule)
}

const started = (atMs: number): StateReplacement => ({ memberId: 1n, kind: 'started', atMs })
const installed = (atMs: number): StateReplacement => ({ memberId: 1n, kind: 'installed', atMs })

describe('the safe halt checker', () => {
  test('accepts correct responses', () => {
    expect(checked([putAt(10, 2, 'a'), readAt(20, 2, 2, 'a'), readAt(30, 3, 2, 'a')])).toEqual([])
  })

  test('detects H1: a value that was never put', () => {
    expect(checked([putAt(10, 2, 'a'), readAt(20, 2, 2, 'b')])).toEqual(['safe halt H1'])
  })

  test('ignores the values of keys without recorded puts', () => {
    expect(checked([readAt(20, 2, 2, 'b')])).toEqual([])
  })

  test('detects H2: decreasing revisions on a member', () => {
    expect(checked([putAt(10, 9, 'a'), putAt(20, 8, 'b')])).toEqual(['safe halt H2'])
    expect(checked([putAt(10, 9, 'a'), putAt(20, 8, 'b')], [installed(17)])).toEqual([
      'safe halt H2',
    ])
  })

  test('detects H2: two values for one version of a key on a member', () => {
    const received = [
      putAt(1, 2, 'a'),
      putAt(2, 2, 'b'),
      readAt(10, 9, 2, 'a'),
      readAt(20, 9, 2, 'b'),
    ]
    expect(checked(received)).toEqual(['safe halt H2'])
    expect(checked(received, [installed(17)])).toEqual([])
  })

  test('detects H3: an exit without a reason, or with a programming error', () => {
    const end = (reason: Error) => checked([], [], [{ member: 'm1', reason }])
    expect(end(new Error('the log is damaged at byte 7'))).toEqual([])
    expect(end(new Error(''))).toEqual(['safe halt H3'])
    expect(end(new TypeError('x is undefined'))).toEqual(['safe halt H3'])
  })
})

describe('the safe halt checker does not require', () => {
  test('that another member, or a restarted one, has the same data', () => {
    expect(checked([putAt(10, 9, 'a'), putAt(20, 8, 'b', 2n)])).toEqual([])
    expect(checked([putAt(10, 9, 'a'), putAt(20, 8, 'b')], [started(17)])).toEqual([])
  })

  test('an order of concurrent responses, or of responses around a restart', () => {
    expect(checked([putAt(10, 9, 'a'), putAt(12, 8, 'b')])).toEqual([])
    expect(checked([putAt(10, 9, 'a'), putAt(20, 8, 'b')], [started(22)])).toEqual([])
  })
})
