/** The auth token that a client sends with its calls. */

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

  constructor(credentials: Credentials) {
    this.credentials = credentials
  }

  /** Current token; undefined if one must be requested. */
  get current(): Token | undefined {
    return this.#current
  }

  /** Stores a new token. */
  setCurrent(text: string | undefined): Token {
    this.#current = { text }
    return this.#current
  }

  /** Discards a token that a server has rejected. Has no effect if it has already been replaced. */
  invalidate(token: Token | undefined): void {
    if (this.#current === token) this.#current = undefined
  }
}
