/** Pipelines, with a simplified session and a simulated Raft that may drop or lose proposals. */

import { describe, expect, test } from '@jest/globals'
import { encodeBytes } from '../../../client/wire/codec.js'
import { etcdErrors } from '../../../client/wire/etcd-errors.js'
import { Command, type PipelineBatch } from '../../../client/wire/generated/command.js'
import { PipelineAnswer, PipelineCall } from '../../../client/wire/generated/pipeline.js'
import { VirtualClock } from '../../../test/support/clock/virtual-clock.js'
import {
  PIPELINE_BATCH_CALLS_MAX,
  PIPELINE_CALLS_MAX,
  PIPELINE_UNSENT_BYTES,
  SESSION_ANSWERS_BYTES_MAX,
} from '../../config/limits.js'
import { DEFAULT_TUNING } from '../../config/tuning.js'
import { type DropReason, ProposalDropped } from '../../raft/raft.js'
import type { SessionObserver, Sessions } from '../../state/pipeline/sessions.js'
import { InFlightCalls } from '../in-flight-calls.js'
import { createQueuedCall, type QueuedCall } from './pipeline-call-queue.js'
import { Pipelines } from './pipelines.js'
import type { PipelineClient, SlicedAnswer } from './server-pipeline-stream.js'

const SESSION = 5n
const ELECTION_MS = 1000
const TIMEOUT_MS = 7000

/** A session that applies batches in the same way as the state machine. */
class FakeSession {
  applied = 0
  acknowledged = 0
  /** Size of each kept response. */
  answerBytes = 1
  readonly observers = new Set<SessionObserver>()
  readonly answers = new Map<number, Uint8Array>()

  /** Applies a proposed batch. */
  apply({ first, calls }: PipelineBatch): void {
    for (let i = 0; i < calls.length; i++) {
      if (first + i !== this.applied + 1) continue
      const sequence = first + i
      for (const observer of this.observers) observer.applying?.(sequence)
      this.applied = sequence
      const answer = encodeBytes(PipelineAnswer, { revision: sequence, put: {} })
      this.answers.set(sequence, answer)
      for (const observer of this.observers) observer.applied(sequence, answer)
    }
  }

  get sessions(): Sessions {
    return {
      get: (id: bigint) =>
        id === SESSION
          ? { grantedIndex: 9, applied: this.applied, acknowledged: this.acknowledged }
          : undefined,
      answer: (_: bigint, sequence: number) => this.answers.get(sequence),
      answerBytesAbove: (_: bigint, sequence: number) =>
        (this.applied - sequence) * this.answerBytes,
      observe: (_: bigint, observer: SessionObserver) => {
        this.observers.add(observer)
        return () => this.observers.delete(observer)
      },
    } as unknown as Sessions
  }
}

function setup(batchBytesMax = 1_000_000) {
  const session = new FakeSession()
  const clock = new VirtualClock()
  const calls = new InFlightCalls()
  const harness = {
    clock,
    session,
    calls,
    /** Proposals that Raft has accepted. */
    proposed: [] as PipelineBatch[],
    dropReason: undefined as DropReason | undefined,
    applyLag: 0,
    isLeader: false,
    leaderlessSinceMs: undefined as number | undefined,
    /** Read barriers in progress. */
    barriers: [] as { resolve: () => void; reject: (error: unknown) => void }[],
    /** Number of executed reads. */
    reads: 0,
    /** Size of the response to a read. */
    readBytes: 10,
    /** Whether reads run in slices. */
    isSliced: false,
    /** Completes the reads that run in slices, oldest first. */
    slicedReads: [] as ((parts: SlicedAnswer['rangeParts']) => void)[],
    /** What the client received: a short text for each response, and other calls. */
    received: [] as string[],
    /** Whether the client has room for responses. */
    hasRoom: true,
  }
  const client: PipelineClient = {
    send(answers) {
      if (answers.length === 0) harness.received.push('empty')
      for (const bytes of answers)
        harness.received.push(describeAnswer(PipelineAnswer.decode(bytes)))
      return harness.hasRoom
    },
    sendRangePart(part) {
      harness.received.push(`part ${part.rangePart[0]}`)
      return harness.hasRoom
    },
    pause: () => harness.received.push('pause'),
    resume: () => harness.received.push('resume'),
    end: () => harness.received.push('end'),
    fail: (error) => harness.received.push(error.details),
    revision: () => session.applied,
    read: (_, revision = session.applied) => {
      harness.reads++
      const value = new Uint8Array(harness.readBytes)
      const range = { kvs: [{ value }], count: revision }
      const answer = encodeBytes(PipelineAnswer, { range })
      if (!harness.isSliced) return answer
      return new Promise((resolve) =>
        harness.slicedReads.push((rangeParts = []) => resolve({ answer, rangeParts })),
      )
    },
  }
  const pipelines = new Pipelines({
    clock,
    tuning: DEFAULT_TUNING,
    electionTimeoutMs: ELECTION_MS,
    timeoutMs: TIMEOUT_MS,
    batchBytesMax,
    mayUseSession: () => true,
    sessions: () => session.sessions,
    readBarrier: () =>
      new Promise<void>((resolve, reject) => harness.barriers.push({ resolve, reject })),
    propose: (data) => {
      if (harness.dropReason !== undefined) throw new ProposalDropped(harness.dropReason, 'dropped')
      harness.proposed.push(Command.decode(data).pipeline!)
    },
    applyLag: () => harness.applyLag,
    isLeader: () => harness.isLeader,
    leaderlessSinceMs: () => harness.leaderlessSinceMs,
    timeoutError: () => etcdErrors.timeout.error(),
    calls,
  })
  return Object.assign(harness, {
    pipelines,
    open: (id = SESSION) => pipelines.open(id, client).stream,
    /** Completes the current turn of the event loop. */
    turn: () => clock.run(0),
    /** Applies the proposals from the nth on. */
    applyFrom(n = 0) {
      for (const batch of harness.proposed.slice(n)) session.apply(batch)
    },
  })
}

/** Returns the number of a write, or how many writes a read saw. */
function describeAnswer({ revision, range, error }: PipelineAnswer): string {
  return error?.text ?? (range === undefined ? `w${revision}` : `r${range.count}`)
}

function write(sequence: number, bytes = 20): QueuedCall {
  return createQueuedCall({ sequence, bytes, data: new Uint8Array(bytes) })
}

const read = (isLocal = false): QueuedCall =>
  createQueuedCall({ bytes: 10, read: PipelineCall.create({ range: {} }), isLocal })

const writes = (from: number, to: number): QueuedCall[] =>
  Array.from({ length: to - from + 1 }, (_, i) => write(from + i))

describe('writes', () => {
  test('in one message share proposals of limited size', async () => {
    const harness = setup(100)
    const stream = harness.open()
    stream.receiveCalls(writes(1, 3), 0)
    stream.receiveCalls([...writes(4, 11), write(12, 500), write(13)], 2)
    const batches = harness.proposed.map(({ first, calls, acknowledged }) => [
      first,
      calls.length,
      acknowledged,
    ])
    expect(batches).toEqual([
      [1, 3, 0],
      [4, 3, 2],
      [7, 3, 2],
      [10, 2, 2],
      [12, 1, 2],
      [13, 1, 2],
    ])
    expect(harness.proposed[0]).toMatchObject({ session: SESSION, grantedIndex: 9 })
    harness.applyFrom()
    await harness.turn()
    expect(harness.received).toEqual(Array.from({ length: 13 }, (_, i) => `w${i + 1}`))
  })

  test('are limited in number per proposal, and a multi-key write is the last one', () => {
    const harness = setup()
    const stream = harness.open()
    stream.receiveCalls(writes(1, PIPELINE_BATCH_CALLS_MAX + 2), 0)
    const next = PIPELINE_BATCH_CALLS_MAX + 3
    stream.receiveCalls([write(next), { ...write(next + 1), isMultiKey: true }, write(next + 2)], 0)
    const counts = harness.proposed.map(({ calls }) => calls.length)
    expect(counts).toEqual([PIPELINE_BATCH_CALLS_MAX, 2, 2, 1])
  })

  test('that Raft refuses are proposed later, in order', async () => {
    const harness = setup()
    const stream = harness.open()
    stream.receiveCalls([write(1)], 0)
    harness.dropReason = 'overloaded'
    stream.receiveCalls([write(2)], 0)
    stream.receiveCalls([write(3)], 0)
    harness.pipelines.resume()
    harness.dropReason = undefined
    harness.applyLag = 1_000_000
    harness.pipelines.resume()
    expect(harness.proposed.map(({ first }) => first)).toEqual([1])
    harness.applyLag = 0
    harness.pipelines.resume()
    harness.pipelines.resume()
    expect(harness.proposed.map(({ first }) => first)).toEqual([1, 2, 3])
  })

  test('are proposed to each new leader until they are applied', async () => {
    const harness = setup()
    const stream = harness.open()
    harness.dropReason = 'noLeader'
    stream.receiveCalls([write(1)], 0)
    stream.receiveCalls([write(2)], 0)
    harness.dropReason = undefined
    harness.pipelines.onLeaderKnown()
    harness.session.apply(harness.proposed[0]!)
    harness.pipelines.onLeaderKnown()
    expect(harness.proposed.map(({ first }) => first)).toEqual([1, 2, 2])
    harness.applyFrom(1)
    harness.pipelines.onLeaderKnown()
    expect(harness.proposed.length).toBe(3)
    await harness.turn()
    expect(harness.received).toEqual(['w1', 'w2'])
  })

  test('on a follower are repeated at growing intervals while there is no progress', async () => {
    const harness = setup()
    const stream = harness.open()
    stream.receiveCalls([write(1)], 0)
    await harness.clock.run(1_500)
    expect(harness.proposed.length).toBe(1)
    await harness.clock.run(1_000)
    expect(harness.proposed.length).toBe(2)
    await harness.clock.run(2_500)
    expect(harness.proposed.length).toBe(2)
    await harness.clock.run(1_500)
    expect(harness.proposed.length).toBe(3)
    harness.applyFrom()
    await harness.clock.run(60_000)
    expect(harness.proposed.length).toBe(3)
    expect(harness.received).toEqual(['w1'])
  })

  test('on a leader are not repeated', async () => {
    const harness = setup()
    harness.isLeader = true
    harness.open().receiveCalls([write(1)], 0)
    await harness.clock.run(6_500)
    expect(harness.proposed.length).toBe(1)
  })

  test('that the session refuses are repeated once the client has acknowledged enough responses', async () => {
    const harness = setup()
    harness.isLeader = true
    harness.session.answerBytes = SESSION_ANSWERS_BYTES_MAX / 8
    const stream = harness.open()
    stream.receiveCalls(writes(1, 9), 0)
    stream.receiveCalls([write(10)], 0)
    harness.session.apply({
      ...harness.proposed[0]!,
      calls: harness.proposed[0]!.calls.slice(0, 8),
    })
    for (const observer of harness.session.observers) observer.waiting!()
    await harness.turn()
    stream.receiveCalls([], 3)
    expect(harness.proposed.length).toBe(2)
    stream.receiveCalls([], 4)
    stream.receiveCalls([], 5)
    const again = harness.proposed.slice(2)
    expect(again.map(({ calls, acknowledged }) => [calls.length, acknowledged])).toEqual([
      [0, 4],
      [9, 0],
      [1, 0],
    ])
    harness.applyFrom(2)
    expect(harness.session.applied).toBe(10)
  })

  test('that the session refuses are repeated even if the acknowledgement arrived before the refusal', async () => {
    const harness = setup()
    harness.isLeader = true
    const stream = harness.open()
    stream.receiveCalls([write(1)], 0)
    stream.receiveCalls([], 1)
    harness.session.acknowledged = 1
    for (const observer of harness.session.observers) observer.waiting!()
    await harness.turn()
    expect(harness.proposed.map(({ calls, acknowledged }) => [calls.length, acknowledged])).toEqual(
      [
        [1, 0],
        [0, 1],
        [1, 0],
      ],
    )
  })

  test('that are already applied get the response that the session has kept', async () => {
    const harness = setup()
    const first = harness.open()
    first.receiveCalls(writes(1, 4), 0)
    const second = harness.open()
    harness.session.apply({
      ...harness.proposed[0]!,
      calls: harness.proposed[0]!.calls.slice(0, 2),
    })
    second.receiveCalls([write(2), read(), write(3), write(4)], 0)
    expect(harness.proposed.map(({ first: from }) => from)).toEqual([1, 3])
    first.close()
    harness.applyFrom()
    await harness.turn()
    expect(harness.received).toEqual(['w2', 'r2', 'w3', 'w4'])
  })
})

describe('reads', () => {
  test('in one message share a read barrier', async () => {
    const harness = setup()
    const stream = harness.open(0n)
    stream.receiveCalls([read(), read()], 0)
    stream.receiveCalls([read()], 0)
    expect(harness.barriers.length).toBe(2)
    harness.barriers[0]!.resolve()
    await harness.turn()
    expect(harness.received).toEqual(['r0', 'r0'])
    harness.barriers[1]!.resolve()
    await harness.turn()
    expect(harness.received.length).toBe(3)
  })

  test('see earlier writes and no later ones, even if the barrier is slow', async () => {
    const harness = setup()
    harness.open().receiveCalls([read(), write(1), read(), write(2), write(3), read()], 0)
    harness.applyFrom()
    await harness.turn()
    expect(harness.received).toEqual(['r0', 'w1', 'r1', 'w2', 'w3'])
    harness.barriers[0]!.resolve()
    await harness.turn()
    expect(harness.received.at(-1)).toBe('r3')
  })

  test('that are serializable need no barrier', async () => {
    const harness = setup()
    harness.open().receiveCalls([read(true)], 0)
    await harness.turn()
    expect(harness.barriers).toEqual([])
    expect(harness.received).toEqual(['r0'])
  })

  test('fail the stream if there is no quorum', async () => {
    const harness = setup()
    harness.open().receiveCalls([write(1), read()], 0)
    harness.applyFrom()
    harness.barriers[0]!.reject(etcdErrors.timeout.error())
    await harness.turn()
    expect(harness.received).toEqual(['w1', 'etcdserver: request timed out'])
    expect(harness.session.observers.size).toBe(0)
  })
})

describe('flow control', () => {
  test('pauses the client at the limit of unanswered calls', async () => {
    const harness = setup()
    const stream = harness.open()
    stream.receiveCalls(writes(1, PIPELINE_CALLS_MAX - 1), 0)
    expect(harness.received).toEqual([])
    stream.receiveCalls([write(PIPELINE_CALLS_MAX)], 0)
    expect(harness.received).toEqual(['pause'])
    harness.applyFrom()
    await harness.turn()
    expect(harness.received.at(-1)).toBe('resume')
  })

  test('stops reads while the client has no room for responses', async () => {
    const harness = setup()
    harness.readBytes = PIPELINE_UNSENT_BYTES / 2
    harness.hasRoom = false
    const stream = harness.open(0n)
    stream.receiveCalls(
      Array.from({ length: 6 }, () => read()),
      0,
    )
    harness.barriers[0]!.resolve()
    await harness.turn()
    const first = harness.received.length
    expect(first).toBeLessThan(4)
    await harness.clock.run(20_000)
    expect(harness.received.filter((word) => word === 'r0').length).toBe(first)
    harness.hasRoom = true
    stream.onDrain()
    await harness.turn()
    expect(harness.received.filter((word) => word === 'r0').length).toBe(6)
  })

  test('postpones reads that would block apply, and runs them at their revision', async () => {
    const harness = setup()
    harness.readBytes = PIPELINE_UNSENT_BYTES / 2
    harness
      .open()
      .receiveCalls([read(), read(), read(), write(1), read(), read(), write(2), read()], 0)
    harness.applyFrom()
    expect(harness.reads).toBe(2)
    await harness.turn()
    expect(harness.received).toEqual(['r0', 'r0', 'r0', 'w1', 'r1', 'r1', 'w2'])
    harness.barriers[0]!.resolve()
    await harness.turn()
    expect(harness.received.at(-1)).toBe('r2')
  })

  test('refuses waiting reads when the session is lost, so that writes get their responses', () => {
    const harness = setup()
    harness.readBytes = PIPELINE_UNSENT_BYTES
    harness.open().receiveCalls([read(), read(), write(1)], 0)
    harness.applyFrom()
    for (const observer of harness.session.observers) observer.lost()
    const refused = 'etcdserver: too many requests'
    expect(harness.received).toEqual(['r0', refused, 'w1', 'etcdserver: requested lease not found'])
  })
})

describe('a stream fails', () => {
  test('if it makes no progress within the request timeout', async () => {
    const harness = setup()
    harness.open().receiveCalls([write(1)], 0)
    await harness.clock.run(TIMEOUT_MS + ELECTION_MS)
    expect(harness.received).toEqual(['etcdserver: request timed out'])
    expect(harness.pipelines.size).toBe(0)
  })

  test('if there is no leader within the request timeout, even if it is idle', async () => {
    const harness = setup()
    harness.open(0n)
    harness.leaderlessSinceMs = harness.clock.now()
    await harness.clock.run(TIMEOUT_MS - 1)
    expect(harness.received).toEqual([])
    await harness.clock.run(ELECTION_MS)
    expect(harness.received).toEqual(['etcdserver: request timed out'])
  })

  test('when its session is lost, after it has sent the known responses', () => {
    const harness = setup()
    harness.open().receiveCalls(writes(1, 2), 0)
    harness.session.apply({
      ...harness.proposed[0]!,
      calls: harness.proposed[0]!.calls.slice(0, 1),
    })
    for (const observer of harness.session.observers) observer.lost()
    expect(harness.received).toEqual(['w1', 'etcdserver: requested lease not found'])
  })

  test('when its member drains, after it has sent all responses', async () => {
    const harness = setup()
    harness.open().receiveCalls(writes(1, 2), 0)
    let isDrained = false
    void harness.calls.waitForDrain(harness.clock, 5_000).then(() => {
      isDrained = true
    })
    harness.pipelines.drain()
    await harness.clock.run(1_000)
    expect(isDrained).toBe(false)
    harness.applyFrom()
    await harness.clock.run(100)
    expect(isDrained).toBe(true)
    expect(harness.received).toEqual(['pause', 'w1', 'w2', 'etcdserver: server stopped'])
    expect(() => harness.open()).toThrow('server stopped')
  })

  test('without leaving a timer behind', async () => {
    const harness = setup()
    const stream = harness.open()
    stream.receiveCalls([write(1), read()], 0)
    stream.close()
    await harness.turn()
    expect(harness.clock.timerCount).toBe(0)
  })
})

describe('a read that runs in slices', () => {
  const PARTS = [1, 2].map((byte) => ({ rangeIndex: 0, rangePart: Uint8Array.of(byte) }))

  test('runs once, and delays later responses but not later writes', async () => {
    const harness = setup()
    harness.isSliced = true
    harness.open().receiveCalls([write(1), read(), write(2), read(), write(3)], 0)
    harness.applyFrom()
    await harness.turn()
    expect(harness.session.applied).toBe(3)
    expect(harness.received).toEqual(['w1'])
    harness.isSliced = false
    harness.slicedReads[0]!(PARTS)
    await harness.turn()
    expect(harness.received).toEqual(['w1', 'part 1', 'part 2', 'r1', 'w2', 'r2', 'w3'])
    expect(harness.reads).toBe(2)
  })

  test('sends its parts only as fast as the client reads them', async () => {
    const harness = setup()
    Object.assign(harness, { isSliced: true, hasRoom: false })
    const stream = harness.open()
    stream.receiveCalls([read(true)], 0)
    await harness.turn()
    harness.slicedReads[0]!(PARTS)
    await harness.turn()
    expect(harness.received).toEqual(['part 1'])
    stream.onDrain()
    expect(harness.received).toEqual(['part 1', 'part 2'])
    stream.onDrain()
    expect(harness.received).toEqual(['part 1', 'part 2', 'r0'])
  })

  test('keeps the stream open for longer than the request timeout', async () => {
    const harness = setup()
    harness.isSliced = true
    harness.open().receiveCalls([read(true)], 0)
    await harness.clock.run(2 * TIMEOUT_MS)
    harness.slicedReads[0]!([])
    await harness.turn()
    const emptyMessages = Array((2 * TIMEOUT_MS) / ELECTION_MS).fill('empty')
    expect(harness.received).toEqual([...emptyMessages, 'r0'])
  })

  test('is refused if the session ends, so that later writes get their responses', async () => {
    const harness = setup()
    harness.isSliced = true
    const stream = harness.open()
    stream.receiveCalls([read(), write(1)], 0)
    harness.applyFrom()
    stream.lost()
    harness.slicedReads[0]!(PARTS)
    await harness.turn()
    const { requestTooManyRequests, leaseNotFound } = etcdErrors
    const [refusal, failure] = [requestTooManyRequests, leaseNotFound].map((e) => e.error().details)
    expect(harness.received).toEqual([refusal, 'w1', failure])
  })
})
