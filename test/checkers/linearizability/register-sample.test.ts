/** The samples for the linearizability checker are valid prefixes of a history. */

import { expect, test } from '@jest/globals'
import { PutRequest, RangeRequest, RangeResponse } from '../../../client/wire/generated/rpc.js'
import type { Call } from '../../support/model/call.js'
import type { Answer, Operation } from '../operation.js'
import { checkRegisterSample, takeBeginning } from './register-sample.js'

const write = (id: number, began: number, ended: number) => ({
  ...{ id, began, ended },
  input: { kind: 'write', key: 'r/1', value: `${id}` } as const,
  output: { revision: id } as never,
})
const read = (id: number, began: number, ended: number) => ({
  ...write(id, began, ended),
  input: { kind: 'read', key: 'r/1' } as const,
})

test('calls that are pending where the sample ends have an unknown outcome, and pending reads are dropped', () => {
  const calls = [write(1, 0, 1), write(2, 2, 9), read(3, 3, 8), read(4, 4, 5), write(5, 6, 7)]
  expect(takeBeginning(calls, 4)).toEqual([calls[0], { ...calls[1], output: undefined }, calls[3]])
})

test('a short history is used completely', () => {
  const calls = [write(1, 0, 1), read(2, 2, 3)]
  expect(takeBeginning(calls, 2)).toEqual(calls)
})

const key = Buffer.from('r/1')

function operation(id: number, call: Call, ended: number, answer: Answer): Operation {
  return { id, process: 'c', call, began: id, ended, beganMs: id, endedMs: ended, answer }
}

/** Creates concurrent puts with unknown outcomes, and a read that returns `value`. */
function unknownPuts(count: number, value: string): Operation[] {
  const puts = Array.from({ length: count }, (_, id) => {
    const request = PutRequest.create({ key, value: Buffer.from(`v${id}`) })
    const answer: Answer = { kind: 'unknown', reason: 'deadline' }
    return operation(id, { kind: 'put', request }, Number.POSITIVE_INFINITY, answer)
  })
  const kvs = [{ key, value: Buffer.from(value), modRevision: 9, createRevision: 2, version: 8 }]
  const response = RangeResponse.create({ header: { revision: 9 }, kvs: kvs as never, count: 1 })
  const request = RangeRequest.create({ key })
  const answer: Answer = { kind: 'ok', response }
  return [...puts, operation(count, { kind: 'range', request }, count + 1, answer)]
}

test('a read of a value that was never written is detected despite many unknown outcomes', () => {
  expect(checkRegisterSample(unknownPuts(5, 'v3'))).toEqual([])
  expect(checkRegisterSample(unknownPuts(5, 'invented'))).toMatchObject([{ rule: 'linearizable' }])
})
