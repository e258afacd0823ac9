/** Queries for the frame around the views: the settings, the kept history, and names to search. */

import { type KeptHistory, readKeptHistory } from '../../recipes/inspect/kept-history.js'
import type { Context } from './context.js'
import { findWritableSpans } from './rights.js'

/** Names of each kind that the search offers. Others are found by their whole name. */
const NAMES_MAX = 200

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
    writable: await findWritableSpans(context),
  }),

  /** The time of the moment that is shown. */
  moment: async ({ nowMs }: Context) => ({ atMs: nowMs }),

  async names({ inspector, read }: Context) {
    const page = { ...read, limit: NAMES_MAX }
    const kinds = ['services', 'locks', 'leaders', 'jobs', 'queues'] as const
    const lists = await Promise.all(kinds.map((kind) => inspector[kind](page)))
    return kinds.flatMap((kind, i) => lists[i]!.items.map(({ name }) => ({ kind, name })))
  },
}
