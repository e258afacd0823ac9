/** The auth token that a client sends with its calls. */

import { type BackoffBounds, computeBackoffMs } from '../backoff.js'
import type { Random } from '../host/random.js'
import type { RpcError } from '../wire/status.js'

/** Time between logins whose password is refused. It is short, since calls wait for the next one. */
const LOGIN_BACKOFF: BackoffBounds = { minMs: 50, maxMs: 250 }

/** The last login, if its password was refused. */
export interface RefusedLogin {
  readonly error: RpcError
  /** Number of refusals in a row. */
  readonly count: number
  /** Earliest time for the next login, in monotonic milliseconds. */
  readonly retryAtMs: number
}

/** User name and password. */
export interface Credentials {
  readonly username: string
  readonly password: string
}

/** Auth token. Tokens are compared by identity, not by text. */
export interface Token {
  /** Undefined if authentication is disabled. */
  readonly text: string | undefined
}

/** Holds the token that all of a client's endpoints share, until a server rejects it. */
export class Tokens {
  readonly credentials: Credentials
  #current: Token | undefined
  #refusedLogin: RefusedLogin | undefined

  constructor(credentials: Credentials) {
    this.credentials = credentials
  }

  /** Current token; undefined if one must be requested. */
  get current(): Token | undefined {
    return this.#current
  }

  get refusedLogin(): RefusedLogin | undefined {
    return this.#refusedLogin
  }

  /** Delays the next login, because a server has refused the password. */
  recordRefusal(error: RpcError, nowMs: number, random: Random): void {
    const count = this.#refusedLogin?.count ?? 0
    const retryAtMs = nowMs + computeBackoffMs(LOGIN_BACKOFF, count, 'half', random)
    this.#refusedLogin = { error, count: count + 1, retryAtMs }
  }

  /** Stores a new token. */
  setCurrent(text: string | undefined): Token {
    this.#refusedLogin = undefined
    this.#current = { text }
    return this.#current
  }

  /** Discards a token that a server has rejected. Has no effect if it has already been replaced. */
  invalidate(token: Token | undefined): void {
    if (this.#current === token) this.#current = undefined
  }
}
