/** The members of a group, in a cache that reopens itself. */

import type {
  Cache,
  CacheChange,
  CacheWait,
  ConsistentRead,
  Keyspace,
  KeyValue,
} from '../../client/index.js'
import type { FailureReporter } from '../core/failure-reporter.js'
import { withClientTimeout } from '../core/waiting/limits.js'
import type { GroupMember } from './group-member.js'

/** A change to a member's key. */
export type MemberChange<T> = CacheChange<GroupMember<T> | undefined>

/** Options for a {@link MemberList}. */
export interface MemberListOptions<T> {
  readonly prefix: string
  /** Returns undefined if the key does not belong to a member. */
  readonly toMember: (kv: KeyValue) => GroupMember<T> | undefined
  readonly onChange: (change: MemberChange<T>) => void
  readonly failureReporter: FailureReporter
}

/** Upper bound on the delay before a failed cache is reopened, in milliseconds. */
const REOPEN_DELAY_MAX_MS = 5_000

/**
 * Lists the members of a group and reports their changes. Starts at once.
 *
 * When its cache fails, for example with `permission-denied` or `too-many-keys`, the last list
 * remains available and is read again after a growing delay. Differences between the old
 * and the new list are reported as changes with `synthetic: true`.
 */
export class MemberList<T> {
  readonly #client: Keyspace
  readonly #options: MemberListOptions<T>
  readonly #cache: Cache<GroupMember<T> | undefined>

  constructor(client: Keyspace, options: MemberListOptions<T>) {
    const { prefix, toMember, onChange, failureReporter } = options
    this.#client = client
    this.#options = options
    this.#cache = client
      .cache(prefix, { decode: toMember })
      .reopenAfterFailures(REOPEN_DELAY_MAX_MS)
      .on('change', onChange)
      .on('error', (error) => failureReporter.reportFailure(error))
      .on('disconnected', (error) => failureReporter.reportDisconnect(error))
      .on('reconnected', () => failureReporter.reportRecovery())
  }

  /** Revision of the list; 0 before it is ready. */
  get revision(): number {
    return this.#cache.revision
  }

  /** Resolves when there is a list, even an old one. Throws the errors of `Cache.ready`. */
  async ready(options: CacheWait): Promise<void> {
    if (this.revision === 0) await this.#cache.ready(options)
  }

  /**
   * Returns the members, sorted by id.
   *
   * @throws {ConclaveError} if the list is not {@link ready}.
   */
  members(): GroupMember<T>[] {
    return this.#cache.getAll().filter(isMember)
  }

  /** Returns the member that {@link members} has for the id; undefined before the list is ready. */
  get(id: string): GroupMember<T> | undefined {
    return this.revision === 0 ? undefined : this.#cache.get(this.#options.prefix + id)
  }

  /** Waits until the list has reached the revision. Returns false if it fails or takes too long. */
  async reaches(revision: number, timeoutMs: number): Promise<boolean> {
    if (this.revision === 0 || timeoutMs <= 0) return false
    return this.#cache.waitFor(revision, { timeoutMs }).then(
      () => true,
      () => false,
    )
  }

  /**
   * Returns the members as of this call or later. Throws the errors of a consistent read of the
   * cache.
   */
  async readMembers(options: ConsistentRead): Promise<GroupMember<T>[]> {
    const { consistent: _consistent, ...wait } = options
    await this.#cache.ready(withClientTimeout(this.#client, wait))
    return (await this.#cache.getAll(undefined, options)).filter(isMember)
  }

  /** Closes the cache. Idempotent. */
  close(): void {
    this.#options.failureReporter.close()
    this.#cache.close()
  }
}

function isMember<T>(member: GroupMember<T> | undefined): member is GroupMember<T> {
  return member !== undefined
}
