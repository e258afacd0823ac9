/** Ports of members that are not listening must not go to another cluster. */

import { expect, test } from '@jest/globals'
import { findFreePorts } from './free-port.js'

test('a process does not get a recent port again', async () => {
  const ports: number[] = []
  while (ports.length < 800) ports.push(...(await findFreePorts(8)))
  expect(new Set(ports).size).toBe(ports.length)
})

test.each(['JEST_WORKER_ID', 'VITEST_POOL_ID'])('each %s has its own ports', async (name) => {
  const first = await findFreePorts(10, { [name]: '7' })
  const second = await findFreePorts(10, { [name]: '8' })
  expect(Math.max(...first)).toBeLessThan(Math.min(...second))
  expect(Math.max(...second)).toBeLessThan(32_768)
})
