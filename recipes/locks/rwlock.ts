/** A distributed read-write lock with fair ordering. */

import type { RequestOptions } from '../../client/index.js'
import { checkOptions, type OptionTable, withToJson } from '../../client/internal.js'
import { checkNotEmpty } from '../core/checks/names.js'
import { type SessionBase, SessionScope } from '../core/scope/session-scope.js'
import { RELEASE_OPTIONS, type ReleaseOptions } from '../core/session/release-options.js'
import type { Session } from '../core/session/session.js'
import type { Participant } from './mutex.js'
import { type RWKind, RWLockKeys } from './rwlock-keys.js'
import { ReadSide, WriteSide } from './rwlock-sides.js'

/** Options for a {@link RWLock}. */
export interface RWLockOptions extends ReleaseOptions {
  /** Value of the keys, shown to other contenders. Default: the session's owner. */
  readonly owner?: string | undefined
}

const OPTIONS: OptionTable<RWLockOptions> = { owner: checkNotEmpty, ...RELEASE_OPTIONS }

/** A client that holds a read-write lock or waits for it. */
export interface RWParticipant extends Participant {
  readonly kind: RWKind
}

/**
 * A lock that many readers share, or one writer holds alone.
 *
 * With a `Coordinator`, call `app.rwLock()` instead.
 *
 * Contenders are granted the lock in the order in which they queue: a reader waits for a writer in
 * front of it, so readers cannot starve writers. A release wakes all readers behind a writer, or at
 * most one writer. Every handle has its own key, even on the same session.
 *
 * The lock is not reentrant: a call from one of its callbacks waits like any other. A write lock can
 * be downgraded, but a read lock cannot be upgraded.
 *
 * The keys are `<name>/read/<lease id in hex>` and `<name>/write/<lease id in hex>`, with the
 * suffix `-1`, `-2`, … for further locks of the same session. The key of a downgraded writer has
 * `version` 2.
 *
 * @example
 * const catalogue = new RWLock(client, 'catalogue')
 * await catalogue.read.using(() => client.kv.getAll('items/'))
 * await catalogue.write.using((lock) => client.kv.put('items/1', 'new', { signal: lock.signal }))
 */
export class RWLock {
  readonly #scope: SessionScope
  readonly name: string
  readonly owner: string
  /** Shared access. */
  readonly read: ReadSide
  /** Exclusive access. */
  readonly write: WriteSide
  readonly #keys: RWLockKeys

  /**
   * Creates the lock without sending anything.
   *
   * @param base a client, a session source or a session; see {@link SessionBase}.
   * @param name must not be empty or end in `/`. All keys under `<name>/` belong to the lock.
   * @throws {ConclaveError} `invalid-argument`.
   */
  constructor(
    base: SessionBase,
    name: string,
    options: RWLockOptions = {},
    /** @internal */ scope = SessionScope.on(base, name, options),
  ) {
    checkOptions(options, OPTIONS)
    const { owner = scope.sessions.owner } = options
    this.#scope = scope
    this.name = name
    this.owner = owner
    this.#keys = new RWLockKeys(scope.client, name)
    this.read = new ReadSide(scope, this.#keys, owner)
    this.write = new WriteSide(scope, this.#keys, owner)
  }

  /**
   * The most recently used session.
   *
   * @throws {ConclaveError} `failed-precondition`: no session has been used yet.
   */
  get session(): Session {
    return this.#scope.session
  }

  /** Returns the holders and the waiters, in queue order. */
  async participants(options: RequestOptions = {}): Promise<RWParticipant[]> {
    const all = await this.#keys.readAll(options)
    return all.map(({ kv, kind, holds }) =>
      withToJson({
        kind,
        state: holds ? 'holding' : 'waiting',
        owner: kv.text(),
        fencingToken: kv.createRevision,
        leaseId: kv.lease,
        key: kv.keyString,
      }),
    )
  }
}
