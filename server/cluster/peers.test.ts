/** A member that was down while its leader was added can respond only at the announced URLs. */

import { expect, test } from '@jest/globals'
import type { Clock } from '../../client/host/clock.js'
import { Peers, type PeersOptions } from './peers.js'

test.each([
  ['http://m4:2380', true],
  ['https://m4:2380', true],
  ['file:///m4', false],
  ['m4', false],
])('an unknown peer announces %s', (url, isUsed) => {
  const connected: string[] = []
  const peers = new Peers({
    clock: { now: () => 0 } as Clock,
    transport: { connect: (address: string) => void connected.push(address) },
    tuning: {},
  } as unknown as PeersOptions)
  peers.recordContact(4n, [url])
  peers.channel(4n)
  expect(connected).toEqual(isUsed ? [url] : [])
})
