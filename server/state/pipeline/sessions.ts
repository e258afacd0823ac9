/**
 * Client sessions, which ensure that each write is applied only once (Raft dissertation, 6.3).
 *
 * A session is a lease whose holder numbers its writes. The state machine applies the write with
 * each number once, in order, and keeps its answer (the encoded response) until the client
 * acknowledges it. A retried write gets the same answer from every member.
 *
 * The table `session` contains a SessionRecord under the id of the lease, and an AnswersRecord for
 * each applied batch under the id and the batch's first number.
 */

import { ConclaveError } from '../../../client/errors.js'
import { encodeBytes } from '../../../client/wire/codec.js'
import { etcdErrors } from '../../../client/wire/etcd-errors.js'
import { AnswersRecord, SessionRecord } from '../../../client/wire/generated/command.js'
import {
  SESSION_ANSWERS_BYTES_MAX,
  SESSION_ANSWERS_MAX,
  SESSION_REFUSALS_MAX,
} from '../../config/limits.js'
import type { Backend } from '../../storage/backend.js'
import { compareIds, numberKey } from '../id-key.js'
import type { Lessor } from '../leases/lessor.js'
import type { HeapQuota } from '../space/heap-quota.js'
import { ClientSession } from './client-session.js'

/**
 * Receives the events of one session, in the turn of the event loop in which a log entry causes
 * them. Must not throw or block.
 */
export interface SessionObserver {
  /** Called before a write is applied. */
  applying?(sequence: number): void
  /**
   * Called after a write has been applied: in order, and once for each number.
   *
   * @param answer an encoded PipelineAnswer. Must not be modified.
   */
  applied(sequence: number, answer: Uint8Array): void
  /**
   * Called if a write cannot be applied yet, because the session keeps too many answers. The client
   * has to acknowledge some of them first.
   */
  waiting?(): void
  /** Called when the session ends with its lease. No other calls follow. */
  lost(): void
}

/** Progress of a session. */
export interface SessionView {
  /** Index of the log entry that granted the lease. Batches must contain it. */
  readonly grantedIndex: number
  /** Number of the last applied write; 0 before the first one. */
  readonly applied: number
  /** Number up to which answers have been dropped. */
  readonly acknowledged: number
  /** Number of kept answers. */
  readonly answerCount: number
  /** Size of the kept answers in bytes. */
  readonly answerBytes: number
}

/** The replicated state of a session that has at least one applied write. */
export interface SessionState extends SessionView {
  readonly id: bigint
  /** Kept answers, oldest first. */
  readonly answers: readonly Uint8Array[]
}

/** A batch that is being applied. */
export interface OpenBatch {
  readonly session: ClientSession
  /** Kept here because looking up a bigint for each write is slow. */
  observers: ReadonlySet<SessionObserver> | undefined
  /** Record of the new answers. Undefined before the first one. */
  answers: AnswersRecord | undefined
  /** Whether the session must be written when the batch is closed. */
  changed: boolean
  /** Whether a call in this batch has revoked the lease. */
  ended: boolean
}

const TABLE = 'session'
const ID_LENGTH = 8

/** Heap bytes of a session without answers. */
const SESSION_HEAP_BYTES = 512
/** Heap bytes of a kept answer. Its contents are outside the heap. */
const ANSWER_HEAP_BYTES = 128

/** All sessions in the cluster. */
export class Sessions {
  readonly #backend: Backend
  readonly #lessor: Lessor
  /** Sessions that have at least one applied write. */
  readonly #sessions = new Map<bigint, ClientSession>()
  readonly #observers = new Map<bigint, Set<SessionObserver>>()
  #openBatch: OpenBatch | undefined
  /** Number of kept answers in all sessions. */
  #answerCount = 0

  /** @throws {Error} if a session has no lease or answers are missing (a corrupt database). */
  constructor(backend: Backend, lessor: Lessor, heapQuota?: HeapQuota) {
    this.#backend = backend
    this.#lessor = lessor
    heapQuota?.track(this)
    let session: ClientSession | undefined
    for (const [key, bytes] of backend.entries(TABLE)) {
      if (key.length > ID_LENGTH) {
        if (!session || !key.startsWith(session.key))
          throw new ConclaveError('DATABASE_DAMAGED', 'found answers without a session')
        session.restore(AnswersRecord.decode(bytes))
      } else {
        session?.assertComplete()
        session = this.#restoreSession(key, SessionRecord.decode(bytes))
        heapQuota?.assertFits()
      }
    }
    session?.assertComplete()
  }

  /** Number of sessions that have at least one applied write. */
  get size(): number {
    return this.#sessions.size
  }

  /** Estimated size on the heap in bytes. */
  get heapBytes(): number {
    return this.#sessions.size * SESSION_HEAP_BYTES + this.#answerCount * ANSWER_HEAP_BYTES
  }

  /** Frees the sessions, to make room for another state. They must not be read again. */
  release(): void {
    this.#sessions.clear()
  }

  /**
   * Returns the session that belongs to a lease, even before its first write, or undefined if the
   * lease does not exist.
   */
  get(id: bigint): SessionView | undefined {
    const session = this.#sessions.get(id)
    if (session) return toView(session)
    const grantedIndex = this.#lessor.grantedIndex(id)
    return grantedIndex === undefined ? undefined : toView(new ClientSession(id, grantedIndex))
  }

  /**
   * Returns the encoded PipelineAnswer to a write, or undefined if the write has not been applied
   * or its answer has already been acknowledged.
   */
  answer(id: bigint, sequence: number): Uint8Array | undefined {
    return this.#sessions.get(id)?.answer(sequence)
  }

  /** Size in bytes of the answers above this number; 0 if the session does not exist. */
  answerBytesAbove(id: bigint, sequence: number): number {
    const session = this.#sessions.get(id)
    if (session === undefined) return 0
    let bytes = 0
    for (let at = Math.max(sequence, session.acknowledged) + 1; at <= session.applied; at++)
      bytes += session.answer(at)!.length
    return bytes
  }

  /**
   * Subscribes to a session's events.
   *
   * @returns a function that unsubscribes.
   * @throws {Error} if the lease does not exist.
   */
  observe(id: bigint, observer: SessionObserver): () => void {
    if (!this.#lessor.has(id)) throw new Error(`Cannot observe session ${id}: it does not exist`)
    const observers = this.#observers.getOrInsertComputed(id, () => new Set())
    observers.add(observer)
    if (this.#openBatch?.session.id === id) this.#openBatch.observers = observers
    return () => {
      observers.delete(observer)
      if (observers.size === 0 && this.#observers.get(id) === observers) this.#observers.delete(id)
    }
  }

  /** The replicated records, sorted by id. Used by fingerprints and tests. */
  *records(): Iterable<SessionState> {
    const sessions = [...this.#sessions.values()].sort((a, b) => compareIds(a.id, b.id))
    for (const session of sessions)
      yield { id: session.id, ...toView(session), answers: [...session.answers()] }
  }

  // Replicated part, changed only when a log entry is applied.

  /**
   * Opens a batch. It must be closed before another one is opened.
   *
   * @param acknowledged number up to which the answers can be dropped.
   * @throws leaseNotFound if the lease does not exist, or was granted by another log entry.
   */
  open(id: bigint, grantedIndex: number, acknowledged: number): OpenBatch {
    if (this.#openBatch) throw new Error('The previous batch has not been closed')
    if (this.#lessor.grantedIndex(id) !== grantedIndex) throw etcdErrors.leaseNotFound.error()
    const session = this.#sessions.get(id) ?? new ClientSession(id, grantedIndex)
    const observers = this.#observers.get(id)
    const batch = { session, observers, answers: undefined, changed: false, ended: false }
    this.#openBatch = batch
    const forgotten = Math.min(acknowledged, session.applied)
    if (forgotten > session.acknowledged) {
      this.#answerCount -= forgotten - session.acknowledged
      for (const first of session.forget(forgotten))
        this.#backend.delete(TABLE, answersKey(session, first))
      batch.changed = true
    }
    return batch
  }

  /** Whether further writes are rejected until the client acknowledges answers. */
  isFull({ session }: OpenBatch): boolean {
    return session.answerCount >= SESSION_ANSWERS_MAX
  }

  /**
   * Whether no more answers can be kept. Further writes then wait until the client acknowledges
   * some. They are not rejected, because a client cannot predict the size of its answers.
   */
  isStuck({ session }: OpenBatch): boolean {
    return (
      session.answerCount >= SESSION_ANSWERS_MAX + SESSION_REFUSALS_MAX ||
      session.answerBytes >= SESSION_ANSWERS_BYTES_MAX
    )
  }

  /** Reports that the next write must wait. */
  notifyWaiting({ observers }: OpenBatch): void {
    if (observers) for (const observer of observers) observer.waiting?.()
  }

  /** Reports that the next write is about to be applied. */
  notifyApplying({ session, observers }: OpenBatch): void {
    if (observers) for (const observer of observers) observer.applying?.(session.applied + 1)
  }

  /** Stores and reports the answer to the next write, even if the write ended the session. */
  addAnswer(batch: OpenBatch, answer: Uint8Array): void {
    const { session, observers } = batch
    if (session.applied === 0) this.#sessions.set(session.id, session)
    batch.answers ??= session.startBatch()
    session.addAnswer(batch.answers, answer)
    this.#answerCount++
    batch.changed = true
    if (observers) for (const observer of observers) observer.applied(session.applied, answer)
  }

  /** Writes the changes made by a batch. */
  close({ session, answers, changed, ended }: OpenBatch): void {
    this.#openBatch = undefined
    if (ended) this.end(session.id)
    else if (changed) {
      if (answers) {
        const record = encodeBytes(AnswersRecord, answers)
        this.#backend.put(TABLE, answersKey(session, answers.first), record)
      }
      this.#backend.put(TABLE, session.key, encodeBytes(SessionRecord, session))
    }
  }

  /**
   * Ends the session of a revoked lease. If a batch from it is being applied, the session ends when
   * the batch is closed.
   */
  end(id: bigint): void {
    if (this.#openBatch?.session.id === id) {
      this.#openBatch.ended = true
      return
    }
    const session = this.#sessions.get(id)
    if (session) this.#remove(session)
    const observers = this.#observers.get(id)
    this.#observers.delete(id)
    if (observers) for (const observer of observers) observer.lost()
  }

  #remove(session: ClientSession): void {
    this.#sessions.delete(session.id)
    this.#answerCount -= session.answerCount
    this.#backend.delete(TABLE, session.key)
    for (const first of session.batchStarts) this.#backend.delete(TABLE, answersKey(session, first))
  }

  #restoreSession(key: string, record: SessionRecord): ClientSession {
    const id = Buffer.from(key, 'latin1').readBigInt64BE()
    if (this.#lessor.grantedIndex(id) !== record.grantedIndex)
      throw new ConclaveError('DATABASE_DAMAGED', `the lease of session ${id} does not exist`)
    const session = new ClientSession(id, record.grantedIndex)
    session.applied = record.applied
    session.acknowledged = record.acknowledged
    this.#sessions.set(id, session)
    this.#answerCount += session.answerCount
    return session
  }
}

/** The backend key for a batch of answers: the session's key and the batch's first number. */
function answersKey({ key }: ClientSession, first: number): string {
  return key + numberKey(first)
}

function toView(session: ClientSession): SessionView {
  const { grantedIndex, applied, acknowledged, answerCount, answerBytes } = session
  return { grantedIndex, applied, acknowledged, answerCount, answerBytes }
}
