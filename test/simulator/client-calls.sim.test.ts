/** Tests for calls during which the server is killed or the client is paused. */

import { afterEach, expect, test } from '@jest/globals'
import { RangeRequest } from '../../client/wire/generated/rpc.js'
import { readStreamed } from '../checkers/range-pieces.js'
import { Simulation } from './simulation.js'

let simulation: Simulation

afterEach(() => simulation.stop())

test('the outcome of a call is unknown if it times out before the client learns that the server was killed', async () => {
  simulation = new Simulation({ seed: 1, members: 1, memberOptions: {}, tuning: {} })
  const machine = simulation.machines[0]!
  await simulation.runUntilSettled(machine.boot())
  await simulation.until('a leader', () => simulation.leader !== undefined)
  const client = simulation.process('c1').connect()
  await simulation.runUntilSettled(client.kv.put('a', '1'))
  const down = simulation.network.link(machine.name, 'c1')
  down.latencyMsMin = 1_000
  down.latencyMsMean = 1_000
  const failed = client.kv.put('a', '2', { timeoutMs: 500 }).catch((error) => error)
  await simulation.run(100)
  expect(machine.member!.machine.store.revision).toBe(3)
  await machine.kill()
  expect(await simulation.runUntilSettled(failed)).toMatchObject({ outcomeUnknown: true })
})

test('a paused process gets the messages and the end of a stream in order once it resumes', async () => {
  simulation = new Simulation({ seed: 1, members: 1, memberOptions: {}, tuning: {} })
  await simulation.runUntilSettled(simulation.machines[0]!.boot())
  await simulation.until('a leader', () => simulation.leader !== undefined)
  const process = simulation.process('c1')
  const client = process.connect()
  await simulation.runUntilSettled(client.kv.put('a', '1'))
  const response = readStreamed(client, RangeRequest.create({ key: Buffer.from('a') }), {})
  process.pause()
  await simulation.run(1_000)
  process.resume()
  expect((await simulation.runUntilSettled(response)).kvs).toHaveLength(1)
})
