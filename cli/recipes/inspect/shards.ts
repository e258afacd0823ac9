/** `conclave shards`. */

import {
  countOf,
  formatShares,
  SHARD_PROBLEMS,
  type ShardsPage,
} from '../../../recipes/internal.js'
import type { Inspection, View } from './inspection.js'
import { describeFailure } from './locks.js'

/** Lists the sets, or shows one with the owners of its shards. */
export async function shards(inspection: Inspection): Promise<void> {
  const [{ inspector }, name] = [inspection, inspection.findName()]
  return inspection.show(async (page) => {
    if (name !== undefined) return describe(inspection, await inspector.shards(name, page))
    return inspection.toView(await inspector.shardSets(page), 'sets of shards', {
      NAME: (set) => set.name,
      SHARDS: ({ size }) => size,
      UNOWNED: ({ unowned }) => unowned,
      INSTANCES: ({ shares }) => shares.length,
      SHARES: formatShares,
      PROBLEMS: (set) => [...new Set(set.problems.map(({ kind }) => SHARD_PROBLEMS[kind]))].join(),
    })
  })
}

function describe(inspection: Inspection, page: ShardsPage): View {
  const { name, size, unowned, shares, problems } = page.set
  const view = inspection.toView(page, 'shards', {
    SHARD: (one) => one.name,
    OWNER: (one) => one.owner,
    TOKEN: (one) => one.fencingToken,
  })
  const table = inspection.tabulate(shares, {
    INSTANCE: (s) => s.instance,
    SHARDS: (s) => s.shards,
  })
  // One failure of each kind, if possible of a shard that is shown.
  const failures = [...Map.groupBy(problems, ({ kind }) => kind).values()].flatMap((same) => {
    const shown = same.find(({ shard }) => page.items.some((one) => one.name === shard)) ?? same[0]!
    return describeFailure({ name: shown.shard ?? name, failing: shown })
  })
  const head = `${name}: ${countOf(size, 'shard')}, ${unowned} without an owner`
  const lines = [head, ...(shares.length > 0 ? table : ['No instance runs it.'])]
  return { ...view, lines: [...lines, '', ...view.lines, ...failures] }
}
