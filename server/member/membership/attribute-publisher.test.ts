/**
 * Publishing the name and client URLs: once, and again after a delay if the proposal is refused.
 */

import { expect, test } from '@jest/globals'
import { etcdErrors } from '../../../client/wire/etcd-errors.js'
import type { MemberRecord } from '../../../client/wire/generated/command.js'
import { VirtualClock } from '../../../test/support/clock/virtual-clock.js'
import { resolveConfig } from '../../config/config.js'
import type { Members } from '../../state/members/members.js'
import { AttributePublisher } from './attribute-publisher.js'

/** Limit on proposals, so that the test ends even if retries have no delay. */
const CALLS_MAX = 50

function setup(propose: () => Promise<unknown>, known?: Partial<MemberRecord>) {
  const clock = new VirtualClock()
  const proposed: unknown[] = []
  const publisher = new AttributePublisher({
    clock,
    config: resolveConfig({ name: 'a', advertiseClientUrls: ['http://h:1'] }),
    selfId: 1n,
    members: () => ({ get: () => known }) as unknown as Members,
    propose: (command) => {
      proposed.push(command)
      return proposed.length > CALLS_MAX ? new Promise(() => {}) : propose()
    },
  })
  return { clock, proposed, publisher }
}

const refuse = () => Promise.reject(etcdErrors.requestTooLarge.error())

test('name and URLs are proposed once, even after a leader change', async () => {
  const { clock, proposed, publisher } = setup(async () => ({}))
  publisher.onLeaderKnown()
  publisher.onLeaderKnown()
  await clock.run(60_000)
  publisher.onLeaderKnown()
  expect(proposed).toEqual([
    { memberAttributes: { memberId: 1n, name: 'a', clientUrls: ['http://h:1'] } },
  ])
})

test('a name and URLs that the cluster already knows are not proposed', async () => {
  const { proposed, publisher } = setup(refuse, { name: 'a', clientUrls: ['http://h:1'] })
  publisher.onLeaderKnown()
  expect(proposed).toEqual([])
})

test('a refused proposal is retried after a delay', async () => {
  const { clock, proposed, publisher } = setup(refuse)
  publisher.onLeaderKnown()
  await clock.run(0)
  expect(proposed.length).toBe(1)
  await clock.run(10_000)
  expect(proposed.length).toBeGreaterThan(1)
  expect(proposed.length).toBeLessThan(CALLS_MAX)
})

test('a stopped publisher proposes nothing and has no timer', async () => {
  const { clock, proposed, publisher } = setup(refuse)
  publisher.onLeaderKnown()
  await clock.run(0)
  publisher.stop()
  expect(clock.timerCount).toBe(0)
  publisher.onLeaderKnown()
  await clock.run(10_000)
  expect(proposed.length).toBe(1)
})
