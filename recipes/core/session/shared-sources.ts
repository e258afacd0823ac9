/** Chooses the sessions of a standalone lock or similar recipe. Those on one client share theirs. */

import type { Keyspace } from '../../../client/index.js'
import { ClientMap, describeValue, invalidArgument } from '../../../client/internal.js'
import { DEFAULT_GROUP, getLeaseGroup } from './lease-groups.js'
import { pickReleaseOptions, type ReleaseOptions, rejectReleaseOptions } from './release-options.js'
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
function getSharedSource(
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

/**
 * Returns the sessions for a recipe: its first argument, or for a client, the source that is shared
 * for these names and release options.
 *
 * @param names the recipe's name or names, which it has yet to check.
 * @param closesWhenIdle false for a recipe that holds keys without a local lock.
 * @throws {ConclaveError} `invalid-argument`, also if `base` is a session or a session source.
 */
export function chooseSessions(
  base: Session | SessionSource | Keyspace,
  names: string | readonly string[],
  options: ReleaseOptions,
  closesWhenIdle = true,
): Session | SessionSource {
  const hasSessions = base instanceof SessionSource || isSession(base)
  if (!hasSessions && typeof base?.txn !== 'function')
    throw invalidArgument(
      `The first argument must be a client, a SessionSource or a Session, not ${describeValue(base)}. ` +
        'Get one from connect(), new SessionSource(client) or await Session.create(client).',
    )
  if ('ttlSeconds' in Object(options))
    throw invalidArgument(
      "Unknown option 'ttlSeconds': the TTL belongs to the session. Pass new SessionSource(client, { ttlSeconds }) as the first argument.",
    )
  if ('blockedMsMax' in Object(options))
    throw invalidArgument(
      "Unknown option 'blockedMsMax': it belongs to the session. Pass new SessionSource(client, { blockedMsMax }) as the first argument.",
    )
  // The recipe reports options that are not an object.
  const release = pickReleaseOptions(options ?? {})
  if (!hasSessions)
    return getSharedSource(base, release, closesWhenIdle, getCommonGroup(base, names))
  rejectReleaseOptions(release)
  return base
}

function isSession(base: object): base is Session {
  return typeof (base as Partial<Session> | undefined)?.keyUnder === 'function'
}

/** Names in several groups use the lease of none of them. */
function getCommonGroup(client: Keyspace, names: unknown): string {
  const toGroup = (name: unknown) =>
    typeof name === 'string' ? getLeaseGroup(client, name) : DEFAULT_GROUP
  if (!Array.isArray(names)) return toGroup(names)
  const first = toGroup(names[0])
  return names.every((name) => toGroup(name) === first) ? first : DEFAULT_GROUP
}
