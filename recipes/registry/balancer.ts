/**
 * Picks an instance for each request, and learns from the results.
 *
 * It picks from the first of these groups that has an instance that is not excluded:
 *
 * 1. `up` with a weight above 0, neither ejected nor unhealthy;
 * 2. `up` with weight 0, neither ejected nor unhealthy;
 * 3. all of these, including ejected and unhealthy ones.
 *
 * `prefer` narrows group 1 or 2. A change moves one instance between the groups, so only the first
 * pick with `prefer` after a change examines all instances.
 */

import { type Clock, ConclaveError, type Random } from '../../client/index.js'
import {
  checkBoolean,
  checkOptions,
  checkString,
  describeValue,
  invalidArgument,
  type OptionTable,
} from '../../client/internal.js'
import { compareStrings, SortedList } from '../core/sorted-list.js'
import { BalancerTarget } from './balancer-target.js'
import {
  Ejection,
  type EjectionOptions,
  type EjectionRules,
  resolveEjectionRules,
} from './ejection.js'
import { hasSameAddress, type Instance } from './instance.js'
import { PickedInstance, type PickListener } from './picked.js'
import { createPolicy, type PickPolicy, type Policy } from './policies.js'
import { Pool, PREFERENCES_KEPT } from './pool.js'
import type { Preferences } from './preferences.js'
import { ResponseHistory } from './response-history.js'

/** How instances are picked. */
export interface BalancerOptions {
  /** Load-balancing policy. Default: `weighted-round-robin`. */
  readonly policy?: PickPolicy | undefined
  /**
   * Settings of the circuit breaker, which avoids an instance after failures: `failures`,
   * `backoffMinMs`, `backoffMaxMs` and `shareMax`. False turns it off.
   */
  readonly ejection?: EjectionOptions | false | undefined
  /**
   * Whether `draining` instances are picked if no other one is available. Default: false.
   *
   * They are then treated like `up` instances with weight 0, so a service whose instances all drain
   * keeps getting requests.
   */
  readonly pickDraining?: boolean | undefined
}

/** Options for picking an instance. */
export interface PickOptions {
  /** Key for the policy `consistent-hash`: requests with the same key go to the same instance. */
  readonly key?: string | undefined
  /** Ids of instances to skip, such as those that have already failed. */
  readonly exclude?: Iterable<string> | undefined
}

export const PICK_OPTIONS: OptionTable<PickOptions> = { key: true, exclude: true }

/** What a balancer needs from its owner. */
export interface BalancerDependencies {
  readonly clock: Clock
  readonly random: Random
  /** Called when an instance has refused the connection of a call. */
  readonly onRefused?: PickListener['onRefused']
}

/** Balances the requests that are sent through one view of a service. */
export class Balancer {
  readonly #deps: BalancerDependencies
  readonly #description: string
  readonly #policy: Policy
  readonly #policyName: PickPolicy
  /** A policy for each entry of `prefer`, since a shared turn would skip instances. */
  readonly #policies = new Map<string, Policy>()
  readonly #rules: EjectionRules
  readonly #pickDraining: boolean
  /** Targets that may be picked, by id. */
  readonly #byId = new Map<string, BalancerTarget>()
  /** Groups 1, 2 and 3. */
  readonly #preferred = new Pool()
  readonly #fallback = new Pool()
  readonly #all = new Pool()
  /** Targets that are ejected, or on trial after an ejection. */
  readonly #ejected = new Set<BalancerTarget>()
  /** Ejected targets that are not available yet. The first one to return is first. */
  readonly #returning = new SortedList<BalancerTarget>(
    (a, b) => a.returnsAtMs! - b.returnsAtMs! || compareStrings(a.instance.id, b.instance.id),
  )
  readonly #pickListener: PickListener

  /**
   * @param label names the service in errors, as in "the service 'orders'".
   * @throws {ConclaveError} `invalid-argument`.
   */
  constructor(deps: BalancerDependencies, label: string, options: BalancerOptions = {}) {
    const { policy = 'weighted-round-robin', ejection = {}, pickDraining = false } = options
    checkBoolean(pickDraining, 'pickDraining')
    this.#deps = deps
    this.#description = label
    this.#policy = createPolicy(policy)
    this.#policyName = policy
    this.#rules = resolveEjectionRules(ejection === false ? { shareMax: 0 } : ejection)
    this.#pickDraining = pickDraining
    this.#pickListener = {
      clock: deps.clock,
      responses: new ResponseHistory(),
      onRefused: deps.onRefused ?? (() => {}),
      onTargetChange: (target) => {
        if (target.ejection.isEjected || this.#ejected.has(target)) this.#regroup(target)
      },
      canEject: () => this.#ejected.size + 1 <= this.#all.size * this.#rules.shareMax,
    }
  }

  /** Number of instances that may be picked. */
  get size(): number {
    return this.#byId.size
  }

  /** Whether the status of an instance allows it to be picked. */
  mayPick({ status }: Instance): boolean {
    return status === 'up' || (status === 'draining' && this.#pickDraining)
  }

  /** Adds or updates an instance. Its state is kept as long as its address stays the same. */
  put(instance: Instance): void {
    const known = this.#byId.get(instance.id)
    this.remove(instance.id)
    if (!this.mayPick(instance)) return
    const target =
      known !== undefined && hasSameAddress(known.instance, instance)
        ? known
        : new BalancerTarget(instance, new Ejection(this.#rules, this.#deps.random))
    target.instance = instance
    this.#add(target)
  }

  /** Removes an instance and its state. Returns whether the balancer had it. */
  remove(id: string): boolean {
    const target = this.#byId.get(id)
    if (target === undefined) return false
    this.#byId.delete(id)
    this.#all.delete(target)
    this.#leaveGroups(target)
    return true
  }

  /**
   * Picks an instance.
   *
   * @throws {ConclaveError} `unavailable`: there is none; `invalid-argument`: an option is invalid,
   *   or the policy needs a key.
   */
  pick(options: PickOptions = {}, prefer: Preferences = []): PickedInstance {
    checkOptions(options, PICK_OPTIONS)
    const { key, exclude = NO_IDS } = options
    checkPickOptions(key, exclude)
    const excluded = this.#findTargets(exclude)
    if (excluded.length === this.size) {
      const why = this.size === 0 ? 'none is registered and up' : 'all are excluded'
      throw new ConclaveError(
        'unavailable',
        `No instance of ${this.#description} is available: ${why}.`,
      )
    }
    for (const { instance } of excluded) this.remove(instance.id)
    try {
      return new PickedInstance(this.#chooseTarget(key, prefer), this.#pickListener)
    } finally {
      for (const target of excluded) this.#add(target)
    }
  }

  /**
   * Records the result of a health check. An unhealthy instance is avoided until a later check
   * succeeds.
   */
  report(id: string, healthy: boolean): void {
    const target = this.#byId.get(id)
    if (target === undefined || target.isHealthy === healthy) return
    target.isHealthy = healthy
    this.#regroup(target)
  }

  /** Instances that are `up` with a weight above 0; if there are none, all that may be picked. */
  get pickable(): Instance[] {
    const all = this.#all.targets.toArray()
    const preferred = all.filter(({ isPreferred }) => isPreferred)
    return (preferred.length > 0 ? preferred : all).map(({ instance }) => instance)
  }

  /** Ids of the instances that are ejected, unhealthy, or on trial after an ejection. */
  get ejected(): string[] {
    const avoided = this.#all.targets.toArray().filter(({ isAvoided }) => isAvoided)
    return avoided.map(({ instance }) => instance.id)
  }

  #findTargets(ids: Iterable<string>): BalancerTarget[] {
    return ids === NO_IDS ? [] : [...new Set(ids)].flatMap((id) => this.#byId.get(id) ?? [])
  }

  #chooseTarget(key: string | undefined, prefer: Preferences): BalancerTarget {
    const { clock, random } = this.#deps
    const nowMs = clock.now()
    while (this.#returning.size > 0 && this.#returning.at(0)!.returnsAtMs! <= nowMs)
      this.#regroup(this.#returning.at(0)!)
    const available = this.#preferred.size > 0 ? this.#preferred : this.#fallback
    const request = { random, nowMs, key }
    for (const preference of prefer) {
      const id = JSON.stringify([preference.version, preference.metadata])
      const matching = available.select(preference, id)
      if (matching.size === 0) continue
      if (this.#policies.size >= PREFERENCES_KEPT) this.#policies.clear()
      if (!this.#policies.has(id)) this.#policies.set(id, createPolicy(this.#policyName))
      return this.#policies.get(id)!(matching, request)
    }
    return this.#policy(available.size > 0 ? available : this.#all, request)
  }

  #add(target: BalancerTarget): void {
    this.#byId.set(target.instance.id, target)
    this.#all.add(target)
    this.#regroup(target)
  }

  /** Moves a target to the groups that match its state. */
  #regroup(target: BalancerTarget): void {
    // The instance may have been removed before a request to it finished.
    if (this.#byId.get(target.instance.id) !== target) return
    this.#leaveGroups(target)
    const { ejection, isHealthy, isPreferred } = target
    if (ejection.isEjected) this.#ejected.add(target)
    target.returnsAtMs = ejection.availableAtMs(this.#deps.clock.now())
    if (target.returnsAtMs !== undefined) this.#returning.add(target)
    else if (isHealthy) {
      const pool = isPreferred ? this.#preferred : this.#fallback
      pool.add(target)
      target.pool = pool
    }
  }

  #leaveGroups(target: BalancerTarget): void {
    target.pool?.delete(target)
    target.pool = undefined
    if (target.returnsAtMs !== undefined) this.#returning.delete(target)
    target.returnsAtMs = undefined
    this.#ejected.delete(target)
  }
}

const NO_IDS: readonly string[] = []

/** @throws {ConclaveError} `invalid-argument`. */
function checkPickOptions(key: unknown, exclude: unknown): void {
  if (key !== undefined) checkString(key, 'key')
  if (typeof exclude !== 'object' || exclude === null || !(Symbol.iterator in exclude))
    throw invalidArgument(`exclude must be a list of ids, not ${describeValue(exclude)}.`)
}
