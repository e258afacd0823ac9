/** Tests where the slices of the apply queue end. */

import { expect, test } from '@jest/globals'
import { Entry } from '../../client/wire/generated/raft.js'
import { VirtualClock } from '../../test/support/clock/virtual-clock.js'
import { ApplyQueue } from './apply-queue.js'

test('leaves a turn for a commit between entries that take several slices', () => {
  const queue = new ApplyQueue(new VirtualClock(), function* () {
    yield
  })
  queue.push([Entry.create({ index: 1 }), Entry.create({ index: 2 })])
  expect([queue.run(10), queue.hasPartialEntry]).toEqual([0, true])
  expect([queue.run(10), queue.hasPartialEntry]).toEqual([1, false])
})
