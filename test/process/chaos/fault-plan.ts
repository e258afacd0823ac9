/** Random faults for a cluster of real processes, as plain data. */

import type { SeededRandom } from '../../support/random.js'

/** How a link is cut: connections are reset and refused, or their bytes are held back. */
export type CutMode = 'refuse' | 'hold'

/** A fault and its duration. */
export type Fault =
  /** SIGKILL, and a restart after `forMs`. */
  | { readonly kind: 'kill'; readonly member: string; readonly forMs: number }
  /** SIGTERM, and a restart after `forMs`. */
  | { readonly kind: 'terminate'; readonly member: string; readonly forMs: number }
  /** SIGSTOP, and SIGCONT after `forMs`. */
  | { readonly kind: 'stop'; readonly member: string; readonly forMs: number }
  /** Cuts a member off from its peers, but not from clients. */
  | {
      readonly kind: 'isolate'
      readonly member: string
      readonly cutMode: CutMode
      readonly forMs: number
    }
  /** Cuts the link between two members in both directions. */
  | {
      readonly kind: 'pair'
      readonly member: string
      readonly other: string
      readonly cutMode: CutMode
      readonly forMs: number
    }
  /** Cuts the link from `member` to `other` in one direction. */
  | {
      readonly kind: 'oneWay'
      readonly member: string
      readonly other: string
      readonly cutMode: CutMode
      readonly forMs: number
    }
  /** Slows down all links to and from a member. */
  | {
      readonly kind: 'slow'
      readonly member: string
      readonly latencyMs: number
      readonly bytesPerSecond: number
      readonly forMs: number
    }
  /** Resets all connections to and from a member. */
  | { readonly kind: 'reset'; readonly member: string; readonly forMs: number }
  /** A member's ports accept connections but send nothing. */
  | { readonly kind: 'silent'; readonly member: string; readonly forMs: number }
  /** Cuts clients off from a member, but not its peers. */
  | {
      readonly kind: 'clientCut'
      readonly member: string
      /** Undefined if all clients are cut off. */
      readonly client: string | undefined
      readonly cutMode: CutMode
      readonly forMs: number
    }

/** Relative frequency of each kind. */
const WEIGHTS: Readonly<Record<Fault['kind'], number>> = {
  ...{ kill: 5, terminate: 1, stop: 4, isolate: 4, pair: 2, oneWay: 4, slow: 3, reset: 2 },
  ...{ silent: 1, clientCut: 3 },
}

const FOR_MS_MIN = 100
const FOR_MS_MAX = 10_000
const DOWN_MS_MAX = 4_000

/** Chooses a random fault. `members` must have at least two names. */
export function drawFault(
  random: SeededRandom,
  members: readonly string[],
  clients: readonly string[],
): Fault {
  const kind = random.weighted(WEIGHTS)
  const member = random.pick(members)
  const other = random.pick(members.filter((name) => name !== member))
  const cutMode = random.pick(['refuse', 'hold'] as const)
  // A log-uniform distribution, so that short and long faults are equally frequent.
  const forMs = Math.round(FOR_MS_MIN * (FOR_MS_MAX / FOR_MS_MIN) ** random.next())
  switch (kind) {
    case 'kill':
    case 'terminate':
      return { kind, member, forMs: random.between(0, DOWN_MS_MAX) }
    case 'stop':
    case 'silent':
      return { kind, member, forMs }
    case 'reset':
      return { kind, member, forMs: 0 }
    case 'isolate':
      return { kind, member, cutMode, forMs }
    case 'pair':
    case 'oneWay':
      return { kind, member, other, cutMode, forMs }
    case 'slow': {
      const latencyMs = random.pick([2, 10, 50, 200])
      const bytesPerSecond = random.pick([20_000, 200_000, 2_000_000])
      return { kind, member, latencyMs, bytesPerSecond, forMs }
    }
    case 'clientCut': {
      const client = random.chance(0.5) ? random.pick(clients) : undefined
      return { kind, member, client, cutMode, forMs }
    }
  }
}
