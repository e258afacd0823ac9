/**
 * Decides how many shards each member has, and which free ones it takes.
 *
 * Every member computes this from its own copy of the set. Taking or giving up shards as decided here
 * changes no quota, so copies with the same shards and members agree, however old their owners are.
 */

import type { ShardView } from './shard-view.js'

type State = Pick<ShardView, 'shards' | 'members' | 'counts' | 'free'>

/** Returns even shares by lease. The remainder stays where it is, or else goes to the oldest members. */
export function computeQuotas({ shards, members, counts }: State): Map<bigint, number> {
  const even = Math.floor(shards.size / members.size)
  const hasMore = (lease: bigint) => Number((counts.get(lease) ?? 0) > even)
  const order = [...members].sort(
    ([a, aJoin], [b, bJoin]) => hasMore(b) - hasMore(a) || aJoin - bJoin,
  )
  return new Map(order.map(([lease], i) => [lease, even + Number(i < shards.size % members.size)]))
}

/** Returns the leases that exceed their quotas, each with the number of shards that it has too many. */
export function listSurpluses(state: State): (readonly [lease: bigint, surplus: number])[] {
  return [...computeQuotas(state)]
    .map(([lease, quota]) => [lease, (state.counts.get(lease) ?? 0) - quota] as const)
    .filter(([, surplus]) => surplus > 0)
}

/** Returns the free shards for a member. Each member has its own part of them, so claims rarely collide. */
export function chooseFree(state: State, lease: bigint): string[] {
  if (state.free.size === 0) return []
  let from = 0
  for (const [member, quota] of computeQuotas(state)) {
    const lack = Math.max(0, quota - (state.counts.get(member) ?? 0))
    if (member === lease && lack > 0) return [...state.free].sort().slice(from, from + lack)
    from += lack
  }
  return []
}
