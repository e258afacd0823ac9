/** Tests members that violate the pipeline protocol, in virtual time. */

import { expect, test } from '@jest/globals'
import { createFakePipeline } from '../../test/support/client/fake-pipeline.js'
import { expectFailure } from '../../test/support/outcome.js'
import { encodeBytes, type Init } from '../wire/codec.js'
import { PipelineAnswer } from '../wire/generated/pipeline.js'

/**
 * Creates a client and a pending put, which the member has applied without responding. The test can
 * send the response with `respond`.
 */
async function withPut(members = 1) {
  const sim = createFakePipeline(members, { timeoutMs: 30_000 })
  await sim.client.kv.put('first', '')
  sim.first.behavior = 'mute'
  const put = sim.client.kv.put('a', '1')
  await sim.clock.run(10)
  const respond = (answers: Uint8Array[]) => sim.first.stream.stream.send({ answers })
  return { ...sim, put, respond }
}

const bytesOf = (answer: Init<PipelineAnswer>) => encodeBytes(PipelineAnswer, answer)

test.each<[string, Uint8Array]>([
  ['that cannot be decoded', Buffer.from([0xff])],
  ['to another kind of call', bytesOf({ revision: 3, range: {} })],
  ['without content', bytesOf({ revision: 3 })],
])(
  'a response %s makes its write fail with an unknown outcome, but not the next write',
  async (_, bytes) => {
    const { client, cluster, first, put, respond } = await withPut()
    const reported = expectFailure(put)
    respond([bytes])
    expect(await reported).toMatchObject({ code: 'internal', outcomeUnknown: true })
    first.behavior = 'answers'
    await client.kv.put('b', '2')
    expect(cluster.applied).toEqual(['put first=', 'put a=1', 'put b=2'])
  },
)

test('an error with an unknown gRPC status gets the code unknown', async () => {
  const { put, respond } = await withPut()
  const reported = expectFailure(put)
  respond([bytesOf({ revision: 3, error: { status: 99, text: 'what is it' } })])
  expect(await reported).toMatchObject({
    code: 'unknown',
    message: expect.stringMatching('what is it'),
  })
})

test('an unexpected welcome or response closes the stream', async () => {
  const { cluster, first, members, put } = await withPut(2)
  first.stream.stream.send({ welcome: { applied: 0, callsMax: 1, bytesMax: 1 } })
  await put
  expect(members[1]!.stream.calls.map(({ sequence }) => sequence)).toEqual([2])
  expect(cluster.applied).toEqual(['put first=', 'put a=1'])
  const other = createFakePipeline(2)
  other.first.behavior = 'deaf'
  const get = other.client.kv.get('k')
  await other.clock.run(10)
  other.first.stream.stream.send({ answers: [bytesOf({ revision: 1, range: {} })] })
  expect((await get)?.keyString).toBe('k')
  expect(other.members[1]!.stream.calls).toHaveLength(1)
})

test('a member that allows no pending calls gets one call at a time', async () => {
  const { client, cluster, first } = createFakePipeline()
  first.window = { callsMax: 0, bytesMax: 0 }
  const puts = Array.from({ length: 10 }, (_, i) => client.kv.put(`k${i}`, ''))
  await Promise.all(puts)
  expect(first.stream.batches).toEqual(puts.map(() => 1))
  expect(cluster.applied).toEqual(puts.map((_, i) => `put k${i}=`))
})
