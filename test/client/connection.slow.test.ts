/** Endpoints that are down, and servers that restart. */

import { expect, test } from '@jest/globals'
import { connect } from '../../client/index.js'
import { subject } from '../support/client/subject.js'
import { expectFailure, takeEvents } from '../support/outcome.js'

subject('connection', (server) => {
  test('reads, writes and streams switch from an endpoint that is down to one that works', async () => {
    for (let seed = 0; seed < 3; seed++) {
      const random = {
        next: () => seed / 3,
        bytes: (length: number) => crypto.getRandomValues(new Uint8Array(length)),
      }
      const endpoints = ['http://127.0.0.1:1', ...server.endpoints, 'http://127.0.0.1:2']
      const one = server.connect({ endpoints, random })
      const { revision } = await one.kv.put(`${server.keyPrefix}a`, `${seed}`)
      expect((await one.kv.get(`${server.keyPrefix}a`))?.text()).toBe(`${seed}`)
      const [event] = await takeEvents(
        one.watch(`${server.keyPrefix}a`, { startRevision: revision }),
        1,
      )
      expect(event?.kv.text()).toBe(`${seed}`)
      const lease = await one.lease.grant(60)
      expect(await one.lease.keepAliveOnce(lease.id)).toBe(60)
    }
  })

  test('endpoints and timeouts come from the environment when they are not given', async () => {
    const [endpoint] = server.endpoints
    const env = { ETCDCTL_ENDPOINTS: endpoint!, CONCLAVE_COMMAND_TIMEOUT: '3s' }
    await using one = connect({ ...server.kind.options, env })
    expect(one.endpoints).toEqual([endpoint])
    await one.kv.put(`${server.keyPrefix}a`, '1')
    expect((await one.kv.get(`${server.keyPrefix}a`))?.text()).toBe('1')
  })

  test('without a server, reads and writes fail within their timeout, and the write is not executed', async () => {
    const one = server.connect({ endpoints: ['http://127.0.0.1:1'], timeoutMs: 400 })
    expect(await expectFailure(one.kv.get('a'))).toMatchObject({ code: 'unavailable' })
    expect(await expectFailure(one.kv.put('a', 'b'))).toMatchObject({
      code: 'unavailable',
      outcomeUnknown: false,
    })
  })

  test('watches, leases and calls continue once the cluster has been killed and restarted', async () => {
    const one = server.connect({ timeoutMs: 20_000 })
    const lease = await one.lease.grant(30)
    const watcher = one.watch({ prefix: server.keyPrefix })
    await watcher.created
    await one.kv.put(`${server.keyPrefix}a`, 'before', { lease: lease.id })
    const iterator = watcher[Symbol.asyncIterator]()
    expect((await iterator.next()).value?.kv.text()).toBe('before')
    await server.cluster.restart()
    await one.kv.put(`${server.keyPrefix}b`, 'after', { lease: lease.id })
    expect((await iterator.next()).value?.kv.text()).toBe('after')
    expect(await one.lease.keepAliveOnce(lease.id)).toBe(30)
    await iterator.return?.(undefined)
  }, 60_000)
})
