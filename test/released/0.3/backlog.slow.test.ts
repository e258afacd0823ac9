/** A backlog has the room that it had in version 0.3, if only the producer or the member is newer. */

import { expect, test } from '@jest/globals'
import type { Coordinator } from '../../../recipes/index.js'
import { sampleCases } from '../../support/depth.js'
import { describeReleased } from '../released-build.js'
import { listBothWays, startMember, startService, type Version } from '../versions.js'

type Add = (app: Coordinator) => Promise<unknown>

/** Adds to a backlog until a new member refuses, works off its items, and returns their number. */
async function fill(
  producer: Version,
  member: Version,
  pipeline: 'auto' | 'off',
  add: Add,
): Promise<number> {
  const cluster = await startMember(member, '--storage=memory', `--quota-backend-bytes=${2 ** 20}`)
  const app = await startService(producer, cluster, { pipeline })
  let count = 0
  const repeat = async () => {
    for (; count < 1_000; count++) await add(app)
  }
  await expect(repeat()).rejects.toMatchObject({
    code: 'no-space',
    outcomeUnknown: false,
    message: expect.stringContaining('The backlog has'),
  })
  await app.lock('free', () => app.queue('other').enqueue('x'))
  expect((await app.queue('other').receive()).value).toBe('x')
  for (let left = await app.queue('q').length(); left > 0; left--)
    await (await app.queue('q').receive()).ack()
  return count
}

describeReleased('a producer is refused as in 0.3, while locks and other queues go on', () => {
  const cases: [string, 'auto' | 'off', Add][] = [
    ['items with a key for the value', 'auto', (app) => app.queue('q').enqueue('x'.repeat(600))],
    ['messages', 'off', (app) => app.topic('t').publish('x'.repeat(2_000))],
  ]
  test.each(sampleCases(cases, 1))('%s, pipeline: %s', async (_, pipeline, add) => {
    const released = await fill('0.3', '0.3', pipeline, add)
    for (const [producer, member] of listBothWays('0.3')) {
      const count = await fill(producer, member, pipeline, add)
      // Within 5%: a member only estimates the size of a backlog.
      expect({ producer, share: count / released }).toEqual({
        producer,
        share: expect.closeTo(1, 1),
      })
    }
  })
})
