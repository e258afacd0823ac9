/**
 * Applies the transactions of one writer in order, and each at most once.
 *
 * Each puts a new value into one key, on the condition that the key is as the writer last saw it.
 * After a lost response the value shows whether it was applied, and a delayed copy fails.
 */

import { type Compare, compare, type Op, op, type TxnResult } from '../../../client/index.js'
import { sleep } from '../../../client/internal.js'
import { commit } from '../../core/commits/commit.js'
import { hasCode, isOutcomeUnknown } from '../../core/errors.js'
import type { Session } from '../../core/session/session.js'
import { limitToSession } from './guarded.js'
import { encodeRecord } from './records.js'
import { getFirstKeyValue } from './responses.js'

const REFUSED_RETRY_MS = 1_000

/** A transaction for {@link SequencedKey.commit}. */
export interface SequencedTxn {
  readonly value: object
  readonly conditions?: readonly Compare[]
  readonly writes?: readonly Op[]
  /** Keys to read with or after the writes. */
  readonly reads?: readonly string[]
}

/** A key that one writer owns. It sends one transaction at a time. */
export class SequencedKey {
  /** Mod revision of the key; 0 if it is missing. */
  revision = 0
  /** Whether the last transaction may be applied although {@link commit} has thrown. */
  isInDoubt = false
  readonly #session: Session
  readonly #key: string
  readonly #lease: bigint
  readonly #signal: AbortSignal
  #sequence = 0

  /** @param signal ends retries. */
  constructor(session: Session, key: string, lease: bigint, signal: AbortSignal) {
    this.#session = session
    this.#key = key
    this.#lease = lease
    this.#signal = signal
  }

  /**
   * Retries a transaction until its outcome is known.
   *
   * @returns the keys that were read; undefined if a condition failed.
   * @throws if the server rejects it, or the signal aborts.
   */
  async commit({ value, conditions = [], writes = [], reads = [] }: SequencedTxn) {
    const [{ client }, key, lease, signal] = [this.#session, this.#key, this.#lease, this.#signal]
    const text = encodeRecord({ ...value, sequence: ++this.#sequence })
    const isLatest = compare(key).modRevision('=', this.revision)
    const gets = reads.map((one) => op.get(one))
    const send = async () => {
      const txn = client.txn().if(isLatest, ...conditions)
      txn.then(...gets, ...writes, op.put(key, text, { lease })).else(...gets)
      // A condition that fails now may hold again when a delayed copy arrives. So the retry raises
      // the key's mod revision, without changing its value, and that copy fails on `isLatest`.
      if (this.isInDoubt && this.revision > 0)
        txn.else(
          op.txn({ compare: [isLatest], success: [op.put(key, '', { lease, ignoreValue: true })] }),
        )
      try {
        return await txn.else(op.get(key)).commit(limitToSession(this.#session))
      } catch (error) {
        const isFull = hasCode(error, 'no-space')
        this.isInDoubt ||= isOutcomeUnknown(error) && !isFull
        if (!isFull) throw error
        // The write that fills the database is applied, and still fails.
        const found = await commit({ client, signal }, () => client.kv.get(key))
        if (found?.text() !== text) throw error
        this.isInDoubt = true
        return {
          ...(await client
            .txn()
            .then(...gets, op.get(key))
            .commit()),
          succeeded: false,
        }
      }
    }
    const { succeeded, revision, responses } = await this.#retry(send)
    this.isInDoubt = false
    const stored = getFirstKeyValue(responses.at(-1))
    this.revision = succeeded ? revision : (stored?.modRevision ?? 0)
    if (!succeeded && stored?.text() !== text) return undefined
    return responses.slice(0, reads.length).map(getFirstKeyValue)
  }

  async #retry(send: () => Promise<TxnResult>): Promise<TxnResult> {
    const [{ client }, signal] = [this.#session, this.#signal]
    for (;;) {
      try {
        return await commit({ client, signal }, send)
      } catch (error) {
        const isFinal = signal.aborted || client.closed || hasCode(error, 'lease-not-found')
        if (!this.isInDoubt || isFinal) throw error
      }
      await sleep(client.clock, REFUSED_RETRY_MS, signal)
    }
  }
}
