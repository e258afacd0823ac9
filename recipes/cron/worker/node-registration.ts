/**
 * Keeps a node registered. The registration is a key with the node's lease, and is put back
 * whenever it is missing. The key depends on the node's role (node-role.ts).
 *
 * A restarted node replaces the registration of its earlier process immediately, even if that process's
 * lease has not expired yet.
 *
 * Every member receives each write. A member that declares many jobs one after the other therefore puts
 * a small addition for each, and soon replaces all of them with one write of its whole record.
 */

import { compare, op } from '../../../client/index.js'
import { randomId, sleep } from '../../../client/internal.js'
import { commitUntil } from '../../core/commits/commit.js'
import { waitForAbort } from '../../core/retry/abort.js'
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
  registered(session: Session | undefined, revision: number, key: string): void
  failed(error: unknown, retryMs: number): void
}

/** What a node puts. */
export interface Registration {
  readonly key: string
  readonly record: MemberRecord
}

/** Delay after a failure that is not transient, in milliseconds. */
const RETRY_MS = 5_000
/** The store compares the numbers of writes as text. */
const WRITE_DIGITS = 15

/** Registration of one node. */
export class NodeRegistration {
  readonly #sessionSource: SessionSource
  readonly #keys: CronKeys
  readonly #node: string
  readonly #create: () => Registration
  /** The keys at which the node, or its earlier process, may be registered. */
  #putKeys: Set<string>
  /** Has the number of the last write, once an attempt has failed and may still arrive. */
  readonly #lastWriteKey: string
  #writeCount = 0
  #hasFailed = false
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

  /** @param create called for each put. */
  constructor(
    sessionSource: SessionSource,
    keys: CronKeys,
    node: string,
    create: () => Registration,
    listener: NodeRegistrationListener,
  ) {
    this.#sessionSource = sessionSource
    this.#keys = keys
    this.#node = node
    this.#putKeys = new Set([keys.member(node)])
    this.#lastWriteKey = keys.lastWrite(randomId(sessionSource.client.random).toString(36))
    this.#create = create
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
        if (!signal.aborted) this.#listener.registered(undefined, 0, '')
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

  /** Whether a write is in flight. */
  get isWriting(): boolean {
    return this.#putting !== undefined
  }

  /** Whether the last write has succeeded, and was one of the whole record. */
  get isWritten(): boolean {
    return !this.isWriting && this.#revision > 0 && this.#addedMs === undefined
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
    const deletions = [...this.#putKeys].map((key) =>
      op.txn({ compare: [compare(key).lease('=', session.id)], success: [op.delete(key)] }),
    )
    const remove = () =>
      client
        .txn()
        .then(...deletions, ...this.#deleteAdditions(session))
        .commit()
    await commitUntil(client, () => !session.alive, remove, session.signal)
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
    const { key, record } = this.#create()
    const others = [...this.#putKeys.add(key)].filter((one) => one !== key)
    const writes = [
      op.put(key, JSON.stringify(record), { lease }),
      ...others.map((one) => op.delete(one)),
      ...this.#deleteAdditions(session),
    ]
    // A delayed attempt must not bring back a key that a later write has deleted.
    const number = String(++this.#writeCount).padStart(WRITE_DIGITS, '0')
    if (this.#hasFailed) writes.push(op.put(this.#lastWriteKey, number, { lease }))
    const isOutdated = compare(this.#lastWriteKey).value('>', number)
    const put = () =>
      client
        .txn()
        .if(isOutdated)
        .else(...writes)
        .commit()
        .catch((error: unknown) => {
          this.#hasFailed = true
          throw error
        })
    const result = await commitUntil(client, () => !session.alive, put, session.signal)
    if (result === undefined) return
    this.#putKeys = new Set([key])
    this.#revision = result.revision
    this.#wasRegistered = true
    this.#listener.registered(session, result.revision, key)
  }

  async #putAddition(session: Session, addition: AdditionRecord): Promise<void> {
    const { client, id: lease } = session
    const key = this.#keys.additionPrefix(this.#node, lease) + this.#additionCount++
    const isUnchanged = compare(this.#keys.member(this.#node)).modRevision('=', this.#revision)
    const write = op.put(key, JSON.stringify(addition), { lease })
    const put = () => client.txn().if(isUnchanged).then(write).commit()
    const result = await commitUntil(client, () => !session.alive, put, session.signal)
    if (!result?.succeeded) this.#isStale = true
  }

  #deleteAdditions({ id }: Session) {
    const prefix = this.#keys.additionPrefix(this.#node, id)
    return this.#additionCount === 0 ? [] : [op.delete({ prefix })]
  }
}
