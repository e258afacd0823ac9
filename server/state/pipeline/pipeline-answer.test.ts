/** Tests the encoding of answers, which are the responses to calls in a pipeline. */

import { describe, expect, test } from '@jest/globals'
import { encodeBytes, type Init } from '../../../client/wire/codec.js'
import { answerTooLarge } from '../../../client/wire/etcd-errors.js'
import type { KeyValue } from '../../../client/wire/generated/kv.js'
import { PipelineAnswer } from '../../../client/wire/generated/pipeline.js'
import fc from '../../../test/support/fast-check.js'
import { SESSION_ANSWERS_BYTES_MAX } from '../../config/limits.js'
import { encodeAnswer, encodePutAnswer } from './pipeline-answer.js'

describe('answer to a put', () => {
  test('equals the output of the codec for any revision', async () => {
    const revision = fc.oneof(
      fc.integer({ min: 1 }),
      fc.integer({ min: 1, max: Number.MAX_SAFE_INTEGER }),
    )
    await fc.assert(
      fc.property(revision, (revision) => {
        const expected = encodeBytes(PipelineAnswer, { revision, put: {} })
        expect(Buffer.compare(encodePutAnswer({ header: { revision } }), expected)).toBe(0)
      }),
    )
  })

  test('contains the previous version if requested', () => {
    const prevKv = { key: Uint8Array.of(1), version: 3 }
    const answer = PipelineAnswer.decode(encodePutAnswer({ header: { revision: 5 }, prevKv }))
    expect(answer).toMatchObject({ revision: 5, put: { header: undefined, prevKv } })
  })
})

describe('answer that is too large', () => {
  const error = { text: answerTooLarge.text }
  const header = { revision: 5 }

  test('is replaced with an error if it exceeds the limit by one byte', () => {
    const encoded = (bytes: number) =>
      encodeAnswer('deleteRange', { header, prevKvs: [{ value: new Uint8Array(bytes) }] })
    const overhead =
      encoded(SESSION_ANSWERS_BYTES_MAX >> 1).length - (SESSION_ANSWERS_BYTES_MAX >> 1)
    const most = SESSION_ANSWERS_BYTES_MAX - overhead
    expect(encoded(most)).toHaveLength(SESSION_ANSWERS_BYTES_MAX)
    expect(PipelineAnswer.decode(encoded(most + 1))).toMatchObject({ revision: 5, error })
  })

  test('is not encoded: the estimate stops at the limit', () => {
    const value = new Uint8Array(SESSION_ANSWERS_BYTES_MAX >> 1)
    let read = 0
    const kv: Init<KeyValue> = {
      get value() {
        read++
        return value
      },
    }
    const range = { responseRange: { kvs: Array(1000).fill(kv) } }
    const nested = { responseTxn: { responses: [range, range] } }
    const bytes = encodeAnswer('txn', { header, responses: [nested, range] })
    expect(PipelineAnswer.decode(bytes)).toMatchObject({ revision: 5, error })
    expect(read).toBeLessThan(10)
  })
})
