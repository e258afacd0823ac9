/**
 * Keeps a node registered. The registration is a key with the node's lease, and is put back
 * whenever it is missing.
 *
 * A restarted node takes over the key of its earlier process immediately, even if that process's
 * lease has not expired yet.
 *
 * Every node receives each write. A node that declares many jobs one after the other therefore puts
 * a small addition for each, and soon replaces all of them with one write of its whole record.
 */

import { compare, op } from '../../../client/index.js'
import { sleep } from '../../../client/internal.js'
import { waitForAbort } from '../../core/retry/abort.js'
import { retryUntilSettled } from '../../core/retry/retry-until-settled.js'
import type { Session } from '../../core/session/session.js'
import type { SessionSource } from '../../core/session/source.js'
import type { CronKeys } from '../store/keys.js'
import type { AdditionRecord, MemberRecord } from '../store/records.js'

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
  readonly #keys: CronKeys
  readonly #node: string
  readonly #key: string
  readonly #createRecord: () => MemberRecord
  readonly #listener: NodeRegistrationListener
  readonly #controller = new AbortController()
  #session: Session | undefined
  #putting: Promise<void> | undefined
  #isStale = false
  #wasRegistered = false
  /** Revision of the record. 0 after a failed write, which may have left it incomplete. */
  #revision = 0
  /** Declarations for the next addition. */
  readonly #pending: { readonly handler: string; readonly digest: string }[] = []
  #additionCount = 0
  #addedMs: number | undefined

  /** @param createRecord creates the value for each put. */
  constructor(
    sessionSource: SessionSource,
    keys: CronKeys,
    createRecord: () => MemberRecord,
    listener: NodeRegistrationListener,
  ) {
    this.#sessionSource = sessionSource
    this.#keys = keys
    this.#node = createRecord().node
    this.#key = keys.member(this.#node)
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
    this.#addedMs = undefined
    return this.#flush()
  }

  /** Like {@link put}, if the only change is a new job with its handler. */
  add(handler: string, digest: string): Promise<void> {
    this.#addedMs ??= this.#sessionSource.client.clock.now()
    this.#pending.push({ handler, digest })
    return this.#flush()
  }

  /** Monotonic time of the first addition since the last call to {@link put}. */
  get addedMs(): number | undefined {
    return this.#addedMs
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
    const more = this.#deleteAdditions(session)
    const remove = () =>
      client
        .txn()
        .if(isOwn)
        .then(op.delete(this.#key), ...more)
        .else(...more)
        .commit()
    await retryUntilSettled(client, () => !session.alive, remove, session.signal)
  }

  get #isWriteDue(): boolean {
    return (this.#isStale || this.#pending.length > 0) && !this.#controller.signal.aborted
  }

  #flush(): Promise<void> {
    this.#putting ??= this.#write().finally(() => {
      this.#putting = undefined
      // A call can arrive after the last check of the loop, and before this callback.
      if (this.#isWriteDue) return this.#flush()
    })
    return this.#putting
  }

  async #write(): Promise<void> {
    while (this.#isWriteDue) {
      const isWhole = this.#isStale || this.#revision === 0
      const pending = this.#pending.splice(0)
      this.#isStale = false
      const session = this.#session
      if (!session?.alive) return
      try {
        if (isWhole) await this.#putRecord(session)
        else
          await this.#putAddition(session, {
            addsTo: this.#node,
            added: pending.map(({ handler }) => handler),
            declared: pending.map(({ digest }) => digest),
            handlers: [],
            tags: {},
          })
      } catch (error) {
        this.#revision = 0
        if ((error as { code?: unknown }).code !== 'lease-not-found') throw error
        session.lose('expired')
      }
    }
  }

  async #putRecord(session: Session): Promise<void> {
    const { client, id: lease } = session
    const value = JSON.stringify(this.#createRecord())
    const more = this.#deleteAdditions(session)
    const put = (): Promise<{ readonly revision: number }> =>
      more.length === 0
        ? client.kv.put(this.#key, value, { lease })
        : client
            .txn()
            .then(op.put(this.#key, value, { lease }), ...more)
            .commit()
    const result = await retryUntilSettled(client, () => !session.alive, put, session.signal)
    if (result === undefined) return
    this.#revision = result.revision
    this.#wasRegistered = true
    this.#listener.registered(session, result.revision)
  }

  async #putAddition(session: Session, addition: AdditionRecord): Promise<void> {
    const { client, id: lease } = session
    const key = this.#keys.additionPrefix(this.#node, lease) + this.#additionCount++
    const isUnchanged = compare(this.#key).modRevision('=', this.#revision)
    const write = op.put(key, JSON.stringify(addition), { lease })
    const put = () => client.txn().if(isUnchanged).then(write).commit()
    const result = await retryUntilSettled(client, () => !session.alive, put, session.signal)
    if (!result?.succeeded) this.#isStale = true
  }

  #deleteAdditions({ id }: Session) {
    const prefix = this.#keys.additionPrefix(this.#node, id)
    return this.#additionCount === 0 ? [] : [op.delete({ prefix })]
  }
}
