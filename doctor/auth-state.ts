/** Finds out whether a cluster has authentication enabled. */

import type { Client, RequestOptions } from '../client/index.js'
import { Auth } from '../client/internal.js'
import { hasCode } from '../recipes/core/errors.js'

/** Asks the cluster. That a call succeeds proves nothing: a client certificate may name a user. */
export async function readAuthEnabled(client: Client, request: RequestOptions): Promise<boolean> {
  try {
    return await client.auth.status(request).then(
      ({ enabled }) => enabled,
      async (error: unknown) => {
        if (!hasCode(error, 'unimplemented')) throw error
        // etcd 3.4 says it only when it rejects a login.
        await client.rpc(Auth.authenticate, {}, { ...request, intent: 'read' })
        return true
      },
    )
  } catch (error) {
    if (hasCode(error, 'auth-state')) return false
    if (isRefusal(error)) return true
    throw error
  }
}

/** Whether a member has refused a request because of its user. */
export function isRefusal(error: unknown): boolean {
  return isLoginRefusal(error) || hasCode(error, 'permission-denied')
}

/** Whether a member has refused a request because its credentials are missing or wrong. */
export function isLoginRefusal(error: unknown): boolean {
  return hasCode(error, 'unauthenticated')
}
