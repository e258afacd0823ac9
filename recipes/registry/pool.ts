/** The targets that a load-balancing policy picks from, sorted by id and grouped by weight. */

import { compareStrings, findFirst, SortedList } from '../core/sorted-list.js'
import type { BalancerTarget } from './balancer-target.js'
import { type InstancePreference, matches } from './preferences.js'

/** Targets sorted by id. */
export type TargetList = SortedList<BalancerTarget>

/** Targets of equal weight. */
export interface WeightGroup {
  /** Weight of each target. */
  readonly weight: number
  readonly targets: TargetList
}

/** Upper bound on the entries of `prefer` for which a pool or a balancer keeps state. */
export const PREFERENCES_KEPT = 1_000

/** A set of targets. The weight of a target must not change while it is in a pool. */
export class Pool {
  readonly targets = createTargetList()
  readonly #groups: WeightGroup[] = []
  /** The results of {@link select} since the last change. */
  readonly #selections = new Map<string, Pool>()

  get size(): number {
    return this.targets.size
  }

  /** Targets grouped by weight, lowest weight first. No group is empty. */
  get groups(): readonly WeightGroup[] {
    return this.#groups
  }

  /** Returns the targets that match an entry of `prefer`. @param id is the same for equal entries. */
  select(preference: InstancePreference, id: string): Pool {
    let selection = this.#selections.get(id)
    if (selection !== undefined) return selection
    selection = new Pool()
    for (const target of this.targets.toArray())
      if (matches(target.instance, preference)) selection.add(target)
    if (this.#selections.size >= PREFERENCES_KEPT) this.#selections.clear()
    this.#selections.set(id, selection)
    return selection
  }

  add(target: BalancerTarget): void {
    this.#selections.clear()
    const { weight } = target
    const index = this.#findGroup(weight)
    if (this.#groups[index]?.weight !== weight)
      this.#groups.splice(index, 0, { weight, targets: createTargetList() })
    this.#groups[index]!.targets.add(target)
    this.targets.add(target)
  }

  /** Deletes a target, which must be in the pool. */
  delete(target: BalancerTarget): void {
    this.#selections.clear()
    const index = this.#findGroup(target.weight)
    const { targets } = this.#groups[index]!
    targets.delete(target)
    if (targets.size === 0) this.#groups.splice(index, 1)
    this.targets.delete(target)
  }

  /** Returns the index at which the group with this weight is, or belongs. */
  #findGroup(weight: number): number {
    return findFirst(this.#groups, (group) => group.weight >= weight)
  }
}

function createTargetList(): TargetList {
  return new SortedList((a, b) => compareStrings(a.instance.id, b.instance.id))
}
