/** Options for recipes that can share a session or use their own. */

import type { Keyspace } from '../../../client/index.js'
import { describeValue, invalidArgument } from '../../../client/internal.js'
import { pickReleaseOptions, type ReleaseOptions, rejectReleaseOptions } from './release-options.js'
import { SessionSource } from './source.js'

/** Where a recipe gets its sessions from. */
export interface SessionSourceOptions extends ReleaseOptions {
  /**
   * Session source to share with other recipes, so that they all use one lease. Default: the recipe
   * creates its own. Not allowed with `releaseOn`, which the source has itself.
   */
  readonly sessions?: SessionSource | undefined
  /** TTL of the recipe's own sessions, in seconds. Default: 10. Not allowed with `sessions`. */
  readonly ttlSeconds?: number | undefined
}

/** The session source to use, and whether the recipe must close it. */
export interface ResolvedSessionSource {
  readonly sessions: SessionSource
  readonly ownsSessions: boolean
}

/**
 * Returns the shared session source, or a new one.
 *
 * @param pickRelease returns the release options of a new source.
 * @throws {ConclaveError} `invalid-argument`.
 */
export function resolveSessionSource(
  client: Keyspace,
  options: SessionSourceOptions,
  pickRelease = pickReleaseOptions,
): ResolvedSessionSource {
  const { sessions, ttlSeconds } = options
  if (sessions !== undefined && ttlSeconds !== undefined)
    throw invalidArgument(
      'Use either sessions or ttlSeconds: the TTL of a shared session source is already set.',
    )
  if (sessions === undefined) {
    const own = new SessionSource(client, {
      ...(ttlSeconds !== undefined && { ttlSeconds }),
      ...pickRelease(options),
      // These keys show that the process serves, which a blocked one does not.
      blockedMsMax: 0,
    })
    return { sessions: own, ownsSessions: true }
  }
  if (!(sessions instanceof SessionSource))
    throw invalidArgument(`sessions must be a SessionSource, not ${describeValue(sessions)}.`)
  rejectReleaseOptions(options)
  return { sessions, ownsSessions: false }
}
