/** A distributed read-write lock with fair ordering. */

import type { RequestOptions } from '../../client/index.js'
import { checkOptionNames, type Known, withToJson } from '../../client/internal.js'
import { checkNotEmpty } from '../core/checks/names.js'
import type { Owner } from '../core/owner.js'
import { RELEASE_NAMES, type ReleaseOptions } from '../core/session/release-options.js'
import type { Session } from '../core/session/session.js'
import { chooseSessions, type SessionBase, SessionRunner } from '../core/session/session-runner.js'
import type { Participant } from './mutex.js'
import { type RWKind, RWLockKeys } from './rwlock-keys.js'
import { ReadSide, WriteSide } from './rwlock-sides.js'

/** Options for a {@link RWLock}. */
export interface RWLockOptions extends ReleaseOptions {
  /** Value of the keys, shown to other contenders. Default: the session's owner. */
  readonly owner?: string | undefined
}

/** Names of the {@link RWLockOptions}. */
const OPTION_NAMES: Known<keyof RWLockOptions> = { owner: true, ...RELEASE_NAMES }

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
  readonly #sessionRunner: SessionRunner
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
    /** @internal */ coordinator?: Owner,
  ) {
    const sessionRunner = new SessionRunner(chooseSessions(base, name, options))
    checkOptionNames(options, OPTION_NAMES)
    const { owner = sessionRunner.owner } = options
    checkNotEmpty(owner, 'owner')
    this.#sessionRunner = sessionRunner
    this.name = name
    this.owner = owner
    this.#keys = new RWLockKeys(sessionRunner.client, name)
    this.read = new ReadSide(sessionRunner, this.#keys, owner, coordinator)
    this.write = new WriteSide(sessionRunner, this.#keys, owner, coordinator)
  }

  /**
   * The most recently used session.
   *
   * @throws {ConclaveError} `failed-precondition`: no session has been used yet.
   */
  get session(): Session {
    return this.#sessionRunner.session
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
