/**
 * Simple tokens, like those of etcd: random text that each member keeps in memory.
 *
 * All members learn the digest of a token from the log entry of its login. A token expires on a
 * member that has not received it for some time, and when the member restarts.
 */

import { createHash } from 'node:crypto'
import { type Random, randomLetters } from '../../../client/host/random.js'
import type { Init } from '../../../client/wire/codec.js'
import { etcdErrors } from '../../../client/wire/etcd-errors.js'
import type { Command, Login } from '../../../client/wire/generated/command.js'
import type { AuthenticateResponse } from '../../../client/wire/generated/rpc.js'
import { SIMPLE_TOKENS_MAX } from '../../config/limits.js'
import type { AppliedLogin } from '../../state/applied.js'
import { checkLogin, formatToken } from '../../state/auth/apply-auth.js'
import type { Caller } from '../../state/auth/authorize.js'
import { type CachedToken, TokenCache } from './token-cache.js'
import type { TokenProvider, TokenProviderOptions } from './token-provider.js'

/** Options for {@link SimpleTokens}. Each use of a token restarts its `ttlMs`. */
export interface SimpleTokensOptions extends TokenProviderOptions {
  readonly random: Random
  readonly appliedIndex: () => number
  /** Proposes a command. Rejects with etcd's errors. */
  readonly propose: (command: Init<Command>) => Promise<unknown>
}

/** Length of the random part of a token, as in etcd. */
const TOKEN_LETTERS = 16

/** Heap of a token in bytes, without the name of its user. */
const TOKEN_BYTES = 450

interface Token extends CachedToken {
  readonly login: AppliedLogin
  expiresAtMs: number
}

/** The tokens that one member accepts. */
export class SimpleTokens implements TokenProvider {
  readonly #options: SimpleTokensOptions
  /** By digest until their first use, then by text. The tokens that expire first come first. */
  readonly #tokens: TokenCache<Token>
  readonly #snapshotListeners = new Set<() => void>()

  constructor(options: SimpleTokensOptions) {
    this.#options = options
    this.#tokens = new TokenCache(options.memory, SIMPLE_TOKENS_MAX)
  }

  async issue(name: string, revision: number): Promise<string> {
    const { random, propose } = this.#options
    const letters = randomLetters(random, TOKEN_LETTERS)
    const login = { name, tokenPrefix: toDigest(letters), revision }
    let onSnapshot!: () => void
    try {
      const response = (await new Promise<unknown>((resolve, reject) => {
        onSnapshot = () => resolve(undefined)
        this.#snapshotListeners.add(onSnapshot)
        propose({ auth: { login } }).then(resolve, reject)
      })) as AuthenticateResponse | undefined
      return (response?.token ?? this.#issueLocally(login)).replace(login.tokenPrefix, letters)
    } finally {
      this.#snapshotListeners.delete(onSnapshot)
    }
  }

  /** Completes the waiting logins. This member never applies the entries that a snapshot covers. */
  onSnapshotInstalled(): void {
    for (const listener of this.#snapshotListeners) listener()
  }

  identify(token: string): Caller | Promise<Caller> {
    const caller = this.#findCaller(token)
    if (caller !== undefined) return caller
    if (this.#isFromFuture(token)) return this.#identifyLater(token)
    throw etcdErrors.invalidAuthToken.error()
  }

  /** Adds the token of a login. If there are too many tokens, drops the least recently used one. */
  onLogin(login: AppliedLogin): void {
    this.#dropExpired()
    this.#tokens.add(login.token, {
      username: login.username,
      heapBytes: TOKEN_BYTES + login.username.length,
      login,
      expiresAtMs: this.#options.clock.now() + this.#options.ttlMs,
    })
  }

  clear(): void {
    this.#tokens.clear()
  }

  /**
   * Issues a token for this member alone; on another, the client logs in again. A second proposal
   * would not help a member that gets one snapshot after another.
   */
  #issueLocally(login: Login): string {
    const { auth, appliedIndex } = this.#options
    checkLogin(auth(), login)
    const token = formatToken(login, appliedIndex())
    this.onLogin({ username: login.name, token, revision: auth().revision })
    return token
  }

  #findCaller(token: string): Caller | undefined {
    const { auth } = this.#options
    const login = this.#renew(token)
    if (login === undefined) return undefined
    const { username } = login
    const user = auth().findUser(username)
    const isValid = user !== undefined && login.revision >= user.revision
    return isValid ? { username, revision: auth().revision } : undefined
  }

  /** Whether the log entry of a token's login has not been applied yet. */
  #isFromFuture(token: string): boolean {
    const [, index] = /^[A-Za-z]+\.(\d+)$/.exec(token) ?? []
    return index !== undefined && Number(index) > this.#options.appliedIndex()
  }

  async #identifyLater(token: string): Promise<Caller> {
    await this.#options.readBarrier()
    const caller = this.#findCaller(token)
    if (caller === undefined) throw etcdErrors.invalidAuthToken.error()
    return caller
  }

  /** Returns the login that a token belongs to, and renews the token. */
  #renew(text: string): AppliedLogin | undefined {
    this.#dropExpired()
    const key = this.#tokens.get(text) ? text : toDigest(text)
    const token = this.#tokens.get(key)
    // The digest, which can be read from the log, is not a valid token.
    if (token === undefined || token.login.token === text) return undefined
    token.expiresAtMs = this.#options.clock.now() + this.#options.ttlMs
    this.#tokens.renew(key, text, token)
    return token.login
  }

  #dropExpired(): void {
    const now = this.#options.clock.now()
    for (const [text, { expiresAtMs }] of this.#tokens.entries()) {
      if (expiresAtMs > now) break
      this.#tokens.delete(text)
    }
  }
}

/** Replaces the random part of a token with its SHA-256. */
function toDigest(token: string): string {
  return token.replace(/^[^.]*/, (letters) => createHash('sha256').update(letters).digest('hex'))
}
