/** Rendezvous hashing: assigns keys to members so that few keys move when members change. */

import { checkBytes, checkInteger, describeValue, invalidArgument } from '../../client/internal.js'
import { checkSegment } from '../core/checks/names.js'
import { type Hash64, xxh64, xxh64OfPair } from './xxh64.js'

/** A member that can own keys. */
export interface RendezvousMember {
  readonly id: string
  /** Share of the keys relative to the other members; greater than 0. Default: 1. */
  readonly weight?: number | undefined
}

/**
 * Ranks the members for any key. Member ids are hashed only once.
 *
 * Every member gets a score for the key, and the member with the highest score owns it:
 *
 *     draw  = XXH64(le64(XXH64(id)) ++ le64(XXH64(key)))      seed 0, UTF-8
 *     u     = (upper 53 bits of draw + 1/2) / 2^53            0 < u < 1
 *     score = -weight / ln(u)
 *
 * If scores are equal, the smaller id wins, compared by UTF-16 code units. A member's share of the
 * keys is its weight divided by the sum of all weights. If one member joins, leaves or changes its
 * weight, keys move only to or from that member.
 */
export class RendezvousOrder {
  readonly #members: readonly {
    readonly id: string
    readonly weight: number
    readonly hash: Hash64
  }[]

  /**
   * @param members ids, or members with weights, in any order.
   * @throws {ConclaveError} `invalid-argument`: an id is empty, contains `/` or occurs twice; a
   *   weight is not greater than 0.
   */
  constructor(members: Iterable<string | RendezvousMember>) {
    if (typeof Object(members)[Symbol.iterator] !== 'function')
      throw invalidArgument(`members must be iterable, not ${describeValue(members)}.`)
    const seen = new Set<string>()
    this.#members = Array.from(members, (member) => {
      const { id, weight = 1 } =
        typeof member === 'string' ? { id: member } : (Object(member) as RendezvousMember)
      checkSegment(id, 'The id of a member')
      if (seen.has(id)) throw invalidArgument(`The member id '${id}' occurs twice.`)
      seen.add(id)
      if (!(weight > 0 && weight < Number.POSITIVE_INFINITY))
        throw invalidArgument(
          `The weight of the member '${id}' must be greater than 0, not ${describeValue(weight)}.`,
        )
      return { id, weight, hash: xxh64(id) }
    })
  }

  /**
   * Returns the `n` members that own the key, first owner first. Fewer if there are not that many.
   */
  owners(key: string | Uint8Array, n = 1): string[] {
    checkBytes(key, 'key')
    checkInteger(n, 'The number of owners', 1)
    const keyHash = xxh64(key)
    if (n >= this.#members.length)
      return this.#members
        .map(({ id, weight, hash }) => ({ id, score: rendezvousScore(hash, keyHash, weight) }))
        .sort((a, b) => (isBefore(a.score, a.id, b) ? -1 : 1))
        .map(({ id }) => id)
    const best: { readonly id: string; readonly score: number }[] = []
    for (const { id, weight, hash } of this.#members) {
      const score = rendezvousScore(hash, keyHash, weight)
      let at = best.length
      while (at > 0 && isBefore(score, id, best[at - 1]!)) at--
      if (at >= n) continue
      best.splice(at, 0, { id, score })
      if (best.length > n) best.pop()
    }
    return best.map(({ id }) => id)
  }
}

/**
 * Returns the `n` members that own a key, first owner first; see {@link RendezvousOrder}.
 *
 * Test vectors for other implementations, with the members `a` and `b` of weight 1 and `c` of
 * weight 2:
 *
 * | key | XXH64 of the key | draw of a | draw of b | draw of c | order |
 * | --- | --- | --- | --- | --- | --- |
 * | customer/1 | d7e6715293d90d21 | f7cf51288fe1926d | d49449aa53cd893b | 5f8c4778a6d2a8f1 | a b c |
 * | customer/2 | de9455c4749c9933 | 8324a61ad0be4b33 | 4ca4391c081d9389 | 1bd2812dd7449013 | a c b |
 * | customer/3 | 48552caac2245a67 | eab5d712a62fc3cb | 54056258762c9bdb | ffaf692ab241474c | c a b |
 * | (empty) | ef46db3751d8e999 | d5fbecc28696d012 | b0782d9a8f55ae4c | 4d86fd4ab3eae929 | a b c |
 * | größe | e6bebd6647f502a5 | 6ade84afa9130d19 | aaa3dde8d3fc97f3 | 2c2e7eb2c1ce1fa5 | b a c |
 *
 * @example
 * rendezvous(['a', 'b', { id: 'big', weight: 3 }], 'customer/42', 2) // the owner and its successor
 *
 * @throws {ConclaveError} `invalid-argument`.
 */
export function rendezvous(
  members: Iterable<string | RendezvousMember>,
  key: string | Uint8Array,
  n = 1,
): string[] {
  return new RendezvousOrder(members).owners(key, n)
}

/**
 * Returns the score of a member for a key; see {@link RendezvousOrder}.
 *
 * @param weight greater than 0.
 */
export function rendezvousScore(member: Hash64, key: Hash64, weight: number): number {
  const { high, low } = xxh64OfPair(member, key)
  const u = (high * 2 ** 21 + (low >>> 11) + 0.5) / 2 ** 53
  return -weight / Math.log(u)
}

/** Whether a member with this score and id ranks before the other one. */
export function isBefore(score: number, id: string, other: { id: string; score: number }): boolean {
  return score > other.score || (score === other.score && id < other.id)
}
