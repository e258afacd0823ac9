/** Lets a coordinator run recipes on its own sessions, although they have no option for that. */

import type { SessionSource } from './source.js'

const LENT_SESSIONS = Symbol('lent sessions')

/** Returns options with which a recipe uses these sessions, and does not close them. */
export function lendSessions<T extends object>(options: T, sessions: SessionSource): T {
  return { ...options, [LENT_SESSIONS]: sessions }
}

/** Returns the source that {@link lendSessions} has added to the options. */
export function findLentSessions(options: object): SessionSource | undefined {
  return (options as { readonly [LENT_SESSIONS]?: SessionSource })[LENT_SESSIONS]
}
