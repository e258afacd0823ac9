/** Sets of shards. */

import { nothing, rows } from '../row.js'
import type { Scene } from '../scene.js'

const addAll = (s: Scene) => s.other.app.shards(s.name).add(s.ids)
const addSets = (s: Scene) => s.each((id) => s.other.app.shards(id).add(['a']))

/** Runs a set, and resolves with its only term. */
async function own(s: Scene) {
  const shards = s.app.shards(s.name)
  await shards.add(['a'])
  shards.run(nothing)
  return s.until(() => shards.owned('a'))
}

export const SHARD_ROWS = [
  ...rows('Coordinator', 'local', nothing, { shards: (_, c) => c.app.shards(c.id) }),
  ...rows('Shards', 'writes timeoutMs', nothing, {
    add: (_, c) => c.app.shards(c.name).add([c.id], c.options),
  }),
  ...rows('Shards', 'writes timeoutMs', addAll, {
    remove: (_, c) => c.app.shards(c.name).remove([c.id], c.options),
  }),
  ...rows('Shards', 'reads timeoutMs', addAll, {
    list: (_, c) => c.app.shards(c.name).list(c.options),
  }),
  ...rows('Shards', 'writes handler', addSets, {
    run: (_, c) => c.app.shards(c.id).run(c.callback),
  }),
  ...rows('Shards', 'local', own, { owned: (_, c) => c.app.shards(c.name).owned('a') }),
  ...rows('ShardTerm', 'local', own, { guard: (term) => term.guard() }),
]
