/** Tests that calls and streams fail while the member is stopped or has no leader. */

import { describe, expect, test } from '@jest/globals'
import { silentLog } from '../../client/host/log.js'
import type { Metadata } from '../../client/host/transport.js'
import { InProcessTransport } from '../../client/host/transport-inprocess.js'
import { etcdErrors } from '../../client/wire/etcd-errors.js'
import { KV, Watch } from '../../client/wire/methods.js'
import type { RpcError } from '../../client/wire/status.js'
import { VirtualClock } from '../../test/support/clock/virtual-clock.js'
import { InFlightCalls } from '../member/in-flight-calls.js'
import { ClientMemory } from '../member/isolation/client-memory.js'
import type { Member } from '../member/member.js'
import { createCheckedStreamRoute, createCheckedUnaryRoute } from './checked-routes.js'

const ELECTION_MS = 1000

/** A fake member that serves two methods. */
class TestBed {
  readonly clock = new VirtualClock({ nowMs: 5_000 })
  readonly onStop = new Set<() => void>()
  leader = 1n
  leaderlessSinceMs: number | undefined
  unreadable: RpcError | undefined
  /** Resolves when the member stops waiting for a leader. */
  election = Promise.resolve()
  /** Number of streams that reached their handler. */
  servedCount = 0

  readonly #channel = new InProcessTransport({
    clock: this.clock,
    services: () => this.#services,
  }).connect('any')

  get #services() {
    const testBed = this
    const member = {
      config: { electionTimeoutMs: ELECTION_MS },
      calls: new InFlightCalls(),
      authentication: { isEnabled: false, identify: () => ({ username: '' }) },
      clientMemory: new ClientMemory({ clock: this.clock, log: silentLog }),
      machine: { auth: { isEnabled: false, revision: 1 } },
      assertReadable: () => {
        if (this.unreadable !== undefined) throw this.unreadable
      },
      waitForElection: async () => {
        await this.election
        if (this.leader === 0n) throw etcdErrors.noLeader.error()
      },
      onOutOfService: () => () => {},
      onStop: (run: () => void) => {
        this.onStop.add(run)
        return () => this.onStop.delete(run)
      },
      get raft() {
        return { leader: testBed.leader }
      },
      get leaderlessSinceMs() {
        return testBed.leaderlessSinceMs
      },
    } as unknown as Member
    return [
      createCheckedUnaryRoute(member, KV.range, () => ({ count: 1 })),
      createCheckedStreamRoute(member, this.clock, Watch.watch, (stream) => {
        this.servedCount++
        stream.receive({ message: () => {}, end: () => stream.end(), close: () => {} })
      }),
    ]
  }

  call(metadata: Metadata = {}): Promise<string> {
    return this.#channel.call(KV.range, {}, { metadata }).then(
      ({ count }) => String(count),
      (error: Error) => error.message,
    )
  }

  /**
   * Opens a stream. `outcome` is null while the stream is open, then the error text, or undefined
   * if the stream ended without an error.
   */
  open(metadata: Metadata = {}) {
    const stream = this.#channel.stream(Watch.watch, { metadata })
    const opened = { stream, outcome: null as string | undefined | null }
    stream.receive({
      message: () => {},
      close: (error) => {
        opened.outcome = error?.details
      },
    })
    return opened
  }
}

const NEEDS_LEADER = { hasleader: 'true' }

describe('a call', () => {
  test('succeeds without a leader, unless it requires one', async () => {
    const testBed = new TestBed()
    testBed.leader = 0n
    expect(await testBed.call()).toBe('1')
    expect(await testBed.call({ hasleader: 'false' })).toBe('1')
    expect(await testBed.call(NEEDS_LEADER)).toBe(etcdErrors.noLeader.text)
    testBed.leader = 1n
    expect(await testBed.call(NEEDS_LEADER)).toBe('1')
  })

  test('fails if the member cannot serve reads, and so does a stream', async () => {
    const testBed = new TestBed()
    testBed.unreadable = etcdErrors.stopped.error()
    expect(await testBed.call()).toBe(etcdErrors.stopped.text)
    const { outcome } = await afterDelivery(testBed, testBed.open())
    expect([outcome, testBed.servedCount]).toEqual([etcdErrors.stopped.text, 0])
  })
})

describe('a stream', () => {
  test('that requires a leader fails without one, and leaves nothing behind', async () => {
    const testBed = new TestBed()
    testBed.leader = 0n
    const { outcome } = await afterDelivery(testBed, testBed.open(NEEDS_LEADER))
    expect([outcome, testBed.servedCount]).toEqual([etcdErrors.noLeader.text, 0])
    expect([testBed.clock.timerCount, testBed.onStop.size]).toEqual([0, 0])
  })

  test('that requires a leader waits for an election, and so does a call', async () => {
    const testBed = new TestBed()
    testBed.leader = 0n
    testBed.election = new Promise((resolve) =>
      testBed.clock.after(100, () => {
        testBed.leader = 2n
        resolve()
      }),
    )
    const call = testBed.call(NEEDS_LEADER)
    const opened = await afterDelivery(testBed, testBed.open(NEEDS_LEADER))
    expect(testBed.servedCount).toBe(0)
    await testBed.clock.run(200)
    expect([await call, opened.outcome, testBed.servedCount]).toEqual(['1', null, 1])
  })

  test('that requires a leader ends after three election timeouts without one', async () => {
    const testBed = new TestBed()
    const requiring = testBed.open(NEEDS_LEADER)
    const other = testBed.open()
    await testBed.clock.run(10_000)
    testBed.leaderlessSinceMs = testBed.clock.now()
    await testBed.clock.run(2 * ELECTION_MS)
    testBed.leaderlessSinceMs = undefined
    await testBed.clock.run(2 * ELECTION_MS)
    testBed.leaderlessSinceMs = testBed.clock.now()
    await testBed.clock.run(3 * ELECTION_MS - 10)
    expect([requiring.outcome, other.outcome]).toEqual([null, null])
    await testBed.clock.run(ELECTION_MS + 10)
    expect([requiring.outcome, other.outcome]).toEqual([etcdErrors.noLeader.text, null])
  })

  test('leaves no timers or listeners behind, whichever side ends it', async () => {
    const testBed = new TestBed()
    const byServer = testBed.open(NEEDS_LEADER)
    const byClient = testBed.open(NEEDS_LEADER)
    await testBed.clock.run(10)
    byServer.stream.end()
    byClient.stream.fail(etcdErrors.canceled.error())
    await testBed.clock.run(10)
    expect([byServer.outcome, testBed.servedCount]).toEqual([undefined, 2])
    expect([testBed.clock.timerCount, testBed.onStop.size]).toEqual([0, 0])
  })

  test('ends when the member stops', async () => {
    const testBed = new TestBed()
    const open = [testBed.open(), testBed.open(NEEDS_LEADER)]
    await testBed.clock.run(10)
    for (const run of [...testBed.onStop]) run()
    await testBed.clock.run(10)
    const { text } = etcdErrors.stopped
    expect(open.map(({ outcome }) => outcome)).toEqual([text, text])
    expect(testBed.clock.timerCount).toBe(0)
  })
})

async function afterDelivery<T>(testBed: TestBed, value: T): Promise<T> {
  await testBed.clock.run(10)
  return value
}
