/** The session sources that recipes share if they are created with a client and `releaseOn`. */

import type { Keyspace } from '../../client/index.js'
import { pickReleaseOptions, type ReleaseOptions, rejectReleaseOptions } from './release-options.js'
import type { Session } from './session.js'
import { checkSessionBase, type SessionBase } from './session-runner.js'
import { SessionSource } from './source.js'

/** Time between checks of whether a shared session is still in use, in milliseconds. */
const IDLE_CHECK_INTERVAL_MS = 60_000

/** The sources of each client, by their options. */
const sharedSources = new WeakMap<Keyspace, Map<string, SessionSource>>()

/** A source whose sessions are closed when no recipe uses them. */
class IdleClosingSource extends SessionSource {
  #watched: Session | undefined

  /** Every session is read through this property before it is used. */
  override get current(): Session | undefined {
    const session = super.current
    if (session !== undefined) this.#closeWhenIdle(session)
    return session
  }

  #closeWhenIdle(session: Session): void {
    if (this.#watched === session) return
    this.#watched = session
    const { clock } = this.client
    const check = () => {
      if (session.isIdle) void session.close().catch(() => {})
      else timer = clock.after(IDLE_CHECK_INTERVAL_MS, check)
    }
    let timer = clock.after(IDLE_CHECK_INTERVAL_MS, check)
    session.onLost(() => timer.cancel())
  }
}

/**
 * Applies a recipe's release options to its first argument. Without them, returns that argument.
 *
 * @param closesWhenIdle false for a recipe that holds keys without a local lock.
 * @throws {ConclaveError} `invalid-argument`, also if `base` is a session or a session source.
 */
export function withRelease(
  base: SessionBase,
  options: ReleaseOptions,
  closesWhenIdle = true,
): SessionBase {
  checkSessionBase(base)
  // The recipe reports options that are not an object.
  const release = pickReleaseOptions(options ?? {})
  if (Object.keys(release).length === 0) return base
  if (base instanceof SessionSource || 'keyUnder' in base) {
    rejectReleaseOptions(release)
    return base
  }
  const sources = sharedSources.get(base) ?? new Map<string, SessionSource>()
  sharedSources.set(base, sources)
  const key = JSON.stringify([release, closesWhenIdle])
  const source =
    sources.get(key) ?? new (closesWhenIdle ? IdleClosingSource : SessionSource)(base, release)
  sources.set(key, source)
  return source
}
