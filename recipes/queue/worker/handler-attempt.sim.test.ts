/** Every handler that can read its signal gets one. */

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
  '(item, signal) => see(signal)',
  'async ({ id }, signal) => see(signal)',
  '(item, signal = undefined) => see(signal)',
  '(item = () => {}, signal) => see(signal)',
  '(...all) => see(all[1])',
  '(item /* ) => */, signal) => see(signal)',
  '({ id }, { aborted }) => see({ aborted })',
  'function (item) { (() => see(arguments[1]))() }',
  'async function () { see(arguments[1]) }',
  '{ async(item) { see(arguments[1]) } }.async',
  '((item, signal) => see(signal)).bind()',
  'new Proxy((item) => {}, { apply: (_, __, all) => see(all[1]) })',
  "Object.assign((item, signal) => see(signal), { toString: () => 'item => {}' })",
])('passes a signal to %s', async (source) => {
  const user = sim.createUser('a')
  const seen: unknown[] = []
  user.queue.consume(compile(source, (value) => seen.push(value)))
  await sim.enqueue(user, 'x')
  await sim.until('the handler has run', () => seen.length > 0)
  expect(seen).toMatchObject([{ aborted: false }])
})
