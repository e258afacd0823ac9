/**
 * Checks whom a caller would send requests to, against what really happens at each address. It knows the
 * rules in the manual, and nothing of the code. Most apply once the facts have been stable for a while.
 *
 * | rule | what must hold |
 * | --- | --- |
 * | D1 | Calls go to the instances that are registered and `up`, and to no other registered one. |
 * | D2 | During an outage, calls go to the last list. |
 * | D3 | A vanished instance that connects gets calls while at most the threshold's share is registered. |
 * | D4 | It gets none otherwise, if its address is taken, after a refused connection, or after a minute with another protocol. |
 * | D5 | An instance is probed once when it vanishes, while it would then get calls, or in an outage. |
 * | D6 | An instance with another protocol is probed only once. |
 * | D7 | An instance that has never been ready gets no calls, at any time. |
 * | D8 | A deleted instance gets no calls while another one is registered. |
 * | D9 | An instance that shares a gateway, and has been back once, gets calls at any time. |
 *
 * Callers report every failed call, and no rule allows for that: failures concern only the circuit breaker.
 */

import type { Listener } from './service-network.js'

/** The facts about an instance, for one caller. */
export interface Facts {
  readonly listener: Listener
  readonly listing: 'up' | 'not-up' | 'vanished' | 'deleted'
  /** Whether it counts, if it is `up` or has vanished. `maybe` if that depends on what the caller has seen. */
  readonly counts: 'yes' | 'maybe' | 'no'
}

/** What a caller has met, beyond the facts that must be stable. */
export interface CallerState {
  readonly threshold: number
  readonly isStable: boolean
  readonly pickable: ReadonlySet<string>
  /** During an outage, the live instances that were registered before it. */
  readonly lastList: ReadonlySet<string>
  /** The instances that it has just probed. */
  readonly probed: ReadonlySet<string>
  /** The instances with another protocol that it has probed twice. */
  readonly overProbed: ReadonlySet<string>
  /** The instances that have returned after another service had registered their address. */
  readonly returned: ReadonlySet<string>
}

/** Returns the first rule that the pickable instances of a service break. */
export function findBrokenRule(all: readonly Facts[], state: CallerState): string | undefined {
  const { threshold, isStable, pickable } = state
  const count = (listing: Facts['listing'], ...counts: Facts['counts'][]) =>
    all.filter((one) => one.listing === listing && counts.includes(one.counts)).length
  const isWithin = (registered: number, vanished: number) =>
    registered <= threshold * (registered + vanished)
  const registeredMin = count('up', 'yes')
  const mustUse = isWithin(count('up', 'yes', 'maybe'), count('vanished', 'yes'))
  const mayUse = isWithin(registeredMin, count('vanished', 'yes', 'maybe'))
  const mayProbe = {
    up: false,
    'not-up': false,
    vanished: isWithin(registeredMin, count('vanished', 'yes', 'maybe', 'no')),
    deleted: registeredMin === 0,
  }
  for (const one of all) {
    const { listener, listing, counts } = one
    const { id } = listener
    const isPicked = pickable.has(id)
    const isVanished = isStable && listing === 'vanished'
    const rules = {
      D1: isStable && (isPicked ? listing === 'not-up' : listing === 'up' && counts === 'yes'),
      D2: !isPicked && state.lastList.has(id) && listener.state !== 'ended',
      D3: !isPicked && isVanished && counts === 'yes' && mustUse,
      D4: isPicked && isVanished && (counts === 'no' || !mayUse),
      D5: isStable && state.probed.has(id) && !mayProbe[listing],
      D6: state.overProbed.has(id),
      D7: isPicked && !listener.isReady,
      D8: isPicked && isStable && listing === 'deleted' && registeredMin > 0,
      D9: !isPicked && state.returned.has(id),
    }
    const [rule] = Object.entries(rules).find(([, isBroken]) => isBroken) ?? []
    if (rule !== undefined) return `${rule} for ${JSON.stringify(one)}`
  }
  return undefined
}
