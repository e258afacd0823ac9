/** How long a joining member keeps asking its peers. */

import { expect, test } from '@jest/globals'
import type { Channel, Transport } from '../../client/host/transport.js'
import { DescribeResponse } from '../../client/wire/generated/peer.js'
import { Member } from '../../client/wire/generated/rpc.js'
import { VirtualClock } from '../../test/support/clock/virtual-clock.js'
import { describeCluster } from './join.js'

const BEHIND = 'http://behind:1'
const UP_TO_DATE = 'http://up-to-date:1'

const responseOf = (ID: bigint, name: string): DescribeResponse => ({
  ...DescribeResponse.create(),
  members: [Member.create({ ID, name })],
})

/**
 * Member 2 joins a cluster with two peers. `BEHIND` never learns that member 2 has been added,
 * `UP_TO_DATE` learns it after 300 ms.
 */
function setup() {
  const clock = new VirtualClock()
  const connect = (url: string) => ({
    call: async () => responseOf(url === UP_TO_DATE && clock.now() >= 300 ? 2n : 1n, url),
    close: () => {},
  })
  const transport = { connect: connect as unknown as () => Channel } as Transport
  const expectsMember = ({ members }: DescribeResponse) => members[0]!.ID === 2n
  return {
    clock,
    join: () => describeCluster({ clock, transport }, [BEHIND, UP_TO_DATE], expectsMember),
  }
}

test('a joining member waits for a peer whose member list contains it', async () => {
  const { clock, join } = setup()
  const response = join()
  await clock.run(1_000)
  expect((await response).members).toMatchObject([{ ID: 2n }])
})

test('after two seconds, a response from a peer whose member list does not contain it is accepted', async () => {
  const clock = new VirtualClock()
  const connect = () => ({ call: async () => responseOf(1n, 'old'), close: () => {} })
  const transport = { connect: connect as unknown as () => Channel } as Transport
  const response = describeCluster({ clock, transport }, [BEHIND], () => false)
  await clock.run(3_000)
  expect((await response).members).toMatchObject([{ ID: 1n, name: 'old' }])
})
