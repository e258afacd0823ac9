/** Finds what a visitor may change, so that the page can hide the other buttons. */

import { ConclaveError } from '../../client/index.js'
import { readAuthEnabled } from '../../doctor/auth-state.js'
import { hasCode } from '../../recipes/core/errors.js'
import { listGrantedSpans, type Span } from '../../recipes/inspect/key-spans.js'
import type { Context } from './context.js'

/** These requests need a quorum, and the page must open without one. */
const TIMEOUT_MS = 2_000

/** `writable` has the keys that the visitor may write, and is undefined if it may do everything. */
export async function readRights(context: Context) {
  try {
    return { areRightsKnown: true, writable: await findWritableSpans(context) }
  } catch (error) {
    if (!(error instanceof ConclaveError)) throw error
    // Asking again would not help a user who may not read its own roles.
    return { areRightsKnown: hasCode(error, 'permission-denied'), writable: undefined }
  }
}

async function findWritableSpans({
  client,
  isLoggedIn,
  request,
}: Context): Promise<Span[] | undefined> {
  const { auth, username } = client
  if (username === undefined) return undefined
  const options = { ...request, timeoutMs: TIMEOUT_MS }
  if (!isLoggedIn && !(await readAuthEnabled(client, options))) return undefined
  const { roles } = await auth.users.get(username, options)
  return roles.includes('root') ? undefined : listGrantedSpans(auth, roles, 'write', options)
}
