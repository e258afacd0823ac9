/**
 * A client session in memory: the number of its last applied write, and the answers (encoded
 * responses) that the client has not acknowledged yet.
 */

import { ConclaveError } from '../../../client/errors.js'
import { NO_BYTES } from '../../../client/wire/codec.js'
import type { AnswersRecord } from '../../../client/wire/generated/command.js'
import { idKey } from '../id-key.js'

/** When this many slots at the front of `#batches` are free, they are removed from the array. */
const FREE_SLOTS_MAX = 1024

/** The state of one session. Only `Sessions` changes it. */
export class ClientSession {
  /** Number of the last applied write; 0 before the first one. */
  applied = 0
  /** Number up to which answers have been dropped. Invariant: not above `applied`. */
  acknowledged = 0
  /** Size of the answers above `acknowledged`, in bytes. */
  answerBytes = 0
  /** Key of the session in the backend. */
  readonly key: string
  /**
   * The answers to each applied batch, as in the backend, from `#head` on. Invariant: the batches
   * are consecutive and not empty, the first one contains the answer to write `acknowledged` + 1,
   * and the last one ends at `applied`. A batch is kept until all of its answers are acknowledged.
   */
  readonly #batches: (AnswersRecord | undefined)[] = []
  #head = 0

  constructor(
    /** Id of the session's lease. */
    readonly id: bigint,
    /** Index of the log entry that granted the lease. */
    readonly grantedIndex: number,
  ) {
    this.key = idKey(id)
  }

  /** Number of kept answers. */
  get answerCount(): number {
    return this.applied - this.acknowledged
  }

  /** The first number of each kept batch, oldest first. */
  get batchStarts(): number[] {
    return this.#batches.slice(this.#head).map((batch) => batch!.first)
  }

  /**
   * Returns the answer to a write, or undefined if the answer has been acknowledged or the write
   * has not been applied.
   */
  answer(sequence: number): Uint8Array | undefined {
    if (sequence <= this.acknowledged || sequence > this.applied) return undefined
    const batch = this.#findBatch(sequence)
    return batch.answers[sequence - batch.first]
  }

  /** Starts a batch for the next answers. */
  startBatch(): AnswersRecord {
    const batch = { first: this.applied + 1, answers: [] }
    this.#batches.push(batch)
    return batch
  }

  /** Adds the answer to the next write to the newest batch. */
  addAnswer(batch: AnswersRecord, answer: Uint8Array): void {
    batch.answers.push(answer)
    this.applied++
    this.answerBytes += answer.length
  }

  /** Adds a batch from the backend. Must be called in order, after `acknowledged` has been set. */
  restore(batch: AnswersRecord): void {
    const { first, answers } = batch
    const next = this.#batches.length === this.#head ? first : this.#nextAfterLast()
    if (answers.length === 0 || first !== next)
      throw new ConclaveError(
        'DATABASE_DAMAGED',
        `unexpected answers at ${first} in session ${this.id}`,
      )
    this.#batches.push(batch)
    const skipped = Math.max(0, this.acknowledged + 1 - first)
    for (let i = skipped; i < answers.length; i++) this.answerBytes += answers[i]!.length
  }

  /**
   * Checks the restored answers.
   *
   * @throws {Error} if any answer between `acknowledged` and `applied` is missing.
   */
  assertComplete(): void {
    const { applied, acknowledged } = this
    const kept = this.#batches[this.#head]
    const from = kept?.first ?? applied + 1
    const to = kept === undefined ? applied : this.#nextAfterLast() - 1
    const fits = kept === undefined || from + kept.answers.length - 1 > acknowledged
    if (acknowledged <= applied && from <= acknowledged + 1 && to === applied && fits) return
    throw new ConclaveError(
      'DATABASE_DAMAGED',
      `session ${this.id} has answers ${from} to ${to}, expected ${acknowledged + 1} to ${applied}`,
    )
  }

  /**
   * Drops answers up to `sequence`, which must not exceed `applied`. Returns the first sequence
   * number of each removed batch.
   */
  forget(sequence: number): number[] {
    const removed: number[] = []
    for (; this.#head < this.#batches.length; this.#head++) {
      const batch = this.#batches[this.#head]!
      this.#release(batch, sequence)
      if (batch.first + batch.answers.length - 1 > sequence) break
      removed.push(batch.first)
      this.#batches[this.#head] = undefined
    }
    this.acknowledged = sequence
    if (this.#head >= FREE_SLOTS_MAX && this.#head * 2 >= this.#batches.length) {
      this.#batches.splice(0, this.#head)
      this.#head = 0
    }
    return removed
  }

  /** The kept answers, oldest first. */
  *answers(): Iterable<Uint8Array> {
    for (let at = this.acknowledged + 1; at <= this.applied; at++) yield this.answer(at)!
  }

  /** Frees the answers in a batch up to `sequence`. */
  #release({ first, answers }: AnswersRecord, sequence: number): void {
    const to = Math.min(first + answers.length - 1, sequence)
    for (let at = Math.max(first, this.acknowledged + 1); at <= to; at++) {
      this.answerBytes -= answers[at - first]!.length
      answers[at - first] = NO_BYTES
    }
  }

  #nextAfterLast(): number {
    const { first, answers } = this.#batches.at(-1)!
    return first + answers.length
  }

  #findBatch(sequence: number): AnswersRecord {
    let low = this.#head
    let high = this.#batches.length - 1
    while (low < high) {
      const middle = (low + high + 1) >> 1
      if (this.#batches[middle]!.first <= sequence) low = middle
      else high = middle - 1
    }
    return this.#batches[low]!
  }
}
