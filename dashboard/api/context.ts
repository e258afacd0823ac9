/** What a query or action works with: the visitor's client, and the moment that it shows. */

import type { Client, RequestOptions } from '../../client/index.js'
import { invalidArgument } from '../../client/internal.js'
import { Inspector } from '../../recipes/inspect/inspector.js'
import { findRevisionAt } from '../../recipes/inspect/kept-history.js'
import type { Params } from './params.js'
import type { SharedReads } from './queues/shared-reads.js'

/** Timeout of each request to the cluster. */
export const REQUEST_TIMEOUT_MS = 5_000

/** By how much the clocks of dashboards and members may differ. */
const SKEW_MS_MAX = 60_000

/** The options of the dashboard that calls need, and what its visitors share. */
export interface Settings {
  readonly isReadOnly: boolean
  readonly prefix: string
  readonly sharedReads: SharedReads
}

/** The sender of a call. */
export interface Visitor {
  readonly client: Client
  readonly isLoggedIn: boolean
}

/** The context of one call. */
export interface Context extends Visitor, Settings {
  readonly inspector: Inspector
  /** Options for every request to the cluster. */
  readonly request: RequestOptions
  /** The same, with the `revision` to show if the visitor looks back. */
  readonly read: RequestOptions & { readonly revision?: number }
  /** The time to show, in milliseconds since 1970. The present if a revision's time is unknown. */
  readonly nowMs: number
}

/** A query or an action. Its result goes to the page as JSON. */
export type Call = (context: Context, params: Params) => Promise<unknown>

/** Creates the context for the parameter `rev` (a revision) or `at` (a time), or for the present. */
export async function createContext(
  visitor: Visitor,
  settings: Settings,
  params: Params,
  signal: AbortSignal | undefined,
): Promise<Context> {
  const { client } = visitor
  const request = { timeoutMs: REQUEST_TIMEOUT_MS, ...(signal && { signal }) }
  let revision = params.findInteger('rev')
  let timeMs = params.findInteger('at')
  if (revision !== undefined) [timeMs] = await client.maintenance.revisionTimes([revision], request)
  else if (timeMs !== undefined) {
    checkPast(client, timeMs, 'The time to show')
    revision = await findRevisionAt(client, timeMs, request)
  }
  return {
    ...visitor,
    ...settings,
    inspector: new Inspector(client, { prefix: settings.prefix }),
    request,
    read: { ...request, ...(revision !== undefined && { revision }) },
    nowMs: timeMs ?? client.clock.wall(),
  }
}

/** @throws {ConclaveError} `invalid-argument`: the time is in the future. */
export function checkPast(client: Client, timeMs: number, subject: string): void {
  if (timeMs > client.clock.wall() + SKEW_MS_MAX)
    throw invalidArgument(`${subject} is in the future. Choose a past time.`)
}

/** Returns the options for the page of a list that the parameters `after` and `filter` name. */
export function toPage({ read }: Context, params: Params) {
  return { ...read, after: params.findText('after'), filter: params.findText('filter') }
}

/** Returns the revision at which a page of a history starts: `before`, but not after the moment shown. */
export function findPageRevision({ read }: Context, params: Params): number | undefined {
  const before = params.findInteger('before')
  return before === undefined ? read.revision : Math.min(before, read.revision ?? before)
}
