/** Turns `--user`, `--password` and `--auth-jwt-token` into the client's credentials. */

import type { Credentials, TokenCredentials } from '../../../client/index.js'
import type { GlobalOptions } from '../flags/global-options.js'

/** Splits `name:password` at the first colon. Returns undefined if there is no colon. */
export function splitCredentials(text: string): Credentials | undefined {
  const colon = text.indexOf(':')
  if (colon < 0) return undefined
  return { username: text.slice(0, colon), password: text.slice(colon + 1) }
}

/** Whether the flags name a user but no password. */
export function isPasswordMissing({ user, password, authJwtToken }: GlobalOptions): boolean {
  if (!user || password || authJwtToken) return false
  return splitCredentials(user) === undefined
}

/**
 * Returns the credentials, or false for none. As in etcdctl, a token takes precedence over a user,
 * and an empty name or password means that the client does not log in.
 */
export function toCredentials(options: GlobalOptions): Credentials | TokenCredentials | false {
  const { user = '', password, authJwtToken } = options
  if (authJwtToken) return { token: authJwtToken }
  const credentials = password ? { username: user, password } : splitCredentials(user)
  return credentials?.username && credentials.password ? credentials : false
}
