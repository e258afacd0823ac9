/** Queries and actions for locks, leaders and shards. */

import { ConclaveError } from '../../client/index.js'
import { hasCode } from '../../recipes/core/errors.js'
import { listTerms } from '../../recipes/inspect/lock-history.js'
import { Reader } from '../../recipes/inspect/reader.js'
import { listReleasedLocks, resolveFreeLock } from '../../recipes/inspect/released-locks.js'
import { type Context, findPageRevision, toPage } from './context.js'
import type { Params } from './params.js'

export const queries = {
  locks: (context: Context, params: Params) => context.inspector.locks(toPage(context, params)),

  leaders: (context: Context, params: Params) => context.inspector.leaders(toPage(context, params)),

  shardSets: (context: Context, params: Params) =>
    context.inspector.shardSets(toPage(context, params)),

  shards: (context: Context, params: Params) =>
    context.inspector.shards(params.text('name'), toPage(context, params)),

  /** A lock, or with `isLeader` an election. `held` is absent if it is free. */
  async lock(context: Context, params: Params) {
    const { client, inspector, read, prefix } = context
    const [name, kind] = [params.text('name'), params.flag('isLeader') ? 'leader' : 'lock'] as const
    try {
      const held = await inspector[kind](name, read)
      return { name: held.name, path: held.path, held }
    } catch (error) {
      if (!hasCode(error, 'not-found')) throw error
      const free = await resolveFreeLock(new Reader(client, prefix, read), kind, name)
      await checkReadable(context, free.path)
      return { ...free, held: undefined }
    }
  },

  /** The holders of the lock or election at `path`, newest first. */
  terms(context: Context, params: Params) {
    const { client, prefix, read } = context
    const revision = findPageRevision(context, params)
    return listTerms(new Reader(client, prefix, { ...read, revision }), params.text('path'))
  },

  releasedLocks: ({ client, prefix, read }: Context) =>
    listReleasedLocks(new Reader(client, prefix, read)),
}

export const actions = {
  /** The token keeps a holder that took over during the question from losing the lock. */
  async releaseLock(context: Context, params: Params) {
    const { inspector, request } = context
    const [path, fencingToken] = [params.text('path'), params.integer('fencingToken')]
    const [holder] = await inspector
      .releaseLock(`./${path}`, { ...request, fencingToken })
      .catch((error: unknown) => {
        if (hasCode(error, 'not-found')) return []
        throw error
      })
    if (holder !== undefined)
      return `Released '${path}' from the holder with token ${fencingToken}.`
    await checkReadable(context, path)
    throw new ConclaveError(
      'conflict',
      `Nothing was released: '${path}' no longer has a holder with token ${fencingToken}.`,
    )
  },
}

/** Throws for a user who may not read a lock, and so cannot know that it is free. */
async function checkReadable({ client, read }: Context, path: string): Promise<void> {
  await client.kv.getAll({ from: `${path}/`, to: `${path}/0` }, { ...read, countOnly: true })
}
