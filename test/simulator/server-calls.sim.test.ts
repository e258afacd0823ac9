/** Tests that a bug in a handler fails the simulation, unlike a status that a handler throws. */

import { afterEach, beforeEach, describe, expect, test } from '@jest/globals'
import { streaming, unary } from '../../client/host/calls/service.js'
import type { Transport } from '../../client/host/transport.js'
import { Health } from '../../client/wire/methods.js'
import { RpcError, Status } from '../../client/wire/status.js'
import { SimClock } from './sim-clock.js'
import { Simulation } from './simulation.js'

const ADDRESS = 'http://127.0.0.1:1001'

let simulation: Simulation
let clock: SimClock
let transport: Transport

beforeEach(() => {
  simulation = new Simulation({ seed: 1, members: 1, memberOptions: {}, tuning: {} })
  transport = simulation.process('c1').transport
  clock = new SimClock({
    trueClock: simulation.clock,
    random: simulation.fork('server'),
    onCrash: (error) => simulation.reportCrash(error),
  })
})

afterEach(() => simulation.stop())

/** Starts a server with this handler. */
async function serve(handle: () => never | Promise<never>): Promise<void> {
  const node = simulation.network.attach('m1', clock)
  await node.listen({ url: ADDRESS, requestBytesMax: 1_000 }, [
    unary(Health.check, handle),
    streaming(Health.watch, () => void handle()),
  ])
}

/** Calls the server and returns the caller's error. */
function check(): Promise<unknown> {
  const response = transport.connect(ADDRESS).call(Health.check, { service: '' })
  return response.then(
    () => 'no error',
    (error: unknown) => error,
  )
}

const bug = () => {
  throw new TypeError('handler bug')
}

describe('a handler that throws something other than a status', () => {
  test.each([
    ['thrown', bug],
    ['rejected', async () => bug()],
  ])('fails the simulation if its error is %s', async (_how, handle) => {
    await serve(handle)
    const failure = check()
    await expect(simulation.run(1_000)).rejects.toThrow(new TypeError('handler bug'))
    expect(await failure).toMatchObject({ code: Status.UNKNOWN })
  })

  test('fails the simulation if it handles a stream', async () => {
    await serve(bug)
    transport.connect(ADDRESS).stream(Health.watch).send({ service: '' })
    await expect(simulation.run(1_000)).rejects.toThrow(new TypeError('handler bug'))
  })

  test('is ignored if its process has ended', async () => {
    await serve(async () => {
      clock.end()
      return bug()
    })
    void check()
    await simulation.run(1_000)
  })
})

test('a status thrown by a handler is sent as the response', async () => {
  await serve(() => {
    throw new RpcError(Status.NOT_FOUND, 'no such thing')
  })
  const failure = check()
  await simulation.run(1_000)
  expect(await failure).toMatchObject({ code: Status.NOT_FOUND })
})
