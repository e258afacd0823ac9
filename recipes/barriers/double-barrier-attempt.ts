/** One attempt to enter a double barrier. */

import { ConclaveError, compare, type KeyValue, op } from '../../client/index.js'
import { randomId, recognizeCopies } from '../../client/internal.js'
import { commit, commitUntil } from '../core/commits/commit.js'
import { LostError } from '../core/errors.js'
import { OwnKey } from '../core/session/own-key.js'
import type { Session } from '../core/session/session.js'
import type { WaitContext } from '../core/waiting/wait-context.js'
import { waitForChange } from '../core/waiting/wait-for-change.js'
import {
  type DoubleBarrierKeys,
  type DoubleBarrierState,
  decodeParticipant,
} from './double-barrier-keys.js'

/** The double barrier already has all its participants. Try again once they have left. */
export class BarrierFullError extends ConclaveError {
  override readonly name = 'BarrierFullError'
  declare readonly code: 'barrier-full'

  constructor(name: string, count: number) {
    super(
      'barrier-full',
      `The double barrier '${name}' already has its ${count} participants. Try again when they have left.`,
    )
  }
}
recognizeCopies({ BarrierFullError })

/** A round that this participant has entered. */
export interface EnteredRound {
  /** Create revision of this participant's key. */
  readonly token: number
  /**
   * Number of the round: the same for all participants in it, and higher than in earlier rounds.
   */
  readonly round: number
}

/**
 * Enters a round together with the other participants, or not at all. The value of the round key is
 * the create revision of the last admitted participant's key. The round includes all participants
 * whose keys were created up to that revision.
 *
 * 1. In one transaction, create this participant's key, and read the round key and the oldest
 *    participants' keys.
 * 2. If the round includes this participant, it has entered. If an earlier round still has
 *    participants inside, or enough participants arrived earlier, the barrier is full.
 * 3. If enough participants are waiting, start the round: store the create revision of the last
 *    participant's key in the round key, provided that this participant's key still exists and the
 *    round key is unchanged.
 * 4. Otherwise wait until the round includes this participant or its key is deleted, then read the
 *    keys again and go to step 2.
 * 5. If the wait is aborted or fails, delete this participant's key and rewrite the round key with
 *    its old value, on the same condition as in step 3. Rewriting it changes its mod revision, so
 *    another participant that is about to start the round must read the keys again. If the round
 *    already includes this participant, `enter` succeeds, as it does for the others.
 *
 * Step 1 also requires that a cancel key does not exist. If the outcome of step 1 is unknown, one
 * transaction creates that cancel key and checks whether this participant's key exists. Without the
 * cancel key, a delayed request could still create the participant's key, and a round could start
 * with a participant that has given up.
 */
export class DoubleBarrierAttempt {
  readonly #barrierKeys: DoubleBarrierKeys
  readonly #session: Session
  readonly #waiting: WaitContext
  readonly #key: string
  /** Create revision of this participant's key, while it is known to exist. */
  #token: number | undefined
  /** Last known state of the barrier. */
  #state: DoubleBarrierState | undefined

  constructor(barrierKeys: DoubleBarrierKeys, session: Session, waiting: WaitContext) {
    this.#barrierKeys = barrierKeys
    this.#session = session
    this.#waiting = waiting
    this.#key = `${barrierKeys.waiters.prefix}${session.id.toString(16)}`
  }

  /**
   * @throws {BarrierFullError | LostError | ConclaveError} after deleting this participant's key.
   */
  async run(): Promise<EnteredRound> {
    try {
      this.#state = await this.#join()
      for (;;) {
        const { round, oldest, revision } = this.#state
        // Set by #join().
        const token = this.#token!
        if (round >= token) return { token, round }
        this.#assertCapacity(this.#state, token)
        if (oldest.length === this.#barrierKeys.count)
          this.#state = await this.#openRound(this.#state, token)
        else {
          await this.#waitForRound(token, revision)
          this.#state = await this.#readState(token)
        }
      }
    } catch (error) {
      const entered = await this.#withdraw().catch(() => {
        // The withdrawal also puts a key, which a deletion alone does not need room for.
        this.#session.getLocalLock(this.#key).deleteKeyLater()
      })
      if (entered === undefined) throw error
      return entered
    }
  }

  /** Creates this participant's key. */
  async #join(): Promise<DoubleBarrierState> {
    const barrierKeys = this.#barrierKeys
    const session = this.#session
    const { client, id: lease } = session
    let cancelKey = ''
    const send = async (): Promise<KeyValue | DoubleBarrierState | null> => {
      cancelKey = `${barrierKeys.name}/off/${lease.toString(16)}-${randomId(client.random).toString(16)}`
      const put = op.put(this.#key, barrierKeys.encodeParticipant(session.owner), { lease })
      const result = await client
        .txn()
        .if(compare(this.#key).missing(), compare(cancelKey).missing())
        .then(put, ...barrierKeys.createReadOps())
        .else(op.get(this.#key))
        .commit()
      if (result.succeeded) {
        this.#token = result.revision
        return barrierKeys.parseState(result.responses.slice(1), result.revision)
      }
      // An earlier process with the same lease left the key behind.
      const existing = result.responses[0].kvs[0]
      if (existing) await new OwnKey(session, this.#key, existing.createRevision).delete()
      return null
    }
    // With the cancel key, a late join fails. So the key either exists now, or never will.
    const settle = async () => {
      session.check()
      const cancel = client.txn().then(op.put(cancelKey, '', { lease }), op.get(this.#key))
      const result = await commitUntil(
        client,
        () => !session.alive,
        () => cancel.commit(),
        session.signal,
      )
      session.check()
      return result?.responses[1]?.kvs[0]
    }
    for (;;) {
      const joined = await commit(this.#waiting, send, { session, settle })
      if (joined === null) continue
      if ('round' in joined) return joined
      this.#token = joined.createRevision
      return this.#readState(this.#token)
    }
  }

  /** Throws if this participant cannot enter. */
  #assertCapacity(state: DoubleBarrierState, token: number): void {
    const { name, count } = this.#barrierKeys
    const first = state.oldest[0]
    const otherCount = first && decodeParticipant(first).count
    if (otherCount !== undefined && otherCount !== count) {
      const text = `The double barrier '${name}' has ${otherCount} participants, not ${count}. Use the same count in all clients.`
      throw new ConclaveError('failed-precondition', text)
    }
    const isAmongOldest = state.oldest.some(({ createRevision }) => createRevision === token)
    if (this.#barrierKeys.hasEarlierRound(state, token) || !isAmongOldest)
      throw new BarrierFullError(name, count)
    const waitingCount = state.oldest.length
    const obstacle = `only ${waitingCount} of ${count} participants have arrived`
    this.#waiting.setObstacle(waitingCount < count ? obstacle : undefined)
  }

  /** Starts the round. If the state has changed, returns the current state. */
  async #openRound(
    { roundRevision, oldest }: DoubleBarrierState,
    token: number,
  ): Promise<DoubleBarrierState> {
    const round = oldest.at(-1)!.createRevision
    const { roundKey } = this.#barrierKeys
    const result = await commit(this.#waiting, () =>
      this.#session.client
        .txn()
        .if(this.#ownKeyCondition(token), compare(roundKey).modRevision('=', roundRevision))
        .then(op.put(roundKey, String(round)))
        .else(...this.#createReadOps())
        .commit({ signal: this.#waiting.signal }),
    )
    const { revision } = result
    if (result.succeeded) return { revision, round, roundRevision: revision, oldest }
    return this.#parseState(result.responses, token, revision)
  }

  /** Waits until the round includes this participant or its key is deleted. */
  #waitForRound(token: number, revision: number): Promise<void> {
    const roundStarted = {
      keyOrRange: this.#barrierKeys.roundKey,
      filters: ['no-delete'] as const,
      matters: ({ kv }: { readonly kv: KeyValue }) => Number(kv.text()) >= token,
    }
    const ownDeleted = { keyOrRange: this.#key, filters: ['no-put'] as const }
    return waitForChange(this.#waiting, [roundStarted, ownDeleted], revision)
  }

  /** Reads the current state. */
  async #readState(token: number): Promise<DoubleBarrierState> {
    const { signal } = this.#waiting
    const { responses, revision } = await commit(this.#waiting, () =>
      this.#session.client
        .txn()
        .then(...this.#createReadOps())
        .commit({ signal }),
    )
    return this.#parseState(responses, token, revision)
  }

  /**
   * Deletes this participant's key. If a round has already started with this participant, returns
   * that round instead.
   */
  async #withdraw(): Promise<EnteredRound | undefined> {
    const token = this.#token
    if (token === undefined) return undefined
    const { client } = this.#session
    const shouldStop = () => !this.#session.alive
    for (;;) {
      const { round = 0, roundRevision = 0 } = this.#state ?? {}
      if (round >= token) return { token, round }
      const leave = () =>
        client
          .txn()
          .if(
            this.#ownKeyCondition(token),
            compare(this.#barrierKeys.roundKey).modRevision('=', roundRevision),
          )
          .then(op.delete(this.#key), op.put(this.#barrierKeys.roundKey, String(round)))
          .else(...this.#createReadOps())
          .commit()
      const result = await commitUntil(client, shouldStop, leave, this.#session.signal)
      if (result?.succeeded) await this.#barrierKeys.deleteUnusedRoundKey(client)
      if (result === undefined || result.succeeded) return undefined
      this.#state = this.#parseState(result.responses, token, result.revision)
    }
  }

  #ownKeyCondition(token: number) {
    return compare(this.#key).createRevision('=', token)
  }

  #createReadOps() {
    return [op.get(this.#key), ...this.#barrierKeys.createReadOps()] as const
  }

  /** Decodes the state. @throws {LostError} if this participant's key was deleted. */
  #parseState(responses: readonly unknown[], token: number, revision: number): DoubleBarrierState {
    const [ownKey, ...rest] = responses as Parameters<DoubleBarrierKeys['parseState']>[0]
    const kv = ownKey?.type === 'get' ? ownKey.kvs[0] : undefined
    if (kv?.createRevision === token) return this.#barrierKeys.parseState(rest, revision)
    this.#token = undefined
    this.#session.check()
    throw new LostError(`The place in the double barrier '${this.#barrierKeys.name}'`, 'deleted')
  }
}
