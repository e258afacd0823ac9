/**
 * Claims several items in one transaction, unless the queue is paused.
 *
 * The transaction contains a nested transaction for each item, so an item that cannot be claimed
 * does not affect the others. If the item is unchanged and unclaimed, the nested transaction puts a
 * claim key on the session's lease, counts the attempt and reads the value. After a lost response,
 * the whole transaction is retried: a nonce in the claim keys shows which items the first request
 * claimed. Without other consumers, the first request claims all items or none, which is cheaper.
 *
 * A transaction that is sent while another is in flight could overtake it. It therefore requires
 * that the other has claimed its first item, and is retried only after the other has ended.
 */

import {
  type Bytes,
  type Compare,
  ConclaveError,
  compare,
  type KeyValue,
  type Op,
  type OpResult,
  op,
} from '../../client/index.js'
import { applyJitter, sleep } from '../../client/internal.js'
import { hasCode, isTransient } from '../core/errors.js'
import type { Session } from '../core/session/session.js'
import type { PlannedAttempt } from './attempts.js'
import { limitToSession } from './guarded.js'
import type { QueueKeys } from './keys.js'
import type { KnownItem } from './known-item.js'
import { encodeRecord, getFirstKeyValue, parseClaimRecord } from './records.js'

const RETRY_MS = 50

/** Upper bound on the items in one transaction. Each needs three operations; etcd allows 128. */
export const CLAIMS_PER_TXN = 42

/** An item to claim, as this process last saw it. */
export interface ClaimCandidate {
  readonly entry: KnownItem
  readonly itemRevision: number
  readonly attempt: PlannedAttempt
}

/** An item that the session has claimed. */
export interface ClaimedItem {
  /** Create revision of the claim key: the fencing token. */
  readonly token: number
  /** The value; undefined if its key was deleted. */
  readonly kv: KeyValue | undefined
}

/** A claim transaction that is in flight. */
export interface EarlierClaim {
  readonly first: KnownItem
  /** Never rejects. */
  readonly ended: Promise<void>
}

/** Response to a {@link ClaimTxn}. */
export interface ClaimResult {
  /** For each candidate; undefined if it has changed, or another session has claimed it. */
  readonly items: readonly (ClaimedItem | undefined)[]
  readonly isPaused: boolean
  readonly revision: number
}

/** What a {@link ClaimTxn} knows about other transactions. */
export interface ClaimContext {
  readonly earlier: EarlierClaim | undefined
  /** Whether no other consumer is known. */
  readonly isUncontended: boolean
}

/** The conditions and operations for one item. */
interface ClaimParts {
  readonly compare: readonly Compare[]
  readonly success: readonly Op[]
  readonly failure: readonly Op[]
}

/** Claims several items in one transaction, with retries. */
export class ClaimTxn {
  /** Whether a request without a response may have claimed items. */
  isInDoubt = false
  readonly #session: Session
  readonly #keys: QueueKeys
  readonly #candidates: readonly ClaimCandidate[]
  readonly #nonce: string
  #earlier: EarlierClaim | undefined
  #isUncontended: boolean

  /** @param candidates at most {@link CLAIMS_PER_TXN} items. */
  constructor(
    session: Session,
    keys: QueueKeys,
    candidates: readonly ClaimCandidate[],
    nonce: string,
    { earlier, isUncontended }: ClaimContext,
  ) {
    this.#isUncontended = isUncontended && candidates.length > 1
    this.#earlier = earlier
    this.#session = session
    this.#keys = keys
    this.#candidates = candidates
    this.#nonce = nonce
  }

  /**
   * Retries the transaction until the cluster responds.
   *
   * @returns undefined if the session was lost first, or the earlier transaction has to go first.
   * @throws {ConclaveError} for failures that are not transient.
   */
  async run(): Promise<ClaimResult | undefined> {
    const { client } = this.#session
    while (this.#session.alive) {
      try {
        return await this.#commit()
      } catch (error) {
        if (!(error instanceof ConclaveError)) throw error
        this.isInDoubt ||= error.outcomeUnknown
        if (error.code === 'lease-not-found') this.#session.lose('expired', error)
        else if (!isTransient(error)) throw error
      }
      await this.#earlier?.ended
      this.#earlier = undefined
      const pauseMs = applyJitter(RETRY_MS, 'centered', client.random)
      await sleep(client.clock, pauseMs, this.#session.signal)
    }
    return undefined
  }

  async #commit(): Promise<ClaimResult | undefined> {
    const candidates = this.#candidates
    const { client, owner, id: lease } = this.#session
    const claim = Buffer.from(
      encodeRecord({ owner, sinceMs: client.clock.wall(), nonce: this.#nonce }),
    )
    const parts = candidates.map((candidate) => this.#createParts(candidate, claim))
    const first = this.#earlier?.first
    const conditions = [compare(this.#keys.paused).missing()]
    if (first) conditions.push(compare(this.#keys.claim(first.id)).lease('=', lease))
    if (this.#isUncontended) {
      this.#isUncontended = false
      const result = await this.#commitAllOrNone(conditions, parts)
      if (result !== undefined) return result
    }
    const doubted = this.isInDoubt ? candidates : []
    const { succeeded, responses, revision } = await client
      .txn()
      .if(...conditions)
      .then(...parts.map((one) => op.txn(one)))
      .else(...doubted.map(({ entry }) => op.txn({ success: this.#createReads(entry.id) })))
      .commit(limitToSession(this.#session))
    this.isInDoubt = false
    if (!succeeded && first) return undefined
    const items = candidates.map((_, i) => this.#parseResult(responses[i], revision))
    return { items, isPaused: !succeeded, revision }
  }

  /** Claims without nested transactions. Returns undefined if it has claimed nothing. */
  async #commitAllOrNone(
    conditions: readonly Compare[],
    parts: readonly ClaimParts[],
  ): Promise<ClaimResult | undefined> {
    const txn = this.#session.client.txn().if(...conditions)
    // The server finds a key faster right after its neighbour.
    for (const i of parts[0]!.compare.keys()) txn.if(...parts.map((one) => one.compare[i]!))
    for (const i of parts[0]!.success.keys()) txn.then(...parts.map((one) => one.success[i]!))
    try {
      const { succeeded, responses, revision } = await txn.commit(limitToSession(this.#session))
      if (!succeeded) return undefined
      const values = responses.filter(({ type }) => type === 'get')
      const items = values.map((value) => ({ token: revision, kv: getFirstKeyValue(value) }))
      return { items, isPaused: false, revision }
    } catch (error) {
      if (hasCode(error, 'too-many-operations')) return undefined
      throw error
    }
  }

  #createParts({ entry: { id }, attempt, itemRevision }: ClaimCandidate, claim: Bytes): ClaimParts {
    const keys = this.#keys
    const itemKey = Buffer.from(keys.item(id))
    const claimKey = Buffer.from(keys.claim(id))
    return {
      compare: [compare(itemKey).modRevision('=', itemRevision), compare(claimKey).missing()],
      success: [
        op.put(claimKey, claim, { lease: this.#session.id }),
        op.put(itemKey, encodeRecord(attempt.record)),
        op.get(keys.value(id)),
      ],
      failure: this.isInDoubt ? this.#createReads(id) : [],
    }
  }

  #createReads(id: string): Op[] {
    return [op.get(this.#keys.claim(id)), op.get(this.#keys.value(id))]
  }

  #parseResult(result: OpResult | undefined, revision: number): ClaimedItem | undefined {
    if (result?.type !== 'txn') return undefined
    const { responses } = result
    const kv = getFirstKeyValue(responses.at(-1))
    if (responses[0]?.type === 'put') return { token: revision, kv }
    const claim = getFirstKeyValue(responses[0])
    if (claim === undefined || parseClaimRecord(claim)?.nonce !== this.#nonce) return undefined
    return { token: claim.createRevision, kv }
  }
}
