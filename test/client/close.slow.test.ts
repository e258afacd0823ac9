/**
 * When a client is closed, its calls, watches and leases fail immediately with the code `closed`.
 */

import { expect, test } from '@jest/globals'
import { ConclaveError } from '../../client/index.js'
import { subject } from '../support/client/subject.js'
import { expectFailure, takeEvents } from '../support/outcome.js'

subject('closing a client', (server) => {
  test('lease renewals, watches and later calls fail with the code closed', async () => {
    const one = server.connect()
    const lease = await one.lease.grant(60)
    const lost = new Promise<ConclaveError>((resolve) => {
      one.lease.keepAlive(lease, { onLost: resolve })
    })
    const watcher = one.watch(`${server.keyPrefix}a`)
    await watcher.created
    const reading = expectFailure(takeEvents(watcher, 1))
    one.close()
    one.close()
    expect((await lost).code).toBe('closed')
    expect((await reading).code).toBe('closed')
    expect((await expectFailure(one.kv.get('a'))).code).toBe('closed')
    expect((await expectFailure(one.lease.keepAliveOnce(1n))).code).toBe('closed')
    expect(() => one.watch('a')).toThrow(ConclaveError)
    expect(one.closed).toBe(true)
  })

  test('pending calls fail; the outcome of a write that was sent is unknown', async () => {
    const one = server.connect()
    await one.kv.put(`${server.keyPrefix}a`, '1')
    await server.pause()
    const write = expectFailure(one.kv.put(`${server.keyPrefix}a`, '2'))
    const read = expectFailure(one.kv.get(`${server.keyPrefix}a`))
    expect((await expectFailure(one.kv.get('a', { timeoutMs: 50 }))).code).toBe('deadline-exceeded')
    one.close()
    expect(await write).toMatchObject({ code: 'closed', outcomeUnknown: true })
    expect(await read).toMatchObject({ code: 'closed', outcomeUnknown: false })
  })

  test('an unused client can be closed, and `await using` closes a client', async () => {
    server.connect().close()
    let kept: ReturnType<typeof server.connect>
    {
      await using one = server.connect()
      await one.kv.get('a')
      kept = one
    }
    expect(kept.closed).toBe(true)
  })
})
