/** Tests health checks and the choice of endpoints, with fake members in virtual time. */

import { describe, expect, test } from '@jest/globals'
import {
  createFakeMembers,
  flushPromises,
  neverAnswer,
} from '../../test/support/client/fake-members.js'
import { VirtualClock } from '../../test/support/clock/virtual-clock.js'
import { expectFailure } from '../../test/support/outcome.js'
import { connect } from '../client.js'
import { type ServiceTable, streaming, unary } from '../host/calls/service.js'
import type { Transport } from '../host/transport.js'
import { InProcessTransport } from '../host/transport-inprocess.js'
import type { ConnectOptions } from '../options/connect-options.js'
import { etcdErrors } from '../wire/etcd-errors.js'
import { Cluster, KV, Maintenance, Watch } from '../wire/methods.js'

/** A member that reports its status. */
class StatusMember {
  /** Leader that the member reports. Undefined: it does not respond to status requests. */
  leader: bigint | undefined = 1n
  /** Whether the member does not respond to reads and writes. */
  silent = false
  reads = 0
  writes = 0
  statusRequests = 0
  watches = 0
  members: { name: string; clientURLs: string[]; isLearner?: boolean }[] = []
  /** The `hasleader` metadata of each read and write; `no` if absent. */
  needsLeader: string[] = []

  readonly services: ServiceTable = [
    unary(KV.range, async (_request, { metadata }) => {
      this.reads++
      this.#checkLeader(metadata['hasleader'])
      return this.silent ? neverAnswer() : {}
    }),
    unary(KV.put, async (_request, { metadata }) => {
      this.writes++
      this.#checkLeader(metadata['hasleader'])
      return this.silent ? neverAnswer() : {}
    }),
    unary(Maintenance.status, () => {
      this.statusRequests++
      return this.leader === undefined ? neverAnswer() : { leader: this.leader }
    }),
    unary(Cluster.memberList, () => ({ members: this.members })),
    streaming(Watch.watch, (stream) => {
      this.watches++
      stream.receive({
        message: ({ createRequest: watch }) =>
          watch && stream.send({ watchId: watch.watchId, created: true }),
        close() {},
      })
    }),
  ]

  /** Rejects a call that requires a leader if there is none. */
  #checkLeader(hasLeader: string | undefined): void {
    this.needsLeader.push(hasLeader ?? 'no')
    if (hasLeader === 'true' && this.leader === 0n) throw etcdErrors.noLeader.error()
  }
}

function createMembers(count: number, options: Partial<ConnectOptions> = {}) {
  const clock = new VirtualClock()
  const members = Array.from({ length: count }, () => new StatusMember())
  const names = members.map((_, i) => String.fromCharCode(97 + i))
  const nameOf = (address: string) => address.replace(/^https?:\/\//, '')
  const connected: string[] = []
  const inner = new InProcessTransport({
    clock,
    services: (address) => members[names.indexOf(nameOf(address))]?.services,
  })
  const transport: Transport = {
    connect(address) {
      connected.push(address)
      return inner.connect(address)
    },
  }
  const random = { next: () => 0, bytes: (length: number) => new Uint8Array(length) }
  const base = { endpoints: names, transport, clock, random, pipeline: 'off' } as const
  const client = connect({ ...base, ...options })
  return { client, clock, connected, a: members[0]!, b: members[1]!, members }
}

describe('an endpoint', () => {
  test('that does not respond for two seconds loses its pending reads to another', async () => {
    const { client, clock, a, b } = createMembers(2, { timeoutMs: 600_000 })
    Object.assign(a, { silent: true, leader: undefined })
    const got = client.kv.get('k')
    await clock.run(2_100)
    expect(await got).toBeNull()
    expect([a.reads, b.reads]).toEqual([1, 1])
  })

  test('that does not respond keeps its pending writes, but gets no new ones', async () => {
    const { client, clock, a, b } = createMembers(2, { timeoutMs: 10_000 })
    Object.assign(a, { silent: true, leader: undefined })
    const first = expectFailure(client.kv.put('k', '1'))
    await clock.run(2_100)
    await client.kv.put('k', '2')
    expect([a.writes, b.writes]).toEqual([1, 1])
    await clock.run(8_000)
    expect(await first).toMatchObject({ code: 'outcome-unknown', outcomeUnknown: true })
    expect([a.writes, b.writes]).toEqual([1, 1])
    client.close()
    expect(clock.timerCount).toBe(0)
  })

  test('that does not respond is reconnected, in case the connection is half-open', async () => {
    const { client, clock, a, connected } = createMembers(1, { timeoutMs: 60_000 })
    Object.assign(a, { silent: true, leader: undefined })
    const got = client.kv.get('k')
    await clock.run(1_900)
    expect(connected).toEqual(['a'])
    Object.assign(a, { silent: false, leader: 1n })
    await clock.run(300)
    expect(await got).toBeNull()
    expect(connected).toEqual(['a', 'a'])
  })

  test('that is slow but healthy keeps its calls, and is checked less and less often', async () => {
    const { client, clock, a, b } = createMembers(2, { timeoutMs: 300_000 })
    a.silent = true
    const put = expectFailure(client.kv.put('k', '1'))
    await clock.run(60_000)
    expect(a.statusRequests).toBeGreaterThan(5)
    expect(a.statusRequests).toBeLessThan(12)
    expect(b.writes).toBe(0)
    client.close()
    expect((await put).code).toBe('closed')
    await flushPromises()
    expect(clock.timerCount).toBe(0)
  })

  test('that responds to calls is not checked', async () => {
    const { client, clock, a } = createMembers(1, { timeoutMs: 60_000 })
    for (let i = 0; i < 20; i++) {
      await client.kv.get('k')
      await clock.run(500)
    }
    expect(a.statusRequests).toBe(0)
    expect(clock.timerCount).toBe(0)
  })

  test('that has no leader loses its pending reads to another', async () => {
    const { client, clock, a, b } = createMembers(2, { timeoutMs: 600_000 })
    Object.assign(a, { silent: true, leader: 0n })
    const got = client.kv.get('k')
    await clock.run(1_100)
    expect(await got).toBeNull()
    expect([a.reads, b.reads]).toEqual([1, 1])
  })
})

describe.each([100, 900, 2_000])('calls with a timeout of %i ms', (timeoutMs) => {
  /** Makes one call after another for five seconds, while the first of three members is silent. */
  async function callSilentMember(intent: string, leader: bigint | undefined) {
    const { client, clock, a, b } = createMembers(3, { timeoutMs })
    await client.kv.get('k')
    Object.assign(a, { silent: true, leader })
    for (let ms = 0; ms < 5_000; ms += timeoutMs) {
      const call = intent === 'read' ? client.kv.get('k') : client.kv.put('k', 'v')
      call.catch(() => {})
      await clock.run(timeoutMs + 1)
    }
    client.close()
    await flushPromises()
    expect(clock.timerCount).toBe(0)
    return b.reads + b.writes
  }

  test.each([
    ['read', 'does not respond', undefined],
    ['write', 'does not respond', undefined],
    ['read', 'has no leader', 0n],
    ['write', 'has no leader', 0n],
  ])('%s on another member if the first %s', async (intent, _, leader) => {
    expect(await callSilentMember(intent, leader)).toBeGreaterThan(0)
  })

  test('stay on a member that is slow but healthy', async () => {
    expect(await callSilentMember('read', 1n)).toBe(0)
  })
})

describe('a missing leader', () => {
  test('makes a read fail with no-leader', async () => {
    const { client, clock, members } = createMembers(3, { timeoutMs: 5_000 })
    for (const member of members) Object.assign(member, { silent: true, leader: 0n })
    const got = expectFailure(client.kv.get('k'))
    await clock.run(5_100)
    expect(await got).toMatchObject({ code: 'no-leader', outcomeUnknown: false })
  })

  test('is reported even if other members are down', async () => {
    const { client, clock, members } = createFakeMembers(3, { timeoutMs: 5_000 })
    for (const member of members) member.isUp = false
    Object.assign(members[1]!, { isUp: true, onRange: neverAnswer, onStatus: () => ({}) })
    const got = expectFailure(client.kv.get('k'))
    await clock.run(5_100)
    expect(await got).toMatchObject({ code: 'no-leader', outcomeUnknown: false })
  })

  test('makes calls with requireLeader go to another member at once', async () => {
    const { client, a, b } = createMembers(2, { requireLeader: true })
    Object.assign(a, { silent: true, leader: 0n })
    await client.kv.put('k', 'v')
    await client.kv.get('k')
    expect([a.writes, b.writes, b.reads]).toEqual([1, 1, 1])
    expect(b.needsLeader).toEqual(['true', 'true'])
  })

  test('makes a write with requireLeader fail without being applied', async () => {
    const { client, clock, members } = createMembers(2)
    for (const member of members) member.leader = 0n
    const put = expectFailure(client.kv.put('k', 'v', { requireLeader: true, timeoutMs: 1_000 }))
    await clock.run(1_100)
    expect(await put).toMatchObject({ code: 'no-leader', outcomeUnknown: false })
  })
})

describe('retries', () => {
  test('stop after attemptsMax', async () => {
    const { client, clock, members } = createFakeMembers(2, { retry: { attemptsMax: 3 } })
    for (const member of members) member.isUp = false
    const failed = expectFailure(client.kv.get('k'))
    await clock.run(1_000)
    expect((await failed).code).toBe('unavailable')
    expect(client.metrics().retries).toBe(2)
    expect(clock.timerCount).toBe(0)
  })

  test('wait as long as configured', async () => {
    const retry = { backoffMinMs: 1_000, backoffMaxMs: 1_000 }
    const { client, clock, first } = createFakeMembers(1, { retry })
    first.isUp = false
    const got = client.kv.get('k')
    await clock.run(499)
    first.isUp = true
    expect(first.ranges).toBe(0)
    await clock.run(2)
    expect(await got).toBeNull()
  })

  test.each([
    { attemptsMax: 0 },
    { attemptsMax: 1.5 },
    { backoffMinMs: 0 },
    { backoffMinMs: 9_999, backoffMaxMs: 10 },
  ])('cannot be configured with %j', (retry) => {
    expect(() => createFakeMembers(1, { retry })).toThrow(/retry\./)
  })
})

describe('endpoints that are synced with the members', () => {
  const named = (...names: string[]) => names.map((name) => ({ name, clientURLs: [name] }))

  test('are those of the voting members; streams on them do not break', async () => {
    const { client, clock, a, b } = createMembers(3, { endpoints: ['a'] })
    a.members = [...named('a', 'b'), { name: 'c', clientURLs: ['c'], isLearner: true }]
    const watcher = client.watch('k')
    await watcher.created
    expect(await client.cluster.sync()).toEqual(['a', 'b'])
    expect(client.endpoints).toEqual(['a', 'b'])
    await clock.run(10_000)
    expect([a.watches, b.watches]).toEqual([1, 0])
    a.members = named('b')
    await client.cluster.sync()
    await clock.run(3_000)
    await client.kv.get('k')
    expect([b.watches, b.reads]).toEqual([1, 1])
    client.close()
  })

  test('can be removed without interrupting their pending calls', async () => {
    const { client, clock, a } = createMembers(2, { endpoints: ['a'] })
    a.silent = true
    const put = expectFailure(client.kv.put('k', 'v'))
    await flushPromises()
    a.members = named('b')
    await client.cluster.sync()
    await clock.run(5_100)
    expect(await put).toMatchObject({ code: 'outcome-unknown' })
    client.close()
    expect(clock.timerCount).toBe(0)
  })

  test('stay unchanged if no member advertises URLs', async () => {
    const { client, a } = createMembers(2)
    a.members = []
    expect(await client.cluster.sync()).toEqual(['a', 'b'])
  })

  test('must use TLS if the initial ones do', async () => {
    const { client, a } = createMembers(2, { endpoints: ['https://a'] })
    a.members = [{ name: 'a', clientURLs: ['https://a', 'http://a', 'b'] }, ...named('http://b')]
    expect(await client.cluster.sync()).toEqual(['https://a'])
    a.members = [...named('http://b'), ...named('https://b')]
    expect(await client.cluster.sync()).toEqual(['https://b'])
    client.close()
  })

  test('are updated at the interval until the client closes', async () => {
    const { client, clock, a } = createMembers(2, { endpoints: ['a'], syncIntervalMs: 1_000 })
    a.members = named('a', 'b')
    await clock.run(1_100)
    expect(client.endpoints).toEqual(['a', 'b'])
    client.close()
    expect(clock.timerCount).toBe(0)
  })

  test('include the initial ones again if no member can be reached', async () => {
    const { client, clock, a } = createMembers(1, { syncIntervalMs: 10_000 })
    a.members = named('nowhere')
    await clock.run(10_100)
    expect(client.endpoints).toEqual(['nowhere'])
    await clock.run(20_000)
    expect(client.endpoints).toContain('a')
    client.close()
  })
})

describe('one address for several members', () => {
  /** The first two connections lead to `a`, and later ones to `b`. */
  function connectThroughBalancer() {
    const [clock, a, b] = [new VirtualClock(), new StatusMember(), new StatusMember()]
    const inner = new InProcessTransport({
      clock,
      services: (name) => (name === 'a' ? a : b).services,
    })
    const connected: string[] = []
    const transport = { connect: () => inner.connect(connected.push('') > 2 ? 'b' : 'a') }
    const client = connect({
      endpoints: 'balancer',
      transport,
      clock,
      pipeline: 'off',
      timeoutMs: 600_000,
    })
    return { client, clock, a, b, connected }
  }

  test('is left with its streams when its member has no leader, also while a write is pending', async () => {
    const { client, clock, a, b } = connectThroughBalancer()
    client.watch('k').on('error', () => {})
    await clock.run(100)
    Object.assign(a, { silent: true, leader: 0n })
    client.kv.put('k', '1', { requireLeader: false }).catch(() => {})
    await clock.run(3_000)
    expect(b.watches).toBe(1)
    await client.kv.put('k', '2')
    client.close()
    expect(clock.timerCount).toBe(0)
  })

  test('is kept during a short election, and opened less and less often during a long one', async () => {
    const { client, clock, a, b, connected } = connectThroughBalancer()
    const readDuringElection = async (ms: number) => {
      a.leader = b.leader = 0n
      const got = client.kv.get('k', { requireLeader: true })
      await clock.run(ms)
      a.leader = b.leader = 1n
      await clock.run(5_000)
      await got
    }
    await readDuringElection(200)
    expect(connected).toHaveLength(1)
    await readDuringElection(60_000)
    expect(connected.length).toBeLessThan(30)
    client.close()
  })
})
