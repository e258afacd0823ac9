/** Tests how clients find members in DNS, with fake records. */

import { describe, expect, test } from '@jest/globals'
import { flushPromises } from '../../test/support/client/fake-members.js'
import { VirtualClock } from '../../test/support/clock/virtual-clock.js'
import { expectFailure } from '../../test/support/outcome.js'
import { connect } from '../client.js'
import { streaming, unary } from '../host/calls/service.js'
import { type FoundRecords, type ServiceRecords, ServiceRecordsError } from '../host/dns.js'
import { InProcessTransport } from '../host/transport-inprocess.js'
import type { ConnectOptions } from '../options/connect-options.js'
import { KV, Watch } from '../wire/methods.js'

const SECURE = '_etcd-client-ssl._tcp.example.com'
const PLAIN = '_etcd-client._tcp.example.com'

const record = (host: string, port: number, priority = 0, weight = 0) => ({
  ...{ host, port, priority, weight },
})

/** Creates a client that finds its endpoints in fake DNS records. Every address has a member. */
function discover(
  names: Record<string, FoundRecords | Error | 'never'>,
  options: ConnectOptions = {},
) {
  const clock = new VirtualClock()
  const lookups: string[] = []
  const served: string[] = []
  let isClosed = false
  const dns: ServiceRecords = {
    async find(name) {
      lookups.push(name)
      const records = names[name]
      if (records === 'never') return new Promise(() => {})
      if (records instanceof Error) throw records
      if (records === undefined) throw new ServiceRecordsError(`${name} is unknown`, true)
      return records
    },
    close() {
      isClosed = true
    },
  }
  const transport = new InProcessTransport({
    clock,
    services: (address) => [
      unary(KV.range, () => {
        served.push(address)
        return {}
      }),
      streaming(Watch.watch, (stream) =>
        stream.receive({
          message: ({ createRequest: watch }) =>
            watch && stream.send({ watchId: watch.watchId, created: true }),
          close() {},
        }),
      ),
    ],
  })
  const random = { next: () => 0, bytes: (length: number) => new Uint8Array(length) }
  const discovery = { domain: 'example.com' }
  const client = connect({
    ...{ discovery, dns, transport, clock, random, pipeline: 'off' },
    ...options,
  } as ConnectOptions)
  return { client, clock, names, lookups, served, isClosed: () => isClosed }
}

describe('discovery', () => {
  test('runs on first use, once for concurrent calls', async () => {
    const { client, lookups, served } = discover({ [SECURE]: [record('m1.example.com.', 2379)] })
    expect(lookups).toEqual([])
    await Promise.all([client.kv.get('a'), client.kv.get('b')])
    expect(lookups).toEqual([SECURE])
    expect(served).toEqual(['https://m1.example.com:2379', 'https://m1.example.com:2379'])
    expect(client.endpoints).toEqual(['https://m1.example.com:2379'])
  })

  test('prefers members with TLS, and sorts them by priority and weight', async () => {
    const { client } = discover({
      [PLAIN]: [record('plain', 1)],
      [SECURE]: [record('c', 1, 2), record('b', 1, 1, 5), record('a', 1, 1, 9)],
    })
    await client.kv.get('k')
    expect(client.endpoints).toEqual(['https://a:1', 'https://b:1', 'https://c:1'])
  })

  test('uses members without TLS only if there are no others and tls is not set', async () => {
    const names = { [PLAIN]: [record('plain', 1)] }
    const { client } = discover(names)
    await client.kv.get('k')
    expect(client.endpoints).toEqual(['http://plain:1'])
    const safe = discover(names, { tls: true })
    expect(await expectFailure(safe.client.kv.get('k'))).toMatchObject({ code: 'unavailable' })
    expect(safe.lookups).toEqual([SECURE])
  })

  test('finds a named cluster, whose name is an option or an environment variable', async () => {
    const names = { '_etcd-client-ssl-one._tcp.example.com': [record('m', 1)] }
    await discover(names, { discovery: { domain: 'example.com', name: 'one' } }).client.kv.get('k')
    const env = { ETCDCTL_DISCOVERY_SRV: 'example.com', CONCLAVE_DISCOVERY_SRV_NAME: 'one' }
    const { client } = discover(names, { discovery: undefined, env } as ConnectOptions)
    await client.kv.get('k')
    expect(client.endpoints).toEqual(['https://m:1'])
  })

  test('fails at once if there are no records, and runs again for the next call', async () => {
    const { client, names } = discover({})
    const error = await expectFailure(client.kv.put('k', 'v'))
    expect(error).toMatchObject({ code: 'unavailable', outcomeUnknown: false })
    expect(error.message).toContain('example.com')
    names[SECURE] = [record('m', 1)]
    await client.kv.get('k')
  })

  test('is retried after a temporary failure', async () => {
    const { client, clock, names, lookups } = discover({
      [SECURE]: new ServiceRecordsError('no', false),
    })
    const got = client.kv.get('k')
    await clock.run(1_000)
    expect(lookups.length).toBeGreaterThan(3)
    expect(lookups.length).toBeLessThan(12)
    names[SECURE] = [record('m', 1)]
    await clock.run(2_000)
    expect(await got).toBeNull()
  })

  test('also runs when a watch is the first call', async () => {
    const { client, clock } = discover({ [SECURE]: [record('m', 1)] })
    const watcher = client.watch('k')
    await clock.run(200)
    await watcher.created
    client.close()
  })

  test('does not delay closing the client, or the timeout of a call', async () => {
    const { client, clock, isClosed } = discover({ [SECURE]: 'never' })
    const late = expectFailure(client.kv.get('k', { timeoutMs: 100 }))
    const open = expectFailure(client.kv.get('k'))
    await clock.run(101)
    expect((await late).code).toBe('unavailable')
    client.close()
    expect((await open).code).toBe('closed')
    expect(isClosed()).toBe(true)
    await flushPromises()
    expect(clock.timerCount).toBe(0)
  })
})
