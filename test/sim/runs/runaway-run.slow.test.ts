/** Tests that locks, jobs and consumers go on beside producers that never stop. */

import { afterEach, expect, jest, test } from '@jest/globals'
import { BacklogLimit } from '../../../server/member/space/backlog-limit.js'
import { drawBasePlan } from '../plans/draw-plan.js'
import { runPlan } from './run-plan.js'

const runaway = { quotaBackendBytes: 2 ** 21, producers: 4, burst: 5, valueBytes: 60_000 }

afterEach(() => void jest.restoreAllMocks())

test('the service goes on, and the queue is drained and filled again', async () => {
  expect((await runPlan({ ...drawBasePlan(1), runaway })).violation).toBeUndefined()
})

test('the run fails if members admit every item', async () => {
  jest.spyOn(BacklogLimit.prototype, 'admit').mockReturnValue(() => {})
  expect((await runPlan({ ...drawBasePlan(1), runaway })).violation?.rule).toBe('runaway: alarm')
})
