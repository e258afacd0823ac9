/** Queries for the frame around the views: the settings, the kept history, and names to search. */

import { readKeptHistory } from '../../recipes/inspect/kept-history.js'
import type { Context } from './context.js'

/** Names of each kind that the search offers. Others are found by their whole name. */
const NAMES_MAX = 200

export const queries = {
  async status({ client, request, isLoggedIn, isReadOnly, prefix }: Context) {
    const username = isLoggedIn ? client.username : undefined
    const history = await readKeptHistory(client, `${prefix}/`, request)
    return { isReadOnly, prefix, username, endpoints: client.endpoints, history }
  },

  /** The time of the moment that is shown. */
  moment: async ({ nowMs }: Context) => ({ atMs: nowMs }),

  async names({ inspector, read }: Context) {
    const page = { ...read, limit: NAMES_MAX }
    const kinds = ['services', 'locks', 'leaders', 'jobs', 'queues'] as const
    const lists = await Promise.all(kinds.map((kind) => inspector[kind](page)))
    return kinds.flatMap((kind, i) => lists[i]!.items.map(({ name }) => ({ kind, name })))
  },
}
