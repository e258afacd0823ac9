/** Makes the same Lock and Election calls on our server and on etcd, and compares the outcomes. */

import { afterAll, beforeAll, expect, test } from '@jest/globals'
import type { CallOptions, Channel } from '../../client/host/transport.js'
import type { Init } from '../../client/wire/codec.js'
import { Type } from '../../client/wire/generated/auth.js'
import type { Method } from '../../client/wire/method.js'
import { Auth, Election, KV, Lease, Lock, Maintenance } from '../../client/wire/methods.js'
import { RpcError } from '../../client/wire/status.js'
import { bytesOf } from '../support/model/requests.js'
import { describeWithTools } from '../support/skip.js'
import { findEtcd } from '../support/tools/find-tool.js'
import { type RunningPair, startPair } from './pair-of-servers.js'

const etcd = findEtcd()
const name = bytesOf('q')
const QUEUE = { key: bytesOf('q/'), rangeEnd: bytesOf('q0') }

let etcdVersion: string

/** Makes calls on one server, and records their outcomes in the order in which they started. */
class Recorder {
  readonly outcomes: unknown[] = []

  constructor(readonly channel: Channel) {}

  async call<Request, Response>(
    method: Method<Request, Response, 'unary'>,
    request: Init<Request>,
    options: CallOptions = {},
  ): Promise<Response | undefined> {
    const outcome: unknown[] = [method.path]
    this.outcomes.push(outcome)
    try {
      const response = await this.channel.call(method, request, options)
      outcome.push(toComparable(response))
      return response
    } catch (error) {
      if (!(error instanceof RpcError)) throw error
      outcome.push(error.code, error.details)
      return undefined
    }
  }

  /** Starts to observe. Returns a function that records the next message, or the status. */
  observe(options: CallOptions = {}): () => Promise<void> {
    const stream = this.channel.stream(Election.observe, options)
    const received: unknown[] = []
    stream.receive({
      message: (message) => received.push(toComparable(message)),
      close: (error) => received.push(error?.details ?? 'OK'),
    })
    stream.send({ name })
    stream.end()
    return async () => {
      while (received.length === 0) await new Promise(setImmediate)
      this.outcomes.push(received.shift())
    }
  }

  async waitForKeys(count: number): Promise<void> {
    while ((await this.channel.call(KV.range, QUEUE)).count !== count);
  }

  async grant(...ids: bigint[]): Promise<void> {
    for (const ID of ids) await this.call(Lease.leaseGrant, { ID, TTL: 600 })
  }
}

function toComparable(value: unknown): unknown {
  if (value instanceof Uint8Array) return Buffer.from(value).toString('latin1')
  if (typeof value !== 'object' || value === null) return String(value)
  return Object.entries(value).map(([field, part]) => [
    field,
    field === 'header' ? part?.revision : toComparable(part),
  ])
}

const SCENARIOS: Record<string, (server: Recorder) => Promise<void>> = {
  async 'invalid requests'(server) {
    await server.call(Lock.lock, { name, lease: 404n })
    await server.call(Lock.unlock, {})
    await server.call(Lock.unlock, { key: name })
    await server.call(Election.campaign, { name, lease: 404n })
    await server.call(Election.campaign, { name, lease: 404n, value: Buffer.alloc(1_700_000) })
    await server.call(Election.leader, { name })
    for (const leader of [undefined, {}, { key: name, rev: 9 }, { key: name, lease: 404n }]) {
      await server.call(Election.proclaim, { leader })
      await server.call(Election.resign, { leader })
    }
  },

  async 'unusual names and leases'(server) {
    await server.grant(-0xabn)
    for (const other of [bytesOf(''), bytesOf('a/'), Uint8Array.of(255, 0, 255)])
      await server.call(Lock.lock, { name: other, lease: -0xabn })
    await server.channel.call(Lock.lock, { name })
    const [kv] = (await server.channel.call(KV.range, QUEUE)).kvs
    const { grantedTTL } = await server.channel.call(Lease.leaseTimeToLive, { ID: kv!.lease })
    expect([toComparable(kv!.key), grantedTTL]).toEqual([`q/${kv!.lease.toString(16)}`, 60])
  },

  async 'a lock with re-entry and a waiter'(server) {
    await server.grant(1n, 2n)
    await server.call(Lock.lock, { name, lease: 1n })
    await server.call(Lock.lock, { name, lease: 1n })
    const waiter = server.call(Lock.lock, { name, lease: 2n })
    await server.waitForKeys(2)
    await server.call(Lock.lock, { name, lease: 1n })
    await server.call(Lock.unlock, { key: bytesOf('q/1') })
    await waiter
    await server.call(KV.range, QUEUE)
  },

  async 'waiters that cancel or lose their lease'(server) {
    for (const method of [Lock.lock, Election.campaign as unknown as typeof Lock.lock]) {
      await server.grant(3n, 4n, 5n)
      await server.call(method, { name, lease: 3n })
      const controller = new AbortController()
      void server.call(method, { name, lease: 4n }, { signal: controller.signal })
      await server.waitForKeys(2)
      const expiredAt = server.outcomes.length
      const expired = server.call(method, { name, lease: 5n })
      await server.waitForKeys(3)
      controller.abort()
      await server.waitForKeys(2)
      for (const ID of [5n, 4n, 3n]) await server.call(Lease.leaseRevoke, { ID })
      await expired
      // etcd 3.4 grants a lock even if the lease of the waiter has ended.
      if (method === Lock.lock && etcdVersion.startsWith('3.4.'))
        server.outcomes.splice(expiredAt, 1)
    }
  },

  async 'an observed election'(server) {
    await server.grant(6n, 7n)
    const campaign = (lease: bigint, value: string) =>
      server.call(Election.campaign, { name, lease, value: bytesOf(value) })
    const recordNext = server.observe()
    const { leader } = (await campaign(6n, 'a'))!
    await recordNext()
    await campaign(6n, 'a')
    await campaign(6n, 'b')
    await recordNext()
    const second = campaign(7n, 'c')
    await server.waitForKeys(2)
    await server.call(Election.proclaim, { leader, value: bytesOf('d') })
    await recordNext()
    await server.call(Election.resign, { leader: { ...leader, rev: 1 } })
    await server.call(Election.leader, { name })
    await server.call(Election.resign, { leader })
    await second
    await recordNext()
    await server.call(Election.proclaim, { leader })
  },

  async 'callers with and without permission'(server) {
    const { channel } = server
    await server.grant(8n)
    for (const user of ['root', 'none', 'reader', 'writer']) {
      await channel.call(Auth.userAdd, { name: user, password: user })
      await channel.call(Auth.roleAdd, { name: user })
      await channel.call(Auth.userGrantRole, { user, role: user })
    }
    for (const [role, permType] of Object.entries({ reader: Type.READ, writer: Type.READWRITE }))
      await channel.call(Auth.roleGrantPermission, { name: role, perm: { ...QUEUE, permType } })
    await channel.call(Auth.authEnable, {})
    const login = async (user: string) => {
      const { token } = await channel.call(Auth.authenticate, { name: user, password: user })
      return { metadata: { token } }
    }
    const users = [await login('writer'), await login('reader'), await login('none')]
    const { leader } = (await server.call(Election.campaign, { name, lease: 8n }, users[0]))!
    for (const caller of [{}, { metadata: { token: 'x.1' } }, ...users.reverse()]) {
      await server.observe(caller)()
      await server.call(Lock.lock, { name, lease: 8n }, caller)
      await server.call(Election.campaign, { name, lease: 8n }, caller)
      await server.call(Election.leader, { name }, caller)
      await server.call(Election.proclaim, { leader }, caller)
      await server.call(Election.resign, { leader }, caller)
      await server.call(Lock.unlock, { key: leader!.key }, caller)
    }
    await channel.call(Auth.authDisable, {}, await login('root'))
  },
}

describeWithTools({ etcd }, 'the Lock and Election services', () => {
  let pair: RunningPair
  beforeAll(async () => {
    pair = await startPair(etcd!, 'memory')
    etcdVersion = (await pair.etcd.call(Maintenance.status, {})).version
  })
  afterAll(() => pair?.stop())

  test.each(Object.entries(SCENARIOS))(
    '%s',
    async (_, run) => {
      const record = async (channel: Channel) => {
        const recorder = new Recorder(channel)
        await recorder.call(KV.deleteRange, QUEUE)
        await run(recorder)
        return recorder.outcomes
      }
      expect(await record(pair.ours)).toEqual(await record(pair.etcd))
    },
    30_000,
  )
})
