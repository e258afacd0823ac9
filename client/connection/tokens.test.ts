/** Tests auth tokens, with fake members in virtual time. */

import { describe, expect, test } from '@jest/globals'
import { flushPromises, neverAnswer } from '../../test/support/client/fake-members.js'
import { VirtualClock } from '../../test/support/clock/virtual-clock.js'
import { expectFailure, takeEvents } from '../../test/support/outcome.js'
import { connect } from '../client.js'
import type { CallContext } from '../host/calls/service.js'
import { streaming, unary } from '../host/calls/service.js'
import type { Transport } from '../host/transport.js'
import { InProcessTransport } from '../host/transport-inprocess.js'
import { etcdErrors } from '../wire/etcd-errors.js'
import { Auth, KV, Watch } from '../wire/methods.js'

/** Creates a client of a fake cluster with authentication enabled, which records its calls. */
function createAuthenticatedClient() {
  const clock = new VirtualClock()
  const state = {
    /** The only valid token. */
    token: 't1',
    tokenRequests: 0,
    ranges: 0,
    /** Every second read gets no response before this resolves. */
    gate: Promise.resolve(),
    puts: [] as string[],
    streams: [] as string[],
    authenticate: async (): Promise<{ token: string }> => ({ token: state.token }),
  }
  const check = ({ metadata }: CallContext) => {
    if (metadata['token'] === undefined) throw etcdErrors.userEmpty.error()
    if (metadata['token'] !== state.token) throw etcdErrors.invalidAuthToken.error()
  }
  const services = [
    unary(Auth.authenticate, () => {
      state.tokenRequests++
      return state.authenticate()
    }),
    unary(KV.range, async (_request, context) => {
      state.ranges++
      const late = state.gate
      if (state.ranges % 2 === 0) await late
      check(context)
      return {}
    }),
    unary(KV.put, (request, context) => {
      check(context)
      state.puts.push(Buffer.from(request.key).toString())
      return {}
    }),
    streaming(Watch.watch, (stream, { metadata }) => {
      state.streams.push(metadata['token'] ?? 'none')
      stream.receive({
        message: ({ createRequest }) => {
          if (createRequest === undefined) return
          const { watchId } = createRequest
          const cancelReason =
            'rpc error: code = Unauthenticated desc = etcdserver: invalid auth token'
          if (metadata['token'] === state.token) stream.send({ watchId, created: true })
          else stream.send({ watchId: -1, created: true, canceled: true, cancelReason })
        },
        close() {},
      })
    }),
  ]
  const transport: Transport = new InProcessTransport({ clock, services: () => services })
  const random = { next: () => 0, bytes: (length: number) => new Uint8Array(length) }
  const auth = { username: 'u', password: 'p' }
  const client = connect({ endpoints: ['a', 'b'], transport, clock, random, auth, pipeline: 'off' })
  return { client, clock, state }
}

describe('an auth token', () => {
  test('is requested on first use, once for concurrent calls', async () => {
    const { client, state } = createAuthenticatedClient()
    expect(state.tokenRequests).toBe(0)
    await Promise.all(Array.from({ length: 50 }, () => client.kv.get('k')))
    await client.kv.put('k', 'v')
    expect(state).toMatchObject({ tokenRequests: 1, ranges: 50, puts: ['k'] })
  })

  test('is replaced once if it is rejected, and all calls are retried', async () => {
    const { client, state } = createAuthenticatedClient()
    await client.kv.get('k')
    state.token = 't2'
    const keys = Array.from({ length: 50 }, (_, i) => `k${i}`)
    await Promise.all(keys.map((key) => client.kv.put(key, 'v')))
    expect(state.tokenRequests).toBe(2)
    expect(state.puts.sort()).toEqual(keys.sort())
  })

  test('is kept when the previous one is rejected late', async () => {
    const { client, state } = createAuthenticatedClient()
    await client.kv.get('k')
    let open = () => {}
    state.gate = new Promise((resolve) => {
      open = resolve
    })
    const reads = Array.from({ length: 10 }, () => client.kv.get('k'))
    state.token = 't2'
    await flushPromises()
    expect(state.tokenRequests).toBe(2)
    open()
    await Promise.all(reads)
    expect(state.tokenRequests).toBe(2)
  })

  test('makes the call fail if it is rejected repeatedly', async () => {
    const { client, state } = createAuthenticatedClient()
    state.authenticate = async () => ({ token: 'never good' })
    expect(await expectFailure(client.kv.put('k', 'v'))).toMatchObject({
      code: 'unauthenticated',
      outcomeUnknown: false,
    })
    expect(state.tokenRequests).toBeLessThan(6)
  })

  test('is requested from another member if the first does not respond', async () => {
    const { client, clock, state } = createAuthenticatedClient()
    let first = true
    state.authenticate = async () => {
      if (!first) return { token: state.token }
      first = false
      return neverAnswer()
    }
    const got = client.kv.get('k')
    await clock.run(4_900)
    expect(await got).toBeNull()
    expect(state.tokenRequests).toBe(2)
    client.close()
    expect(clock.timerCount).toBe(0)
  })

  test('that does not arrive does not delay aborts, timeouts or closing the client', async () => {
    const { client, clock, state } = createAuthenticatedClient()
    state.authenticate = neverAnswer
    const abort = new AbortController()
    const aborted = expectFailure(client.kv.put('k', 'v', { signal: abort.signal }))
    const late = expectFailure(client.kv.put('k', 'v', { timeoutMs: 100 }))
    const closed = expectFailure(client.kv.put('k', 'v'))
    await flushPromises()
    abort.abort()
    expect(await aborted).toMatchObject({ code: 'cancelled', outcomeUnknown: false })
    await clock.run(101)
    expect(await late).toMatchObject({ code: 'deadline-exceeded', outcomeUnknown: false })
    client.close()
    expect(await closed).toMatchObject({ code: 'closed', outcomeUnknown: false })
    await flushPromises()
    expect(clock.timerCount).toBe(0)
  })

  test('is not needed if authentication is disabled', async () => {
    const { client, state } = createAuthenticatedClient()
    state.authenticate = () => {
      throw etcdErrors.authNotEnabled.error()
    }
    // Authentication is disabled at first, and enabled later.
    const error = await expectFailure(client.kv.get('k'))
    expect(error.code).toBe('unauthenticated')
    state.authenticate = async () => ({ token: state.token })
    await client.kv.get('k')
  })

  test('is replaced when the member rejects a watch because of it', async () => {
    const { client, clock, state } = createAuthenticatedClient()
    await client.watch('k').created
    state.token = 't2'
    const second = client.watch('k2')
    await clock.run(100)
    await second.created
    expect(state.streams).toEqual(['t1', 't2'])
    expect(state.tokenRequests).toBe(2)
    client.close()
  })

  test('that is always rejected causes no new streams once the client is closed', async () => {
    const { client, clock, state } = createAuthenticatedClient()
    state.token = 't2'
    state.authenticate = async () => ({ token: 'old' })
    const watcher = client.watch('k')
    const over = expectFailure(takeEvents(watcher, 1))
    await clock.run(3_000)
    const opened = state.streams.length
    client.close()
    expect((await over).code).toBe('closed')
    await clock.run(10_000)
    expect(state.streams.length).toBe(opened)
    expect(clock.timerCount).toBe(0)
  })

  test('is requested less often after a wrong password, and soon after it has become right', async () => {
    const { client, clock, state } = createAuthenticatedClient()
    state.authenticate = () => Promise.reject(etcdErrors.authFailed.error())
    const codes = new Set<string>()
    const repeat = async () => {
      for (let i = 0; i < 100; i++)
        codes.add((await expectFailure(client.kv.get('k', { timeoutMs: 100 }))).code)
    }
    const repeated = repeat()
    await clock.run(1_000)
    expect(state.tokenRequests).toBeLessThan(15)
    await clock.run(10_000)
    await repeated
    expect([...codes]).toEqual(['unauthenticated'])
    await expectFailure(client.kv.get('k'))
    state.authenticate = async () => ({ token: state.token })
    const got = client.kv.get('k')
    await clock.run(500)
    expect(await got).toBeNull()
  })

  test('is not requested after a back-off if the client has closed', async () => {
    const { client, clock, state } = createAuthenticatedClient()
    state.authenticate = () => Promise.reject(etcdErrors.authFailed.error())
    await expectFailure(client.kv.get('k'))
    const closed = expectFailure(client.kv.get('k'))
    await flushPromises()
    client.close()
    expect((await closed).code).toBe('closed')
    expect([clock.timerCount, state.tokenRequests]).toEqual([0, 1])
  })

  test('that cannot be obtained with the given password makes watches fail', async () => {
    const { client, state } = createAuthenticatedClient()
    state.authenticate = () => {
      throw etcdErrors.authFailed.error()
    }
    expect((await expectFailure(takeEvents(client.watch('k'), 1))).code).toBe('unauthenticated')
  })
})
