/** The session sources that recipes share if they are created with a client. */

import type { Keyspace } from '../../../client/index.js'
import { ClientMap } from '../../../client/internal.js'
import { DEFAULT_GROUP } from './lease-groups.js'
import type { ReleaseOptions } from './release-options.js'
import type { Session } from './session.js'
import { SessionSource } from './source.js'

/** Time between checks of whether a shared session is still in use, in milliseconds. */
const IDLE_CHECK_INTERVAL_MS = 60_000

const NO_OPTIONS: ReleaseOptions = {}

/** The sources of each client, by their options and lease group. */
const sharedSources = new ClientMap<SessionSource>()

/**
 * A source whose session is closed when no recipe uses it. A call that starts while the session is
 * closing uses the next one.
 */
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

/** Returns the source that all recipes with this client, these options and this lease group share. */
export function getSharedSource(
  client: Keyspace,
  release = NO_OPTIONS,
  closesWhenIdle = true,
  group = DEFAULT_GROUP,
): SessionSource {
  const isPlain = closesWhenIdle && Object.keys(release).length === 0
  const key = isPlain ? group : JSON.stringify([release, closesWhenIdle, group])
  const known = sharedSources.get(client, key)
  if (known !== undefined) return known
  const Source = closesWhenIdle ? IdleClosingSource : SessionSource
  // The owner names the process, so it is the same in all groups.
  const owner = group !== DEFAULT_GROUP && { owner: getSharedSource(client).owner }
  return sharedSources.set(client, key, new Source(client, { ...release, ...owner }))
}
