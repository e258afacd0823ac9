/** The interface that all types of tokens implement. */

import type { Clock } from '../../../client/host/clock.js'
import { etcdErrors } from '../../../client/wire/etcd-errors.js'
import type { AppliedLogin } from '../../state/applied.js'
import type { AuthStore } from '../../state/auth/auth-store.js'
import type { Caller } from '../../state/auth/authorize.js'
import type { ClientMemory } from '../isolation/client-memory.js'

/** Issues tokens, and finds their users. */
export interface TokenProvider {
  /**
   * Returns a token for a user whose password was right at an auth revision.
   *
   * @throws authNotEnabled, authFailed, authOldRevision (the password has changed since then)
   */
  issue(name: string, revision: number): Promise<string>
  /**
   * Returns the caller that a token belongs to. Does not wait if the token has been used before.
   *
   * @throws invalidAuthToken, authOldRevision, requestTooManyRequests
   */
  identify(token: string): Caller | Promise<Caller>
  /** Called when the log entry of a login has been applied. */
  onLogin?(login: AppliedLogin): void
  /** Called when a snapshot has replaced the state. */
  onSnapshotInstalled?(): void
  /** Called when authentication has been disabled. */
  clear?(): void
}

/** Options that all token providers need. */
export interface TokenProviderOptions {
  readonly clock: Clock
  readonly memory: ClientMemory
  readonly auth: () => AuthStore
  readonly readBarrier: () => Promise<void>
  /** Time in milliseconds after which a token expires. */
  readonly ttlMs: number
}

/** Rejects all logins and tokens, like etcd with an empty `--auth-token`. */
export const NO_TOKENS: TokenProvider = {
  issue: () => Promise.reject(etcdErrors.authFailed.error()),
  identify() {
    throw etcdErrors.invalidAuthToken.error()
  },
}
