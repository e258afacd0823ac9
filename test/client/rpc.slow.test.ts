/** Direct calls to any method of the gRPC API. */

import { expect, test } from '@jest/globals'
import { LockService } from '../../client/index.js'
import { subject } from '../support/client/subject.js'

subject('rpc', (server) => {
  test('any method of the gRPC API can be called', async () => {
    const lease = await server.client.lease.grant(60)
    const name = Buffer.from(`${server.keyPrefix}lock`)
    const { key } = await server.client.rpc(LockService.lock, { name, lease: lease.id })
    expect(Buffer.from(key).toString()).toContain(`${server.keyPrefix}lock/`)
    await server.client.rpc(LockService.unlock, { key })
  })
})
