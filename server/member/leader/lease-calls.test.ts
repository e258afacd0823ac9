/** Lease requests on the leader and on other members. */

import { describe, expect, test } from '@jest/globals'
import { etcdErrors } from '../../../client/wire/etcd-errors.js'
import { RpcError, Status } from '../../../client/wire/status.js'
import { VirtualClock } from '../../../test/support/clock/virtual-clock.js'
import type { Peers } from '../../cluster/peers.js'
import type { Lessor } from '../../state/leases/lessor.js'
import { LeaseCalls } from './lease-calls.js'

const SELF = 1n
const OTHER = 2n
const TIMEOUT_MS = 7_000
const mustClearFirst = () =>
  new RpcError(Status.UNAVAILABLE, 'clear the checkpoint of lease 5 first')

/** The lease calls of one member. Tests can change the state around it. */
class Harness {
  readonly clock = new VirtualClock()
  leader = SELF
  leading = true
  mustClear = false
  renew: () => number = () => 10
  /** Handles requests that are forwarded to the leader. */
  callLeader: () => Promise<{ TTL: number; grantedTTL: number }> = () =>
    Promise.reject(etcdErrors.notLeader.error())
  readonly steps: string[] = []
  readBarrier = async () => {
    this.steps.push('barrier')
  }
  readonly calls = new LeaseCalls({
    clock: this.clock,
    selfId: SELF,
    timeoutMs: TIMEOUT_MS,
    leader: () => this.leader,
    peers: { channel: () => ({ call: () => this.callLeader() }) } as unknown as Peers,
    lessor: () =>
      ({
        leading: this.leading,
        mustClear: () => this.mustClear,
        beginClear: () => () => this.steps.push('cleared'),
        renew: () => this.renew(),
        timeToLive: () => ({ id: 5n, ttlSeconds: 10, remainingSeconds: 7 }),
      }) as unknown as Lessor,
    readBarrier: () => this.readBarrier(),
    propose: async (command) => {
      expect(command.leaseCheckpoint?.checkpoints).toEqual([{ ID: 5n, remaining_TTL: 0 }])
      this.steps.push('clear')
      this.mustClear = false
    },
  })
  /** Advances the clock until the promise has settled. */
  async settle<T>(promise: Promise<T>): Promise<T> {
    let isSettled = false
    const settled = promise.finally(() => {
      isSettled = true
    })
    settled.catch(() => {})
    while (!isSettled && this.clock.now() < 60_000) await this.clock.run(10)
    if (!isSettled) throw new Error('not settled after a minute')
    return settled
  }
}

describe('on the leader', () => {
  test('a quorum confirms the leader before a lease is renewed', async () => {
    const harness = new Harness()
    expect(await harness.settle(harness.calls.renew(5n))).toBe(10)
    expect(harness.steps).toEqual(['barrier'])
  })

  test('a replicated remaining time is cleared before the lease is renewed, even if it appears during the renewal', async () => {
    const harness = new Harness()
    harness.mustClear = true
    let attempts = 0
    harness.renew = () => {
      if (attempts++ > 0) return 10
      harness.mustClear = true
      throw mustClearFirst()
    }
    expect(await harness.settle(harness.calls.renew(5n))).toBe(10)
    expect(harness.steps).toEqual(['clear', 'cleared', 'barrier', 'clear', 'cleared', 'barrier'])
  })

  test('a leader that is deposed during the call refuses it', async () => {
    const harness = new Harness()
    harness.readBarrier = async () => {
      harness.leading = false
    }
    await expect(harness.calls.renewAsLeader(5n)).rejects.toThrow(etcdErrors.notLeader.text)
    harness.leading = true
    await expect(harness.calls.timeToLiveAsLeader(5n)).rejects.toThrow(etcdErrors.notLeader.text)
  })
})

describe('on another member', () => {
  test('the call is retried until the leader responds about the lease', async () => {
    const harness = new Harness()
    harness.leader = OTHER
    const failures = [etcdErrors.notLeader.error(), mustClearFirst(), etcdErrors.timeout.error()]
    harness.callLeader = async () => {
      const failure = failures.shift()
      if (failure !== undefined) throw failure
      return { TTL: 9, grantedTTL: 10 }
    }
    expect(await harness.settle(harness.calls.renew(5n))).toBe(9)
  })

  test('the call is not retried if the lease does not exist', async () => {
    const harness = new Harness()
    harness.leader = OTHER
    harness.callLeader = () => Promise.reject(etcdErrors.leaseNotFound.error())
    await expect(harness.settle(harness.calls.renew(5n))).rejects.toThrow(
      etcdErrors.leaseNotFound.text,
    )
    harness.callLeader = async () => ({ TTL: -1, grantedTTL: 0 })
    expect(await harness.settle(harness.calls.timeToLive(5n))).toBeUndefined()
  })

  test('the call times out if there is no leader', async () => {
    const harness = new Harness()
    harness.leader = 0n
    await expect(harness.settle(harness.calls.renew(5n))).rejects.toThrow(etcdErrors.timeout.text)
    expect(harness.clock.now()).toBeLessThan(TIMEOUT_MS + 200)
    expect(harness.clock.timerCount).toBe(0)
  })
})

test('a stop fails waiting and later calls, and leaves no timer', async () => {
  const harness = new Harness()
  harness.leader = 0n
  const waiting = [harness.calls.renew(5n), harness.calls.timeToLive(5n)]
  const results = Promise.allSettled(waiting)
  await harness.clock.run(20)
  harness.calls.stop(etcdErrors.stopped.error())
  for (const result of await results)
    expect(String((result as PromiseRejectedResult).reason)).toContain(etcdErrors.stopped.text)
  expect(harness.clock.timerCount).toBe(0)
  await expect(harness.calls.renew(5n)).rejects.toThrow(etcdErrors.stopped.text)
})
