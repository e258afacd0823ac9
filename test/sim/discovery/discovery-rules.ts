/**
 * Checks whom a caller would send requests to, against what really happens at each address. It knows the
 * table in the manual, and nothing of the code. A rule applies once the facts have been stable for a while.
 *
 * | rule | the instance | must get |
 * | --- | --- | --- |
 * | D1 | is registered, `up` and alive | requests |
 * | D2 | has vanished and serves, and at most half are left | requests |
 * | D3 | has vanished, and more than half are left | none |
 * | D4 | has vanished and is blocked, and another one is registered and alive | none |
 * | D5 | has vanished and ended, unless an unregistered program took its address unnoticed | none |
 * | D6 | has refused the caller after it had responded, and another one is registered and alive | none |
 * | D7 | has never been ready | none, at any time |
 */

import type { Listener } from './service-network.js'

/** The facts about an instance, for one caller. */
export interface Facts {
  readonly listener: Listener
  readonly listing: 'up' | 'not-up' | 'vanished'
  /** Whether the caller could pick it before it vanished, and has had a working link to it ever since. */
  readonly isFollowed: boolean
  /** Whether the caller's link to it has been working lately. */
  readonly isReachable: boolean
  readonly hasRefused: boolean
  /** What else listens at its address. */
  readonly successor: 'none' | 'registered' | 'unregistered'
}

/** Returns the first rule that the pickable instances of a service break. */
export function findBrokenRule(
  all: readonly Facts[],
  pickable: ReadonlySet<string>,
  isStable: boolean,
): string | undefined {
  const count = (matches: (facts: Facts) => boolean) => all.filter(matches).length
  const isAlive = ({ listener }: Facts) => listener.state !== 'ended'
  const isKept = (one: Facts) =>
    one.listing === 'vanished' && one.listener.state === 'serving' && one.isFollowed
  const registered = count(({ listing }) => listing === 'up')
  const sure = count((one) => one.listing === 'up' && isAlive(one) && one.isReachable)
  const mayAnswer = count(
    (one) => one.listing === 'vanished' && (isAlive(one) || one.successor !== 'none'),
  )
  for (const one of all) {
    const { listener, listing, isReachable, hasRefused, successor } = one
    const isVanished = listing === 'vanished'
    const isNoticed = successor !== 'unregistered' || hasRefused
    const rules = pickable.has(listener.id)
      ? {
          D3: isStable && isVanished && sure > mayAnswer,
          D4: isStable && isVanished && listener.state === 'blocked' && sure > 0,
          D5: isStable && isVanished && !isAlive(one) && isReachable && isNoticed,
          D6: isStable && hasRefused && sure > 0,
          D7: !listener.isReady,
        }
      : {
          D1: isStable && listing === 'up' && isAlive(one) && isReachable,
          D2: isStable && isKept(one) && registered <= count(isKept),
        }
    const [rule] = Object.entries(rules).find(([, isBroken]) => isBroken) ?? []
    if (rule !== undefined) return `${rule} for ${JSON.stringify(one)}`
  }
  return undefined
}
