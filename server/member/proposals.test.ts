/** Each proposal gets exactly one response or error, after the timeout at the latest. */

import { describe, expect, test } from '@jest/globals'
import { etcdErrors } from '../../client/wire/etcd-errors.js'
import { Command } from '../../client/wire/generated/command.js'
import { VirtualClock } from '../../test/support/clock/virtual-clock.js'
import { PARKED_BYTES_MAX, PROPOSALS_WAITING_MAX } from '../config/limits.js'
import { type DropReason, ProposalDropped } from '../raft/raft.js'
import type { AppliedEntry } from '../state/machine.js'
import { Proposals } from './proposals.js'

const TIMEOUT_MS = 7_000
const SELF = 3n

/** Creates proposals, with a simulated Raft that accepts or refuses everything. */
function setup(requestBytesMax = 1_000_000) {
  const clock = new VirtualClock()
  const proposed: Command[] = []
  const harness = {
    clock,
    proposed,
    refusal: undefined as DropReason | undefined,
    term: 1,
    /** Submits a command. Tests may handle its rejection later. */
    submit(command: Parameters<Proposals['submit']>[0]) {
      const call = harness.proposals.submit(command)
      call.catch(() => {})
      return call
    },
    proposals: new Proposals({
      clock,
      selfId: SELF,
      firstRequestId: 100,
      timeoutMs: TIMEOUT_MS,
      requestBytesMax,
      parkedBytesMax: PARKED_BYTES_MAX,
      propose: (data) => {
        if (harness.refusal !== undefined) throw new ProposalDropped(harness.refusal, 'refused')
        proposed.push(Command.decode(data))
      },
      term: (): number => harness.term,
      timeoutError: () => etcdErrors.timeout.error(),
    }),
  }
  return harness
}

const put = (key: string, value = '') => ({
  put: { key: Buffer.from(key), value: Buffer.from(value) },
})

/** The result of applying the nth proposal. */
function applied({ proposed }: { proposed: Command[] }, n: number, proposer = SELF): AppliedEntry {
  const { requestId } = proposed[n]!
  const result = { ok: true as const, response: { header: { revision: 10 + n } } }
  return { index: n, proposer, requestId, result, raiseNoSpace: false }
}

/** Returns the state of each promise. */
async function outcomes(promises: readonly Promise<unknown>[]): Promise<string[]> {
  const pending = new Promise((resolve) => setImmediate(() => resolve('pending')))
  return Promise.all(
    promises.map((promise) =>
      Promise.race([promise, pending]).then(
        (value) => (value === 'pending' ? 'pending' : 'resolved'),
        (error: Error) => error.message,
      ),
    ),
  )
}

describe('a proposal', () => {
  test('completes once, with the response of its own entry', async () => {
    const harness = setup()
    const calls = [harness.submit(put('a')), harness.submit(put('b'))]
    harness.proposals.settle(applied(harness, 1, 4n))
    expect(await outcomes(calls)).toEqual(['pending', 'pending'])
    harness.proposals.settle(applied(harness, 1))
    harness.proposals.settle(applied(harness, 1))
    expect(await outcomes(calls)).toEqual(['pending', 'resolved'])
    expect(harness.proposals.waitingCount).toBe(1)
  })

  test('fails if apply refuses it', async () => {
    const harness = setup()
    const call = harness.submit(put('a'))
    const result = { ok: false as const, error: etcdErrors.leaseNotFound.error() }
    harness.proposals.settle({ ...applied(harness, 0), result })
    await expect(call).rejects.toThrow(etcdErrors.leaseNotFound.text)
  })

  test('times out even if later ones are still waiting', async () => {
    const harness = setup()
    const first = harness.submit(put('a'))
    await harness.clock.run(1000)
    const second = harness.submit(put('b'))
    await harness.clock.run(TIMEOUT_MS - 1000)
    expect(await outcomes([first, second])).toEqual([etcdErrors.timeout.text, 'pending'])
    await harness.clock.run(1000)
    expect(await outcomes([second])).toEqual([etcdErrors.timeout.text])
    expect([harness.proposals.waitingCount, harness.clock.timerCount]).toEqual([0, 0])
  })

  test('fails after a stop', async () => {
    const harness = setup()
    const calls = [harness.submit(put('a'))]
    harness.refusal = 'noLeader'
    calls.push(harness.submit(put('parked')))
    harness.proposals.stop(etcdErrors.stopped.error())
    calls.push(harness.submit(put('late')))
    expect(await outcomes(calls)).toEqual(Array(3).fill(etcdErrors.stopped.text))
    expect(harness.clock.timerCount).toBe(0)
  })
})

describe('without a leader', () => {
  test('a proposal waits until one is known', async () => {
    const harness = setup()
    harness.refusal = 'noLeader'
    const call = harness.submit(put('a'))
    harness.proposals.resume()
    harness.refusal = undefined
    harness.proposals.resume()
    harness.proposals.resume()
    expect(harness.proposed.length).toBe(1)
    harness.proposals.settle(applied(harness, 0))
    expect(await outcomes([call])).toEqual(['resolved'])
  })

  test('a proposal that has timed out is dropped', async () => {
    const harness = setup()
    harness.refusal = 'noLeader'
    const call = harness.submit(put('old'))
    await harness.clock.run(TIMEOUT_MS)
    expect(await outcomes([call])).toEqual([etcdErrors.timeout.text])
    harness.refusal = undefined
    harness.proposals.resume()
    expect(harness.proposed).toEqual([])
  })

  test('the size of waiting proposals is limited', async () => {
    const harness = setup(PARKED_BYTES_MAX)
    harness.refusal = 'noLeader'
    const large = put('k', 'x'.repeat(PARKED_BYTES_MAX / 2))
    const calls = [harness.submit(large), harness.submit(large)]
    expect(await outcomes(calls)).toEqual(['pending', etcdErrors.noLeader.text])
    await harness.clock.run(TIMEOUT_MS)
    expect(await outcomes([...calls, harness.submit(large)])).toEqual([
      etcdErrors.timeout.text,
      etcdErrors.noLeader.text,
      'pending',
    ])
  })

  test('a proposal fails if the new leader refuses it', async () => {
    const harness = setup()
    harness.refusal = 'noLeader'
    const call = harness.submit(put('a'))
    harness.refusal = 'overloaded'
    harness.proposals.resume()
    expect(await outcomes([call])).toEqual([etcdErrors.requestTooManyRequests.text])
    expect(harness.proposals.waitingCount).toBe(0)
  })
})

describe('after a leader change', () => {
  test('a lost proposal is repeated with the first entry of a later term, and never after it was applied', async () => {
    const harness = setup()
    const calls = [harness.submit(put('a')), harness.submit(put('b'))]
    harness.proposals.onApplied(1)
    harness.proposals.settle(applied(harness, 0))
    harness.term = 2
    harness.proposals.resume()
    expect(harness.proposed.length).toBe(2)
    harness.proposals.onApplied(2)
    harness.proposals.onApplied(2)
    expect(harness.proposed.length).toBe(3)
    expect(harness.proposed[2]).toEqual(harness.proposed[1])
    harness.proposals.settle(applied(harness, 2))
    expect(await outcomes(calls)).toEqual(['resolved', 'resolved'])
  })

  test('a proposal of the new term is not repeated', () => {
    const harness = setup()
    harness.term = 2
    harness.submit(put('a'))
    harness.proposals.onApplied(2)
    expect(harness.proposed.length).toBe(1)
  })

  test('a lost proposal waits for the next leader if the new one has failed, too', () => {
    const harness = setup()
    harness.submit(put('a'))
    harness.refusal = 'noLeader'
    harness.proposals.onApplied(2)
    harness.refusal = undefined
    harness.term = 3
    harness.proposals.resume()
    harness.proposals.onApplied(3)
    expect(harness.proposed.length).toBe(2)
  })

  test('a proposal that a snapshot may include fails once its outcome can no longer arrive', async () => {
    const harness = setup()
    const call = harness.submit(put('a'))
    harness.proposals.onSnapshotInstalled(1)
    expect(await outcomes([call])).toEqual(['pending'])
    harness.proposals.onApplied(2)
    expect(await outcomes([call])).toEqual([etcdErrors.timeoutDueToLeaderFail.text])
    const later = harness.submit(put('b'))
    harness.proposals.onSnapshotInstalled(3)
    expect(await outcomes([later])).toEqual([etcdErrors.timeoutDueToLeaderFail.text])
    expect(harness.proposed.length).toBe(2)
  })

  test('a proposal that was too large to keep fails', async () => {
    const harness = setup(PARKED_BYTES_MAX)
    const large = put('k', 'x'.repeat(PARKED_BYTES_MAX / 2))
    const calls = [harness.submit(large), harness.submit(large)]
    harness.proposals.onApplied(2)
    expect(await outcomes(calls)).toEqual(['pending', etcdErrors.timeoutDueToLeaderFail.text])
    expect(harness.proposed.length).toBe(3)
  })

  test('a membership change is not repeated, because the old leader may have passed it on', async () => {
    const harness = setup()
    const change = harness.proposals.submitConfigChange(() => undefined)
    harness.proposals.onApplied(2)
    expect(await outcomes([change])).toEqual(['pending'])
    harness.proposals.stop(etcdErrors.stopped.error())
  })
})

describe('immediate errors', () => {
  test('occur for oversized commands, if Raft is overloaded, and if there are too many callers', async () => {
    const harness = setup(300)
    expect(await outcomes([harness.submit(put('k', 'x'.repeat(300)))])).toEqual([
      etcdErrors.requestTooLarge.text,
    ])
    harness.refusal = 'overloaded'
    expect(await outcomes([harness.submit(put('k'))])).toEqual([
      etcdErrors.requestTooManyRequests.text,
    ])
    harness.refusal = undefined
    const all = Array.from({ length: PROPOSALS_WAITING_MAX + 1 }, () => harness.submit(put('k')))
    expect(await outcomes([all.at(-1)!])).toEqual([etcdErrors.requestTooManyRequests.text])
    expect(harness.proposed.length).toBe(PROPOSALS_WAITING_MAX)
    harness.proposals.stop(etcdErrors.stopped.error())
    await Promise.allSettled(all)
  })

  test('are ignored for proposals without a caller', () => {
    const harness = setup()
    harness.refusal = 'noLeader'
    harness.proposals.submitAndForget({ leaseRevoke: { ID: 1n, leaderTerm: 2 } })
    harness.refusal = undefined
    harness.proposals.resume()
    expect(harness.proposed).toEqual([])
  })
})
