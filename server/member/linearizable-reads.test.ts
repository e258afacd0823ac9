/** Linearizable reads: shared rounds, retries and timeouts. */

import { describe, expect, test } from '@jest/globals'
import { etcdErrors } from '../../client/wire/etcd-errors.js'
import { VirtualClock } from '../../test/support/clock/virtual-clock.js'
import { READ_RETRY_MS, READS_WAITING_MAX } from '../config/limits.js'
import { ProposalDropped } from '../raft/raft.js'
import { LinearizableReads } from './linearizable-reads.js'

const TIMEOUT_MS = 7_000

/** Linearizable reads, with a simulated Raft that the test controls. */
class Harness {
  readonly clock = new VirtualClock()
  readonly contexts: number[] = []
  applied = 5
  leaderless = false
  onRequest: ((context: number) => void) | undefined
  /** Completed reads in order, with the error if they failed. */
  readonly completed: string[] = []
  readonly reads = new LinearizableReads({
    clock: this.clock,
    firstContext: 100,
    timeoutMs: TIMEOUT_MS,
    readIndex: (context) => {
      this.contexts.push(context)
      this.onRequest?.(context)
      if (this.leaderless) throw new ProposalDropped('noLeader', 'no leader')
    },
    appliedIndex: () => this.applied,
    timeoutError: () => etcdErrors.timeout.error(),
  })

  ask(name: string): void {
    this.reads.barrier().then(
      () => this.completed.push(name),
      (error: Error) => this.completed.push(`${name}: ${error.message}`),
    )
  }
}

describe('a round', () => {
  test('serves all reads in one turn of the event loop, and later reads share the next round', async () => {
    const harness = new Harness()
    for (const name of ['a', 'b']) harness.ask(name)
    await harness.clock.run(0)
    for (const name of ['c', 'd']) harness.ask(name)
    await harness.clock.run(0)
    expect(harness.contexts).toEqual([100])
    harness.reads.onConfirmed(100, 5)
    await harness.clock.run(0)
    expect([harness.contexts, harness.completed]).toEqual([
      [100, 101],
      ['a', 'b'],
    ])
    harness.reads.onConfirmed(101, 5)
    await harness.clock.run(0)
    expect(harness.completed).toEqual(['a', 'b', 'c', 'd'])
    expect(harness.clock.timerCount).toBe(0)
  })

  test('is complete when its index has been applied', async () => {
    const harness = new Harness()
    harness.ask('a')
    await harness.clock.run(0)
    harness.reads.onConfirmed(100, 6)
    await harness.clock.run(0)
    expect(harness.completed).toEqual([])
    harness.applied = 6
    harness.reads.onApplied()
    await harness.clock.run(0)
    expect(harness.completed).toEqual(['a'])
    expect(harness.clock.timerCount).toBe(0)
  })

  test('is repeated with a new context; a response to the old one confirms no later read', async () => {
    const harness = new Harness()
    harness.ask('a')
    await harness.clock.run(0)
    harness.ask('b')
    await harness.clock.run(READ_RETRY_MS)
    expect(harness.contexts).toEqual([100, 101])
    for (const context of [99, 102, 100, 100]) harness.reads.onConfirmed(context, 5)
    await harness.clock.run(0)
    expect(harness.completed).toEqual(['a'])
    harness.reads.onConfirmed(101, 5)
    await harness.clock.run(0)
    expect(harness.completed).toEqual(['a', 'b'])
    expect(harness.clock.timerCount).toBe(0)
  })

  test.each([1.2, 3.5, 8])('is confirmed if every response takes %d retries', async (retries) => {
    const harness = new Harness()
    harness.onRequest = (context) =>
      harness.clock.after(retries * READ_RETRY_MS, () => harness.reads.onConfirmed(context, 5))
    const names = ['a', 'b', 'c', 'd', 'e', 'f']
    for (const name of names) {
      harness.ask(name)
      await harness.clock.run(0.7 * READ_RETRY_MS)
    }
    await harness.clock.run(2 * TIMEOUT_MS)
    expect(harness.completed).toEqual(names)
  })

  test('starts as soon as a leader is known', async () => {
    const harness = new Harness()
    harness.leaderless = true
    harness.ask('a')
    await harness.clock.run(100)
    harness.leaderless = false
    harness.reads.onLeaderKnown()
    expect(harness.contexts.length).toBe(2)
    harness.reads.onConfirmed(harness.contexts.at(-1)!, 5)
    await harness.clock.run(0)
    expect(harness.completed).toEqual(['a'])
  })
})

describe('a read', () => {
  test('times out if it gets no read index', async () => {
    const harness = new Harness()
    harness.ask('a')
    await harness.clock.run(TIMEOUT_MS + READ_RETRY_MS)
    expect(harness.completed).toEqual([`a: ${etcdErrors.timeout.text}`])
    expect(harness.clock.timerCount).toBe(0)
    expect(harness.contexts.length).toBeLessThanOrEqual(TIMEOUT_MS / READ_RETRY_MS + 1)
  })

  test('times out if its index is not applied', async () => {
    const harness = new Harness()
    harness.ask('a')
    await harness.clock.run(0)
    harness.reads.onConfirmed(100, 6)
    await harness.clock.run(TIMEOUT_MS + READ_RETRY_MS)
    expect(harness.completed).toEqual([`a: ${etcdErrors.timeoutWaitAppliedIndex.text}`])
    expect(harness.clock.timerCount).toBe(0)
    harness.applied = 6
    harness.reads.onApplied()
    await harness.clock.run(0)
    expect(harness.completed.length).toBe(1)
  })

  test('is refused when too many are waiting', async () => {
    const harness = new Harness()
    const reads = Array.from({ length: READS_WAITING_MAX }, () => harness.reads.barrier())
    await expect(harness.reads.barrier()).rejects.toThrow(etcdErrors.requestTooManyRequests.text)
    await harness.clock.run(0)
    harness.reads.onConfirmed(100, 5)
    await Promise.all(reads)
    harness.ask('a')
    await harness.clock.run(0)
    harness.reads.onConfirmed(101, 5)
    await harness.clock.run(0)
    expect(harness.completed).toEqual(['a'])
  })

  test('fails after a stop, in every phase', async () => {
    const harness = new Harness()
    harness.ask('applying')
    await harness.clock.run(0)
    harness.reads.onConfirmed(100, 6)
    harness.ask('asked')
    await harness.clock.run(0)
    harness.ask('gathering')
    harness.reads.stop(etcdErrors.stopped.error())
    harness.ask('late')
    await harness.clock.run(0)
    const { text } = etcdErrors.stopped
    expect([...harness.completed].sort()).toEqual(
      ['applying', 'asked', 'gathering', 'late'].map((name) => `${name}: ${text}`),
    )
    expect(harness.clock.timerCount).toBe(0)
  })
})
