/**
 * Keeps a node registered. The registration is a key with the node's lease, and is put back
 * whenever it is missing.
 *
 * A restarted node takes over the key of its earlier process immediately, even if that process's
 * lease has not expired yet.
 */

import { compare, op } from '../../../client/index.js'
import { sleep } from '../../../client/internal.js'
import { waitForAbort } from '../../core/retry/abort.js'
import { retryUntilSettled } from '../../core/retry/retry-until-settled.js'
import type { Session } from '../../core/session/session.js'
import type { SessionSource } from '../../core/session/source.js'
import type { CronKeys } from '../store/keys.js'
import type { MemberRecord } from '../store/records.js'

/** Receives the state of the registration. */
export interface NodeRegistrationListener {
  /**
   * The node has been registered at this revision, or its session was lost and `session` is
   * undefined.
   */
  registered(session: Session | undefined, revision: number): void
  failed(error: unknown, retryMs: number): void
}

/** Delay after a failure that is not transient, in milliseconds. */
const RETRY_MS = 5_000

/** Registration of one node. */
export class NodeRegistration {
  readonly #sessionSource: SessionSource
  readonly #key: string
  readonly #createRecord: () => MemberRecord
  readonly #listener: NodeRegistrationListener
  readonly #controller = new AbortController()
  #session: Session | undefined
  #putting: Promise<void> | undefined
  #isStale = false
  #wasRegistered = false

  /** @param createRecord creates the value for each put. */
  constructor(
    sessionSource: SessionSource,
    keys: CronKeys,
    createRecord: () => MemberRecord,
    listener: NodeRegistrationListener,
  ) {
    this.#sessionSource = sessionSource
    this.#key = keys.member(createRecord().node)
    this.#createRecord = createRecord
    this.#listener = listener
  }

  /**
   * Keeps the node registered until {@link leave}, with a new session after each loss.
   *
   * @throws if it fails before the first registration. Later failures are reported and retried.
   */
  async run(): Promise<void> {
    const { signal } = this.#controller
    while (!signal.aborted) {
      try {
        const session = await this.#sessionSource.get({ signal })
        this.#session = session
        await this.put()
        await Promise.race([session.done, waitForAbort(signal)])
        if (!signal.aborted) this.#listener.registered(undefined, 0)
      } catch (error) {
        if (signal.aborted) return
        if (!this.#wasRegistered || this.#sessionSource.client.closed) throw error
        this.#listener.failed(error, RETRY_MS)
        await sleep(this.#sessionSource.client.clock, RETRY_MS, signal)
      }
    }
  }

  /**
   * Writes the registration, and writes it again if its value has changed in the meantime. Resolves
   * when it has been written or the session is lost.
   */
  put(): Promise<void> {
    this.#isStale = true
    this.#putting ??= this.#put().finally(() => {
      this.#putting = undefined
      // A call can arrive after the last check of the loop, and before this callback.
      if (this.#isStale && !this.#controller.signal.aborted) return this.put()
    })
    return this.#putting
  }

  /**
   * Deletes the registration but keeps the session alive, so that other nodes take over
   * immediately.
   */
  async leave(): Promise<void> {
    this.#controller.abort()
    await this.#putting?.catch(() => {})
    const session = this.#session
    if (!session?.alive) return
    const { client } = session
    const isOwn = compare(this.#key).lease('=', session.id)
    const remove = () => client.txn().if(isOwn).then(op.delete(this.#key)).commit()
    await retryUntilSettled(client, () => !session.alive, remove, session.signal)
  }

  async #put(): Promise<void> {
    while (this.#isStale && !this.#controller.signal.aborted) {
      this.#isStale = false
      const session = this.#session
      if (!session?.alive) return
      const { client } = session
      const value = JSON.stringify(this.#createRecord())
      const put = () => client.kv.put(this.#key, value, { lease: session.id })
      try {
        const result = await retryUntilSettled(client, () => !session.alive, put, session.signal)
        if (result === undefined) continue
        this.#wasRegistered = true
        this.#listener.registered(session, result.revision)
      } catch (error) {
        if ((error as { code?: unknown }).code !== 'lease-not-found') throw error
        session.lose('expired')
      }
    }
  }
}
