/** Tests the forms of an endpoint's address, and the choice after a failure. */

import { inspect } from 'node:util'
import { describe, expect, test } from '@jest/globals'
import { createFakeMembers } from '../../test/support/client/fake-members.js'
import { VirtualClock } from '../../test/support/clock/virtual-clock.js'
import { expectFailure } from '../../test/support/outcome.js'
import { SeededRandom } from '../../test/support/random.js'
import { Telemetry } from '../calls/telemetry.js'
import { GrpcTransport } from '../host/transport-grpc.js'
import { connect } from '../index.js'
import { RpcError, Status } from '../wire/status.js'
import { Endpoints } from './endpoints.js'

describe('an endpoint argument', () => {
  const client = connect({ endpoints: '127.0.0.1:1, https://db.example', env: {} })
  const isKnown = async (endpoint: string) => {
    const signal = AbortSignal.abort()
    const { code } = await expectFailure(client.maintenance.status(endpoint, { signal }))
    return code !== 'invalid-argument'
  }

  test.each([
    '127.0.0.1:1',
    'http://127.0.0.1:1',
    'http://127.0.0.1:1/',
    ' 127.0.0.1:1 ',
    'https://db.example',
    'db.example:2379',
    'DB.example',
  ])('can be %s', async (endpoint) => {
    expect(await isKnown(endpoint)).toBe(true)
    const pieces = client.maintenance.snapshot({ endpoint, signal: AbortSignal.abort() })
    expect((await expectFailure(pieces.next())).code).toBe('cancelled')
  })

  test.each(['https://127.0.0.1:1', '127.0.0.1:2', 'http://db.example', '', 'no address'])(
    'cannot be %s',
    async (endpoint) => {
      expect(await isKnown(endpoint)).toBe(false)
    },
  )

  test('can be any name with a custom transport', async () => {
    const { client: fake, first } = createFakeMembers(2)
    first.onStatus = () => ({ version: '3.7.1' })
    expect((await fake.maintenance.status(fake.endpoints[0])).version).toBe('3.7.1')
    expect((await expectFailure(fake.maintenance.status('x'))).message).toMatch(
      /\(a, b\), not the string 'x'/,
    )
  })
})

test.each([
  'https://orders:hunter2@db:2379',
  'http://a:2379,https://orders:hun,ter2@db',
  'orders:1,hun/ter2@db',
  'redis://:hunter2@db',
  'http://db?password=hunter2',
])('the error for %s has no part of the password', (endpoints) => {
  for (const options of [{ endpoints }, { env: { CONCLAVE_ENDPOINTS: endpoints } }]) {
    let printed = 'accepted: hunter2'
    try {
      connect(options).close()
    } catch (error) {
      printed = inspect(error, { depth: 9 })
    }
    expect(printed).not.toMatch(/hun|ter2/)
  }
})

test('clients that lose a member spread over the others', () => {
  const random = new SeededRandom(1)
  const deps = { random, clock: new VirtualClock(), telemetry: new Telemetry(), channel: {} }
  const chosen = Array.from({ length: 200 }, () => {
    const endpoints = new Endpoints({
      ...deps,
      addresses: ['a', 'b', 'c'],
      transport: new GrpcTransport(),
    })
    endpoints.prefer(endpoints.findByAddress('a'))
    endpoints.choose().recordFailure(new RpcError(Status.UNAVAILABLE, 'refused', true))
    return endpoints.choose().address
  })
  for (const address of ['b', 'c'])
    expect(chosen.filter((one) => one === address).length).toBeGreaterThan(70)
})
