/**
 * Which instances get requests; docs/reference/recipes/registry.md has the same table.
 *
 * The store knows whether an instance renews its lease. The caller knows whether it answers.
 */

/**
 * What the store says about an instance. One that leaves properly changes its status first, and is forgotten.
 *
 * - `missing`: its key was deleted while it was `up`, and the caller has not read its lease yet.
 * - `vanished`: that lease has ended.
 * - `deleted`: the key had no lease, or the lease lives, so a program has deleted the key on purpose.
 */
export type Listing = 'registered' | 'missing' | 'vanished' | 'deleted'

/**
 * What the caller knows about the process at an instance's address.
 *
 * - `unknown`: it is not probed, or has not answered lately, as when its event loop is blocked.
 * - `answering`: it accepts and closes connections, and has done so without a gap. So does a proxy in
 *   front of a dead process, which only a request can show.
 * - `failing`: a request to it has failed.
 * - `unreachable`: its host accepts no connection.
 * - `ended`: it has stopped listening. Whatever listens there later may be another program.
 * - `taken`: another process has registered the address.
 */
export type Presence = 'unknown' | 'answering' | 'failing' | 'unreachable' | 'ended' | 'taken'

/**
 * - `always`: it gets requests.
 * - `protected`: it gets requests while `always <= threshold * (always + protected)`, counted in instances.
 * - `last-resort`: it gets requests while no instance is in one of these two groups.
 * - `never`: it gets none. One that is not registered is forgotten.
 */
export type Use = 'always' | 'protected' | 'last-resort' | 'never'

/** The use of an instance whose status is `up`. */
// biome-ignore format: one line for each row
export const INSTANCE_RULE: Readonly<Record<Presence, Readonly<Record<'registered' | 'vanished', Use>>>> = {
  unknown:     { registered: 'always',      vanished: 'last-resort' },
  answering:   { registered: 'always',      vanished: 'protected' },
  failing:     { registered: 'always',      vanished: 'last-resort' },
  unreachable: { registered: 'always',      vanished: 'never' },
  ended:       { registered: 'last-resort', vanished: 'never' },
  taken:       { registered: 'never',       vanished: 'never' },
}

/** Applies the rule. A missing or deleted instance is used like a vanished one, but is never protected. */
export function findUse(listing: Listing, presence: Presence): Use {
  const use = INSTANCE_RULE[presence][listing === 'registered' ? listing : 'vanished']
  return use === 'protected' && listing !== 'vanished' ? 'last-resort' : use
}
