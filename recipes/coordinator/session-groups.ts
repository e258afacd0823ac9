/** The sessions of a coordinator: one for its own names, and one for each other lease group. */

import type { Keyspace } from '../../client/index.js'
import { runInCleanContext, sleep } from '../../client/internal.js'
import { hasCode } from '../core/errors.js'
import { DEFAULT_GROUP, getLeaseGroup, getQueueLeaseGroup } from '../core/session/lease-groups.js'
import type { SessionOptions, SourceTerms } from '../core/session/options.js'
import type { Work } from '../core/session/retained-keys.js'
import type { Session } from '../core/session/session.js'
import { SessionSource } from '../core/session/source.js'
import { SHARED_SCOPE } from './keys.js'

const OUTLASTS_OUTAGES = new Set<Work['kind']>(['item', 'tick', 'once'])

/** The session sources of a coordinator, which close together. Each gets a lease on first use. */
export class SessionGroups {
  /** For the service's own locks, permits and leaders. */
  readonly own: SessionSource
  readonly #prefix: string
  readonly #options: SessionOptions
  readonly #outageMsMax: number
  readonly #sources = new Map<string, SessionSource>()
  #isClosed = false

  /** @throws {ConclaveError} `invalid-argument`. */
  constructor(client: Keyspace, prefix: string, options: SessionOptions, outageMsMax = 0) {
    this.own = new SessionSource(client, options)
    this.#prefix = prefix
    this.#options = options
    this.#outageMsMax = outageMsMax
    this.#sources.set(DEFAULT_GROUP, this.own)
  }

  /** Returns the source for a recipe. With `outageMsMax`, items, ticks and `once` have their own. */
  readonly get = (kind: Work['kind'], path: string): SessionSource => {
    if (this.#isClosed) return this.own
    const { client } = this.own
    const isShared = path.includes(`/${SHARED_SCOPE}`, this.#prefix.length)
    const named = isShared ? getLeaseGroup(client, path) : DEFAULT_GROUP
    const group = kind === 'item' ? getQueueLeaseGroup(client, path) : named
    const outageMsMax = OUTLASTS_OUTAGES.has(kind) ? this.#outageMsMax : 0
    const id = outageMsMax > 0 ? `patient ${group}` : group
    let source = this.#sources.get(id)
    if (source === undefined) {
      source =
        group === DEFAULT_GROUP
          ? new SessionSource(client, this.#options, { outageMsMax })
          : new RevocableSource(client, this.#options, { outageMsMax }, path)
      this.#sources.set(id, source)
    }
    return source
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
}

/** A source for names whose permission an operator may revoke while the service runs. */
class RevocableSource extends SessionSource {
  readonly #path: string

  /** @param path of any recipe in the group. */
  constructor(client: Keyspace, options: SessionOptions, terms: SourceTerms, path: string) {
    super(client, options, terms)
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
