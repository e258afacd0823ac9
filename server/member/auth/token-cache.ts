/** The tokens that a member remembers. They count as memory that their users hold. */

import type { ClientMemory, Holding } from '../isolation/client-memory.js'

/** Number of a user's tokens that one eviction drops, because it searches all tokens. */
const EVICTED_TOKENS_MAX = 32

/** A remembered token. */
export interface CachedToken {
  readonly username: string
  /** Estimate of its heap in bytes. */
  readonly heapBytes: number
}

/** Tokens by text, oldest first. A client whose token has been dropped logs in again. */
export class TokenCache<Token extends CachedToken> {
  readonly #memory: ClientMemory
  readonly #countMax: number
  readonly #tokens = new Map<string, Token>()
  readonly #holdings = new Map<string, Holding>()

  constructor(memory: ClientMemory, countMax: number) {
    this.#memory = memory
    this.#countMax = countMax
  }

  entries(): Iterable<[string, Token]> {
    return this.#tokens
  }

  get(text: string): Token | undefined {
    return this.#tokens.get(text)
  }

  /** Adds a token. If there are too many, drops the oldest one. */
  add(text: string, token: Token): void {
    this.delete(text)
    if (this.#tokens.size >= this.#countMax) this.delete(this.#tokens.keys().next().value!)
    this.#tokens.set(text, token)
    const user = token.username
    const holding =
      this.#holdings.get(user) ?? this.#memory.hold({ user, peer: '' }, () => this.#evict(user))
    this.#holdings.set(user, holding)
    holding.add(token.heapBytes)
  }

  /** Makes a token the newest one, under the same or another text. */
  renew(text: string, newText: string, token: Token): void {
    this.#tokens.delete(text)
    this.#tokens.set(newText, token)
  }

  delete(text: string): void {
    const token = this.#tokens.get(text)
    if (token === undefined) return
    this.#tokens.delete(text)
    const holding = this.#holdings.get(token.username)!
    holding.add(-token.heapBytes)
    if (holding.holder.bytes > 0) return
    holding.release()
    this.#holdings.delete(token.username)
  }

  clear(): void {
    this.#tokens.clear()
    for (const holding of this.#holdings.values()) holding.release()
    this.#holdings.clear()
  }

  #evict(user: string): void {
    let left = EVICTED_TOKENS_MAX
    for (const [text, { username }] of this.#tokens) {
      if (username !== user) continue
      this.delete(text)
      if (--left === 0) return
    }
  }
}
