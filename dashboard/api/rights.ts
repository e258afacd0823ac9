/** Finds what a visitor may change, so that the page can hide the other buttons. */

import { ConclaveError } from '../../client/index.js'
import { hasCode } from '../../recipes/core/errors.js'
import { listGrantedSpans, type Span } from '../../recipes/inspect/key-spans.js'
import type { Context } from './context.js'

/** These requests need a quorum, and the page must open without one. */
const TIMEOUT_MS = 2_000

/** Returns the keys that the visitor may write. Undefined if it may do everything, or that is unknown. */
export async function findWritableSpans({
  client,
  isLoggedIn,
  request,
}: Context): Promise<Span[] | undefined> {
  const { auth, username } = client
  if (username === undefined) return undefined
  const options = { ...request, timeoutMs: TIMEOUT_MS }
  const isEnabled = () =>
    auth.status(options).then(
      ({ enabled }) => enabled,
      (error) => hasCode(error, 'permission-denied'),
    )
  try {
    if (!isLoggedIn && !(await isEnabled())) return undefined
    const { roles } = await auth.users.get(username, options)
    return roles.includes('root')
      ? undefined
      : await listGrantedSpans(auth, roles, 'write', options)
  } catch (error) {
    if (error instanceof ConclaveError) return undefined
    throw error
  }
}
