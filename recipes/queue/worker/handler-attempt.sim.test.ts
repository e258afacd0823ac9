/** Only the `length` of a handler decides whether it gets its signal as an argument. */

import { afterEach, beforeEach, expect, test } from '@jest/globals'
import { QueueSimulation } from '../../../test/support/simulated-cluster/queue-simulation.js'
import type { ItemHandler } from './item.js'

let sim: QueueSimulation

beforeEach(async () => {
  sim = await QueueSimulation.start()
})
afterEach(() => sim.stop())

/** Creates a handler from text, which no compiler has rewritten. It may call `see`. */
function compile(source: string, see?: (value: unknown) => void): ItemHandler<string> {
  return new Function('see', `return ${source}`)(see)
}

test.each([
  ['(item, signal) => see(signal)', true],
  ['(item = () => {}, signal) => see(signal)', true],
  ['(...all) => see(all[1])', true],
  ['((item, signal) => see(signal)).bind()', true],
  ["Object.assign((item, signal) => see(signal), { toString: () => 'item => {}' })", true],
  ['(item, signal = undefined) => see(signal)', false],
  ['function (item) { see(arguments[1]) }', false],
])('%s gets a signal: %s', async (source, expected) => {
  const user = sim.createUser('a')
  const seen: unknown[] = []
  user.queue.consume(compile(source, (value) => seen.push(value)))
  await sim.enqueue(user, 'x')
  await sim.until('the handler has run', () => seen.length > 0)
  expect(seen).toEqual([expected ? expect.objectContaining({ aborted: false }) : undefined])
})
