/** When a peer whose connection has ended counts as ended itself. */

import { expect, test } from '@jest/globals'
import { VirtualClock } from '../../test/support/clock/virtual-clock.js'
import { hasProcessEnded } from './exit-check.js'

const URLS = ['http://a:1', 'http://b:1']

/** Runs a check and returns its result. `refuses` responds to each connection attempt. */
async function check(
  refuses: (url: string, attempt: number) => boolean,
  isConnected = false,
): Promise<{ readonly hasEnded: boolean; readonly attempts: number }> {
  const clock = new VirtualClock()
  let attempts = 0
  const refusesConnections = async (url: string) => {
    if (url === URLS[0]) attempts++
    return refuses(url, attempts)
  }
  const result = hasProcessEnded({
    clock,
    transport: { refusesConnections },
    urls: URLS,
    isConnected: () => isConnected,
  })
  await clock.run(200)
  return { hasEnded: await result, attempts }
}

test('a peer has ended if all its URLs refuse connections', async () => {
  expect(await check(() => true)).toEqual({ hasEnded: true, attempts: 1 })
})

test('a peer that accepts connections at one URL is running', async () => {
  expect((await check((url) => url !== URLS[1])).hasEnded).toBe(false)
})

test('a peer that has connected again is running, even if it refuses connections', async () => {
  expect((await check(() => true, true)).hasEnded).toBe(false)
})

test('the check is repeated until the operating system has closed the listener', async () => {
  const refusesLater = (_url: string, attempt: number) => attempt >= 4
  expect(await check(refusesLater)).toEqual({ hasEnded: true, attempts: 4 })
})

test('a running peer is asked only a few times', async () => {
  expect((await check(() => false)).attempts).toBeLessThan(10)
})

test('without support by the transport, the result is unknown', async () => {
  const clock = new VirtualClock()
  const result = hasProcessEnded({ clock, transport: {}, urls: URLS, isConnected: () => false })
  await clock.run(200)
  expect(await result).toBe(false)
})
