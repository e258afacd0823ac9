/**
 * Which instances get requests; docs/reference/recipes/registry.md has the same table.
 *
 * The store knows whether an instance renews its lease. The caller knows whether it answers.
 */

/** `vanished`: its key was deleted while it was `up`. One that leaves properly changes its status first. */
export type Listing = 'registered' | 'vanished'

/**
 * What the caller knows about the process at an instance's address.
 *
 * - `unknown`: it has not been probed, or the probe has no result yet.
 * - `answering`: it accepts and closes connections, and has done so without a gap.
 * - `silent`: it has not answered lately, as when its event loop is blocked.
 * - `unreachable`: its host accepts no connection.
 * - `ended`: it has stopped listening. Whatever listens there later may be another program.
 * - `taken`: another process has registered the address.
 */
export type Presence = 'unknown' | 'answering' | 'silent' | 'unreachable' | 'ended' | 'taken'

/**
 * - `always`: it gets requests.
 * - `protected`: it gets requests while `always <= threshold * (always + protected)`, counted in instances.
 * - `last-resort`: it gets requests while no instance is in one of these two groups.
 * - `never`: it gets none. A vanished one is forgotten.
 */
export type Use = 'always' | 'protected' | 'last-resort' | 'never'

/** The use of an instance whose status is `up`. */
// biome-ignore format: one line for each row
export const INSTANCE_RULE: Readonly<Record<Presence, Readonly<Record<Listing, Use>>>> = {
  unknown:     { registered: 'always',      vanished: 'last-resort' },
  answering:   { registered: 'always',      vanished: 'protected' },
  silent:      { registered: 'always',      vanished: 'last-resort' },
  unreachable: { registered: 'always',      vanished: 'never' },
  ended:       { registered: 'last-resort', vanished: 'never' },
  taken:       { registered: 'never',       vanished: 'never' },
}
