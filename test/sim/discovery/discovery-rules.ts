/**
 * Checks whom a caller would send requests to, against what really happens at each address. It knows the
 * table in the manual, and nothing of the code. A rule applies once the facts have been stable for a while.
 *
 * | rule | the instance | must get |
 * | --- | --- | --- |
 * | D1 | is registered, `up` and alive | requests |
 * | D2 | has vanished and serves, at most half are left, and the caller sees responses | requests |
 * | D3 | has vanished, and more than half are left, or any if the caller sees no responses | none |
 * | D4 | has vanished and is blocked, has no proxy, and another one is registered and alive | none |
 * | D5 | has vanished and ended, and has no proxy, unless an unregistered program took its address unnoticed | none |
 * | D6 | has refused the caller after it had responded, and another one is registered and alive | none |
 * | D7 | has never been ready | none, at any time |
 * | D8 | was deleted by a script, and another one is registered and alive | none |
 * | D9 | has vanished and ended behind a proxy, and another one is registered and alive | at most one |
 * | D10 | shares a gateway, and has been back after its neighbour's start | requests, at any time |
 */

import type { Listener } from './service-network.js'

/** The facts about an instance, for one caller. */
export interface Facts {
  readonly listener: Listener
  readonly listing: 'up' | 'not-up' | 'vanished' | 'deleted'
  /** Whether the caller could pick it before it vanished, and has had no reason to drop it since. */
  readonly isFollowed: boolean
  /** Whether the caller's link to it has been working lately. */
  readonly isReachable: boolean
  readonly hasRefused: boolean
  /** What else listens at its address. */
  readonly successor: 'none' | 'registered' | 'unregistered'
}

/** What a caller has met, beyond the facts that must be stable. */
export interface CallerState {
  readonly seesResponses: boolean
  readonly isStable: boolean
  readonly pickable: ReadonlySet<string>
  /** The number of errors from each instance's proxy since the facts are stable. */
  readonly proxyErrors: ReadonlyMap<string, number>
  /** The instances that have returned after another service had registered their address. */
  readonly returned: ReadonlySet<string>
}

/** Returns the first rule that the pickable instances of a service break. */
export function findBrokenRule(
  all: readonly Facts[],
  { seesResponses, isStable, pickable, proxyErrors, returned }: CallerState,
): string | undefined {
  const count = (matches: (facts: Facts) => boolean) => all.filter(matches).length
  const isAlive = ({ listener }: Facts) => listener.state !== 'ended'
  const isKept = (one: Facts) =>
    one.listing === 'vanished' && one.listener.state === 'serving' && one.isFollowed
  const registered = count(({ listing }) => listing === 'up')
  const sure = count((one) => one.listing === 'up' && isAlive(one) && one.isReachable)
  const mayAnswer = count(
    (one) =>
      one.listing === 'vanished' &&
      (isAlive(one) || one.successor !== 'none' || one.listener.front !== 'none'),
  )
  for (const one of all) {
    const { listener, listing, isReachable, hasRefused, successor } = one
    const isVanished = listing === 'vanished'
    const isDirect = listener.front === 'none'
    const isNoticed = successor !== 'unregistered' || hasRefused
    const rules = pickable.has(listener.id)
      ? {
          D3: isStable && isVanished && sure > (seesResponses ? mayAnswer : 0),
          D4: isStable && isVanished && isDirect && listener.state === 'blocked' && sure > 0,
          D5: isStable && isVanished && isDirect && !isAlive(one) && isReachable && isNoticed,
          D6: isStable && hasRefused && sure > 0,
          D7: !listener.isReady,
          D8: isStable && listing === 'deleted' && sure > 0,
          D9: isStable && isVanished && proxyErrors.get(listener.id)! > 1 && sure > 0,
        }
      : {
          D1: isStable && listing === 'up' && isAlive(one) && isReachable,
          D2: isStable && seesResponses && isKept(one) && registered <= count(isKept),
          D10: returned.has(listener.id),
        }
    const [rule] = Object.entries(rules).find(([, isBroken]) => isBroken) ?? []
    if (rule !== undefined) return `${rule} for ${JSON.stringify(one)}`
  }
  return undefined
}
