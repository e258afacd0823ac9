/** Comparing peer URLs by address. */

import { expect, test } from '@jest/globals'
import { silentLog } from '../../client/host/log.js'
import { VirtualClock } from '../../test/support/clock/virtual-clock.js'
import { PeerUrlComparer } from './peer-url-comparer.js'

const ADDRESSES: Readonly<Record<string, string>> = { one: '10.0.0.1', two: '10.0.0.2', six: '::1' }

/** Creates a comparer. Lookups of the host name `later` fail `failures` times, then succeed. */
function setup({ failures = 0 } = {}) {
  const clock = new VirtualClock()
  const lookups: string[] = []
  const names = {
    addressOf: async (name: string) => {
      lookups.push(name)
      const address = ADDRESSES[name]
      if (address !== undefined) return address
      if (name === 'later' && lookups.length > failures) return '10.0.0.3'
      throw new Error('ENOTFOUND')
    },
  }
  return { clock, lookups, comparer: new PeerUrlComparer({ clock, names, log: silentLog }) }
}

test.each([
  [['http://one:1'], ['http://10.0.0.1:1'], true],
  [['http://one:1'], ['http://10.0.0.1:2'], false],
  [['http://one:1'], ['http://two:1'], false],
  [['http://two:1', 'http://one:1'], ['http://10.0.0.1:1', 'http://10.0.0.2:1'], true],
  [['http://one:1'], ['http://10.0.0.1:1', 'http://10.0.0.2:1'], false],
  [['http://six:1'], ['http://[0:0:0:0:0:0:0:1]:1'], true],
  [['unix:///run/m1'], ['unix:///run/m1'], true],
  [['unix:///run/m1'], ['http://one:1'], false],
])('comparing %j with %j returns %j', async (a, b, expected) => {
  expect(await setup().comparer.areSame(a, b)).toBe(expected)
})

test('host names are not resolved if the URLs are equal as written, and localhost is never resolved', async () => {
  const { lookups, comparer } = setup()
  expect(await comparer.areSame(['http://m1.example:1/'], ['http://M1.example:1'])).toBe(true)
  expect(await comparer.areSame(['http://localhost:1'], ['http://127.0.0.1:1'])).toBe(false)
  expect(lookups).toEqual([])
})

test('a failed lookup is repeated every second', async () => {
  const { clock, lookups, comparer } = setup({ failures: 3 })
  const same = comparer.areSame(['http://later:1'], ['http://10.0.0.3:1'])
  await clock.run(3_000)
  expect(await same).toBe(true)
  expect(lookups.length).toBe(4)
})

test('lookups stop after 30 seconds, and the name that could not be resolved is reported', async () => {
  const { clock, comparer } = setup()
  const same = comparer.areSame(['http://unknown:1'], ['http://10.0.0.3:1'])
  await clock.run(31_000)
  expect(await same).toBe(false)
  expect(comparer.failures).toBe('unknown: ENOTFOUND')
})

test('a name server that never responds does not delay the result beyond the deadline', async () => {
  const clock = new VirtualClock()
  const names = { addressOf: () => new Promise<string>(() => {}) }
  const comparer = new PeerUrlComparer({ clock, names, log: silentLog })
  const same = comparer.areSame(['http://one:1'], ['http://10.0.0.1:1'])
  await clock.run(31_000)
  expect(await same).toBe(false)
})
