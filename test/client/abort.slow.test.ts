/** Every call accepts an abort signal and a timeout, which work even if no server responds. */

import { expect, test } from '@jest/globals'
import { type Client, compare, op, type RequestOptions } from '../../client/index.js'
import { Lease } from '../../client/wire/methods.js'
import { subject } from '../support/client/subject.js'
import { expectFailure } from '../support/outcome.js'

type Call = (client: Client, options: RequestOptions) => Promise<unknown>

const READS: Readonly<Record<string, Call>> = {
  'kv.get': (c, options) => c.kv.get('k', options),
  'kv.get, serializable': (c, options) => c.kv.get('k', { ...options, serializable: true }),
  'kv.getAll': (c, options) => c.kv.getAll('k', options),
  'kv.count': (c, options) => c.kv.count('k', options),
  'lease.timeToLive': (c, options) => c.lease.timeToLive(7n, options),
  'lease.list': (c, options) => c.lease.list(options),
  'lease.keepAliveOnce': (c, options) => c.lease.keepAliveOnce(7n, options),
  'cluster.list': (c, options) => c.cluster.list(options),
  'maintenance.status': (c, options) => c.maintenance.status(undefined, options),
  'rpc, a read': (c, options) => c.rpc(Lease.leaseLeases, {}, { ...options, intent: 'read' }),
}

const WRITES: Readonly<Record<string, Call>> = {
  'kv.put': (c, options) => c.kv.put('k', 'v', options),
  'kv.delete': (c, options) => c.kv.delete('k', options),
  'kv.compact': (c, options) => c.kv.compact(1, options),
  txn: (c, options) => c.txn().if(compare('k').exists()).then(op.put('k', 'v')).commit(options),
  'lease.grant': (c, options) => c.lease.grant(60, options),
  'lease.revoke': (c, options) => c.lease.revoke(7n, options),
  'cluster.promote': (c, options) => c.cluster.promote(7n, options),
  'cluster.remove': (c, options) => c.cluster.remove(7n, options),
  'rpc, a write': (c, options) => c.rpc(Lease.leaseRevoke, { ID: 7n }, options),
}

const ALL = { ...READS, ...WRITES }

subject('abort and deadline', (server) => {
  /** A client that is connected to a paused server. */
  const stuck = async () => {
    const one = server.connect()
    await one.kv.put(`${server.keyPrefix}a`, '1')
    await server.pause()
    return one
  }
  const outcomes = async (calls: Readonly<Record<string, Call>>, run: (call: Call) => unknown) => {
    const names = Object.keys(calls)
    const errors = await Promise.all(names.map((name) => expectFailure(() => run(calls[name]!))))
    return names.map((name, i) => `${name}: ${errors[i]!.code}, ${errors[i]!.outcomeUnknown}`)
  }
  const each = (calls: object, outcome: string) =>
    Object.keys(calls).map((name) => `${name}: ${outcome}`)

  test('a signal that is already aborted cancels a call before anything is sent', async () => {
    const signal = AbortSignal.abort()
    const seen = await outcomes(ALL, (call) => call(server.client, { signal }))
    expect(seen).toEqual(each(ALL, 'cancelled, false'))
  })

  test('a signal that is aborted during a call cancels it, but a write may have been executed', async () => {
    const one = await stuck()
    const abort = new AbortController()
    const options = { signal: abort.signal }
    const reads = outcomes(READS, (call) => call(one, options))
    const writes = outcomes(WRITES, (call) => call(one, options))
    await expectFailure(one.kv.get('k', { timeoutMs: 100 }))
    abort.abort()
    expect(await reads).toEqual(each(READS, 'cancelled, false'))
    expect(await writes).toEqual(each(WRITES, 'cancelled, true'))
  })

  test('after the timeout, reads fail with deadline-exceeded and writes with outcome-unknown', async () => {
    const one = await stuck()
    const options = { timeoutMs: 150 }
    const [reads, writes] = await Promise.all([
      outcomes(READS, (call) => call(one, options)),
      outcomes(WRITES, (call) => call(one, options)),
    ])
    expect(reads).toEqual(each(READS, 'deadline-exceeded, false'))
    expect(writes).toEqual(each(WRITES, 'outcome-unknown, true'))
  })

  test('a watch ends when its signal is aborted, even while it is being created', async () => {
    const one = await stuck()
    const abort = new AbortController()
    const watcher = one.watch('k', { signal: abort.signal })
    setImmediate(() => abort.abort())
    expect((await expectFailure(watcher.created)).code).toBe('cancelled')
  })
})
