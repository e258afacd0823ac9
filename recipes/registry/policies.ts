/**
 * Load-balancing policies.
 *
 * | policy | picks | uses weights |
 * | --- | --- | --- |
 * | `random` | any instance | yes |
 * | `round-robin` | the next one by id | no |
 * | `weighted-round-robin` | in turn by weight, interleaved: A A B A, not A A A B | yes |
 * | `least-pending` | of two random instances, the one with the lower product of pending requests and latency | yes |
 * | `consistent-hash` | by the key; when instances change, few keys move | yes |
 *
 * The round-robin policies start at a random point of their cycle, so that clients spread their
 * first requests. `consistent-hash` examines every instance; the cost of the others depends at
 * most on the number of different weights.
 */

import type { Random } from '../../client/index.js'
import { describeValue, invalidArgument } from '../../client/internal.js'
import { rendezvousScore } from '../membership/rendezvous-order.js'
import { xxh64 } from '../membership/xxh64.js'
import type { BalancerTarget } from './balancer-target.js'
import type { Pool, TargetList, WeightGroup } from './pool.js'

/** Name of a policy. */
export type PickPolicy =
  'random' | 'round-robin' | 'weighted-round-robin' | 'least-pending' | 'consistent-hash'

/** Input of a policy. */
export interface PickRequest {
  readonly random: Random
  readonly nowMs: number
  /** Key for consistent hashing. */
  readonly key: string | undefined
}

/** Picks a target from the pool, which must not be empty. */
export type Policy = (pool: Pool, request: PickRequest) => BalancerTarget

/** Latency that is assumed before the first measurement, in milliseconds. */
const UNKNOWN_LATENCY_MS = 1

const POLICIES: Readonly<Record<PickPolicy, () => Policy>> = {
  random: () => pickByWeight,
  'round-robin': createRoundRobin,
  'weighted-round-robin': createWeightedRoundRobin,
  'least-pending': () => pickLeastPending,
  'consistent-hash': () => pickByKey,
}

/** Creates a policy with its own state. @throws {ConclaveError} `invalid-argument`. */
export function createPolicy(name: PickPolicy): Policy {
  if (!Object.hasOwn(POLICIES, name))
    throw invalidArgument(
      `policy must be one of ${Object.keys(POLICIES).join(', ')}, not ${describeValue(name)}.`,
    )
  return POLICIES[name]()
}

function pickByWeight({ groups }: Pool, { random }: PickRequest): BalancerTarget {
  let left = random.next() * sumWeights(groups)
  for (const group of groups) {
    if (left < weightOf(group)) return group.targets.at(Math.floor(left / group.weight))!
    left -= weightOf(group)
  }
  return groups[0]!.targets.at(0)!
}

function weightOf({ weight, targets }: WeightGroup): number {
  return weight * targets.size
}

function sumWeights(groups: readonly WeightGroup[]): number {
  return groups.reduce((sum, group) => sum + weightOf(group), 0)
}

/** Position in a list of targets that changes. */
class Cursor {
  #lastId: string | undefined

  /** Returns the target whose id follows the last returned one, even if that one was removed. */
  next(targets: TargetList, random: Random): BalancerTarget {
    const target =
      this.#lastId === undefined
        ? targets.at(Math.floor(random.next() * targets.size))!
        : (targets.find(({ instance }) => instance.id > this.#lastId!) ?? targets.at(0)!)
    this.#lastId = target.instance.id
    return target
  }
}

function createRoundRobin(): Policy {
  const cursor = new Cursor()
  return ({ targets }, { random }) => cursor.next(targets, random)
}

/** Upper bound on the number of remembered weights that no instance has any more. */
const WEIGHTS_KEPT = 100

/**
 * Picks a weight first, then the next instance with it.
 *
 * Each group earns its share of the picks that the groups before it pass on, and takes a pick when
 * it has earned a whole one. Credits start at random, so even the first pick follows the weights.
 */
function createWeightedRoundRobin(): Policy {
  const turns = new Map<number, { credit: number; readonly cursor: Cursor }>()
  return ({ groups }, { random }) => {
    if (turns.size > groups.length + WEIGHTS_KEPT) turns.clear()
    let remainingWeight = sumWeights(groups)
    for (let i = 0; ; i++) {
      const group = groups[i]!
      let turn = turns.get(group.weight)
      if (turn === undefined) {
        turn = { credit: random.next(), cursor: new Cursor() }
        turns.set(group.weight, turn)
      }
      if (i === groups.length - 1) return turn.cursor.next(group.targets, random)
      turn.credit += weightOf(group) / remainingWeight
      if (turn.credit >= 1) {
        turn.credit--
        return turn.cursor.next(group.targets, random)
      }
      remainingWeight -= weightOf(group)
    }
  }
}

function pickLeastPending({ targets }: Pool, { random, nowMs }: PickRequest): BalancerTarget {
  if (targets.size === 1) return targets.at(0)!
  const first = Math.floor(random.next() * targets.size)
  const other = Math.floor(random.next() * (targets.size - 1))
  const a = targets.at(first)!
  const b = targets.at(other < first ? other : other + 1)!
  const [latencyA, latencyB] = [a.latency.meanMs(nowMs), b.latency.meanMs(nowMs)]
  // An instance without measurements is assumed to be as fast as the other candidate.
  const load = (target: BalancerTarget, ms = latencyA ?? latencyB ?? UNKNOWN_LATENCY_MS) =>
    ((target.pendingRequests + 1) * ms) / target.weight
  return load(b, latencyB ?? latencyA) < load(a, latencyA ?? latencyB) ? b : a
}

function pickByKey(pool: Pool, { key }: PickRequest): BalancerTarget {
  const targets = pool.targets.toArray()
  if (key === undefined)
    throw invalidArgument("The policy 'consistent-hash' needs the option `key` in each pick().")
  const hash = xxh64(key)
  let [best, bestScore] = [targets[0]!, -1]
  for (const target of targets) {
    const score = rendezvousScore(target.hash, hash, target.weight)
    if (score > bestScore) [best, bestScore] = [target, score]
  }
  return best
}
