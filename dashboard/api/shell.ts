/** Queries for the frame around the views: the settings, the kept history, and names to search. */

import { hasCode } from '../../recipes/core/errors.js'
import { type KeptHistory, readKeptHistory } from '../../recipes/inspect/kept-history.js'
import { Reader } from '../../recipes/inspect/reader.js'
import type { Context } from './context.js'
import { findInstances } from './instance-search.js'
import type { Params } from './params.js'
import { readRights } from './rights.js'

/** Names of each kind that the search offers. */
const NAMES_MAX = 12

const NO_HISTORY: KeptHistory = { firstRevision: 0, revision: 0, earliestMs: undefined }

function toStatus({ client, isLoggedIn, isReadOnly, prefix }: Context, history: KeptHistory) {
  const username = isLoggedIn ? client.username : undefined
  return { isReadOnly, prefix, username, endpoints: client.endpoints, history }
}

export const queries = {
  async status(context: Context) {
    const { client, prefix, request } = context
    return toStatus(context, await readKeptHistory(client, `${prefix}/`, request))
  },

  /** The status without the history, which cannot be read without a quorum, and the visitor's rights. */
  settings: async (context: Context) => ({
    ...toStatus(context, NO_HISTORY),
    ...(await readRights(context)),
  }),

  /** The time of the moment that is shown. */
  moment: async ({ nowMs }: Context) => ({ atMs: nowMs }),

  /** The first names of each kind that contain `filter`, and the one that it names. */
  async names({ client, inspector, prefix, read }: Context, params: Params) {
    const filter = params.findText('filter')
    const getters = {
      services: (name: string) =>
        inspector.instances(name, { ...read, limit: 1 }).then(() => ({ name })),
      locks: (name: string) => inspector.lock(name, read),
      leaders: (name: string) => inspector.leader(name, read),
      jobs: (name: string) => inspector.job(name, read),
      queues: (name: string) => inspector.queue(name, read),
    }
    const search = async (kind: keyof typeof getters) => {
      const { items, next } = await inspector[kind]({ ...read, filter, limit: NAMES_MAX })
      const names = new Set(items.map(({ name }) => name))
      try {
        if (filter && next) names.add((await getters[kind](filter)).name)
      } catch (error) {
        if (!hasCode(error, 'not-found') && !hasCode(error, 'invalid-argument')) throw error
      }
      return [...names].map((name) => ({ kind, name }))
    }
    const kinds = Object.keys(getters) as (keyof typeof getters)[]
    const [named, instances] = await Promise.all([
      Promise.all(kinds.map(search)),
      filter ? findInstances(new Reader(client, prefix, read), filter) : [],
    ])
    return [
      ...named.flat(),
      ...instances
        .slice(0, NAMES_MAX)
        .map(({ service, id }) => ({ kind: 'instances' as const, name: id, service })),
    ]
  },
}
