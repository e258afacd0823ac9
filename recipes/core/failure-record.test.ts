/** Tests what history and dead letters keep of a thrown value. */

import { runInNewContext } from 'node:vm'
import { expect, test } from '@jest/globals'
import { toError } from '../../client/internal.js'
import { ODD_THROWN_VALUES } from '../core/thrown-values.test.fixture.js'
import { formatFailure, recordFailure } from './failure-record.js'

const refused = Object.assign(new Error('connect ECONNREFUSED 127.0.0.1:1'), {
  code: 'ECONNREFUSED',
})

test.each([
  [new RangeError('no such user'), 'RangeError: no such user'],
  ['out of stock', 'out of stock'],
  [{ status: 402, message: 'card_declined' }, 'card_declined (402)'],
  [{ reason: { kind: 'quota' } }, "{ reason: { kind: 'quota' } }"],
  [Object.assign(new Error('duplicate key'), { code: '23505' }), 'Error: duplicate key (23505)'],
  [runInNewContext('new TypeError("other realm")'), 'TypeError: other realm'],
  [
    new TypeError('fetch failed', { cause: new AggregateError([refused, 'no route']) }),
    'TypeError: fetch failed; caused by AggregateError; ' +
      'caused by Error: connect ECONNREFUSED 127.0.0.1:1; caused by no route',
  ],
])('names the reason of %p', (thrown, text) => {
  expect(formatFailure(recordFailure(thrown))).toBe(text)
})

test('keeps code, causes and the place of the failure as fields', () => {
  expect(recordFailure(new TypeError('fetch failed', { cause: refused }))).toEqual({
    name: 'TypeError',
    message: 'fetch failed',
    stack: expect.stringMatching(/^ {4}at .*failure-record\.test\.ts/),
    causes: [{ name: 'Error', message: refused.message, code: 'ECONNREFUSED' }],
  })
})

test('a long message does not hide its cause', () => {
  const failure = recordFailure(new Error('x'.repeat(5_000), { cause: refused }))
  expect(formatFailure(failure)).toMatch(/^Error: x+…; caused by .*ECONNREFUSED/)
})

test('an endless chain of causes ends after eight', () => {
  const endless = (): object => ({
    message: 'again',
    get cause() {
      return endless()
    },
  })
  expect(recordFailure(endless()).causes).toHaveLength(8)
})

test.each(ODD_THROWN_VALUES)('%s becomes a small record that survives JSON', (_name, create) => {
  const failure = recordFailure(create())
  const stored = Buffer.from(JSON.stringify(failure))
  expect(JSON.parse(stored.toString())).toEqual(failure)
  expect(stored.length).toBeLessThan(8_000)
  expect(formatFailure(failure)).toMatch(/^[\s\S]{1,1000}$/)
  expect(toError(create())).toBeInstanceOf(Error)
})
