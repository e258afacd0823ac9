/** Lists the names of locks, leaders, sets of shards, services, jobs and queues for completion. */

import type { Client } from '../../../client/index.js'
import { Inspector } from '../../../recipes/internal.js'
import type { RecipeKind } from '../../completion/value-kinds.js'

/** Returns the first 200 names that contain the typed text, and the short forms of those that are unambiguous. */
export async function listRecipeNames(
  client: Client,
  kind: RecipeKind,
  { prefix, typed, signal }: { prefix: string | undefined; typed: string; signal: AbortSignal },
): Promise<string[]> {
  const inspector = new Inspector(client, prefix ? { prefix: prefix.replace(/\/+$/, '') } : {})
  const page = { limit: 200, filter: typed, signal }
  const lists = {
    lock: () => inspector.locks(page),
    leader: () => inspector.leaders(page),
    set: () => inspector.shardSets(page),
    service: () => inspector.services(page),
    group: () => inspector.cronGroups(page),
    job: () => inspector.jobs(page),
    queue: () => inspector.queues(page),
  }
  const { items } = await lists[kind]()
  const names = items.map(({ name }) => name)
  if (typed === '') return names
  const short = items.map((one) => {
    if ('job' in one) return one.job.name
    if (one.name === one.path) return one.name.slice(one.name.lastIndexOf('/') + 1)
    return kind === 'queue' ? one.name : one.name.slice(one.name.indexOf('/') + 1)
  })
  return [...names, ...short.filter((one) => short.indexOf(one) === short.lastIndexOf(one))]
}
