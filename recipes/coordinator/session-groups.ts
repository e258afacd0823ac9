/** The sessions of a coordinator: one for its own names, and one for each other lease group. */

import type { Keyspace } from '../../client/index.js'
import { runInCleanContext, sleep } from '../../client/internal.js'
import { hasCode } from '../core/errors.js'
import { DEFAULT_GROUP, getLeaseGroup, getQueueLeaseGroup } from '../core/session/lease-groups.js'
import type { SessionOptions } from '../core/session/options.js'
import type { Session } from '../core/session/session.js'
import { SessionSource } from '../core/session/source.js'
import { SHARED_SCOPE } from './keys.js'

/** Session sources with the same options, which close together. Each gets a lease on first use. */
export class SessionGroups {
  /** For the service's own names. */
  readonly own: SessionSource
  readonly #options: SessionOptions
  readonly #sources = new Map<string, SessionSource>()
  #closesAtMs: number | undefined
  #isClosed = false

  /** @throws {ConclaveError} `invalid-argument`. */
  constructor(client: Keyspace, options: SessionOptions) {
    this.own = new SessionSource(client, options)
    this.#options = options
    this.#sources.set(DEFAULT_GROUP, this.own)
  }

  /** Returns the source for a recipe in the service's own scope or in the shared one. */
  forName(scope: string, path: string): SessionSource {
    return scope === SHARED_SCOPE ? this.#get(getLeaseGroup(this.own.client, path), path) : this.own
  }

  /** Returns the source for a queue. */
  forQueue(path: string): SessionSource {
    return this.#get(getQueueLeaseGroup(this.own.client, path), path)
  }

  /** Calls {@link SessionSource.retainUntil} on all sources, also on later ones. */
  retainUntil(closesAtMs: number): void {
    this.#closesAtMs = closesAtMs
    for (const source of this.#sources.values()) source.retainUntil(closesAtMs)
  }

  /** Calls {@link SessionSource.abort} on all sources. */
  abort(): void {
    this.#isClosed = true
    for (const source of this.#sources.values()) source.abort()
  }

  /** Closes all sources. Returns a promise for each. */
  close(): Promise<void>[] {
    this.#isClosed = true
    return [...this.#sources.values()].map((source) => source.close())
  }

  #get(group: string, path: string): SessionSource {
    if (this.#isClosed) return this.own
    let source = this.#sources.get(group)
    if (source === undefined) {
      source = new RevocableSource(this.own.client, this.#options, path)
      if (this.#closesAtMs !== undefined) source.retainUntil(this.#closesAtMs)
      this.#sources.set(group, source)
    }
    return source
  }
}

/** A source for names whose permission an operator may revoke while the service runs. */
class RevocableSource extends SessionSource {
  readonly #path: string

  /** @param path of any recipe in the group. */
  constructor(client: Keyspace, options: SessionOptions, path: string) {
    super(client, options)
    this.#path = path
  }

  /** A lease that the user may no longer revoke expires. */
  override async close(): Promise<void> {
    await super.close().catch((error: unknown) => {
      if (!hasCode(error, 'permission-denied')) throw error
    })
  }

  override onCreated(session: Session): void {
    void runInCleanContext(() => this.#loseWhenRevoked(session))
  }

  /**
   * Older versions of etcd renew a lease without checking its keys, which the user can then neither
   * use nor delete. They would block others forever. A server with a pipeline refuses the renewal.
   */
  async #loseWhenRevoked(session: Session): Promise<void> {
    const { client, signal } = session
    let wasAllowed = false
    while (!signal.aborted && client.guarantees.writes !== 'exactly-once') {
      try {
        await client.kv.get(`${this.#path}/`, { signal })
        wasAllowed = true
      } catch (error) {
        if (wasAllowed && hasCode(error, 'permission-denied')) session.lose('refused', error)
      }
      await sleep(client.clock, session.ttlSeconds * 1_000, signal)
    }
  }
}
