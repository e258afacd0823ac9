/** Tests the Watch service on a simulated member. */

import { afterEach, expect, test } from '@jest/globals'
import type { Init } from '../../client/wire/codec.js'
import type { WatchRequest, WatchResponse } from '../../client/wire/generated/rpc.js'
import { Watch } from '../../client/wire/methods.js'
import { ClusterSimulation } from '../../test/support/simulated-cluster/cluster-simulation.js'

let sim: ClusterSimulation

afterEach(async () => {
  await sim.stop()
})

test('events still arrive after the client has closed its side of the stream', async () => {
  sim = await ClusterSimulation.start(1)
  const [machine] = sim.machines
  const stream = sim.client(machine!).stream(Watch.watch)
  const responses: WatchResponse[] = []
  let closed = false
  stream.receive({
    message: (response) => responses.push(response),
    close: () => {
      closed = true
    },
  })
  const request: Init<WatchRequest> = { createRequest: { key: Buffer.from('k') } }
  stream.send(request)
  stream.end()
  await sim.put(machine!, 'other', 'x')
  await sim.put(machine!, 'k', 'v')
  await sim.put(machine!, 'other', 'y')
  expect(closed).toBe(false)
  expect(responses.map(({ created, events }) => [created, events.length])).toEqual([
    [true, 0],
    [false, 1],
  ])
})
