/**
 * JSON web tokens with the claims that etcd uses: `username`, `revision` and `exp`.
 *
 * A login needs no log entry, because every member with the key can verify the token. A member
 * verifies each signature once; later calls check only the time and the user.
 */

import { etcdErrors } from '../../../client/wire/etcd-errors.js'
import type { JwtClaims, JwtKeys } from '../../host/auth/jwt.js'
import { checkLogin } from '../../state/auth/apply-auth.js'
import { authErrors } from '../../state/auth/auth-errors.js'
import { type Caller, isRevoked } from '../../state/auth/authorize.js'
import { type CachedToken, TokenCache } from './token-cache.js'
import type { TokenProvider, TokenProviderOptions } from './token-provider.js'

/** Maximum number of verified tokens that are remembered. The oldest is dropped first. */
export const VERIFIED_TOKENS_MAX = 10_000

/** Maximum number of tokens that wait to be verified, and of those that wait to be signed. */
export const WAITING_TOKENS_MAX = 1_000

/** Maximum number of characters in a token. */
const TOKEN_LENGTH_MAX = 8_192

/** Heap of a verified token in bytes, without its text. */
const TOKEN_BYTES = 300

interface VerifiedToken {
  readonly caller: Caller
  /** Milliseconds since 1970. */
  readonly expiresAtMs: number
}

/** Issues and verifies the JSON web tokens of one member. */
export class JwtTokens implements TokenProvider {
  readonly #keys: JwtKeys
  readonly #options: TokenProviderOptions
  readonly #verified: TokenCache<VerifiedToken & CachedToken>
  readonly #verifying = new Map<string, Promise<Caller>>()
  #signingCount = 0

  constructor(keys: JwtKeys, options: TokenProviderOptions) {
    this.#keys = keys
    this.#options = options
    this.#verified = new TokenCache(options.memory, VERIFIED_TOKENS_MAX)
  }

  async issue(name: string, revision: number): Promise<string> {
    const { auth, clock, ttlMs } = this.#options
    const { sign } = this.#keys
    checkLogin(auth(), { name, revision })
    if (sign === undefined) throw authErrors.verifyOnly.error()
    if (this.#signingCount >= WAITING_TOKENS_MAX) throw etcdErrors.requestTooManyRequests.error()
    this.#signingCount++
    const exp = Math.floor((clock.wall() + ttlMs) / 1000)
    return sign({ exp, revision: auth().revision, username: name }).finally(() => {
      this.#signingCount--
    })
  }

  identify(token: string): Caller | Promise<Caller> {
    if (token.length > TOKEN_LENGTH_MAX) throw etcdErrors.invalidAuthToken.error()
    const verified = this.#verified.get(token)
    if (verified !== undefined) return this.#check(verified)
    let caller = this.#verifying.get(token)
    if (caller !== undefined) return caller
    if (this.#verifying.size >= WAITING_TOKENS_MAX) throw etcdErrors.requestTooManyRequests.error()
    caller = this.#verify(token).finally(() => this.#verifying.delete(token))
    this.#verifying.set(token, caller)
    return caller
  }

  async #verify(token: string): Promise<Caller> {
    const { auth, clock, readBarrier } = this.#options
    const verified = readClaims((await this.#keys.verify(token, clock.wall())) ?? {})
    if (verified === undefined) throw etcdErrors.invalidAuthToken.error()
    // The member that issued the token may know users and roles that this one does not know yet.
    if (verified.caller.revision > auth().revision) await readBarrier()
    const { username } = verified.caller
    this.#verified.add(token, { username, heapBytes: TOKEN_BYTES + token.length, ...verified })
    return this.#check(verified)
  }

  #check({ caller, expiresAtMs }: VerifiedToken): Caller {
    const { auth, clock } = this.#options
    if (clock.wall() >= expiresAtMs) throw etcdErrors.invalidAuthToken.error()
    if (isRevoked(auth(), caller)) throw etcdErrors.authOldRevision.error()
    return caller
  }
}

/** As in etcd, a token without `exp` never expires. */
function readClaims({ username, revision, exp }: JwtClaims): VerifiedToken | undefined {
  if (typeof username !== 'string' || typeof revision !== 'number' || revision < 0) return undefined
  const knownRevision = Math.min(Math.floor(revision), Number.MAX_SAFE_INTEGER)
  return {
    caller: { username, revision: username === '' ? 0 : knownRevision },
    expiresAtMs: typeof exp === 'number' ? exp * 1000 : Number.POSITIVE_INFINITY,
  }
}
