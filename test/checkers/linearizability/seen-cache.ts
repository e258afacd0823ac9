/**
 * Caches sets of placed calls with the states in which they were tried.
 *
 * Calls without an output are optional. If no valid order continues from a position, none continues
 * from the same position with more optional calls placed, because fewer of them are left to explain
 * later outputs.
 */

/** Size in words at which the cache is cleared. */
const WORDS_MAX = 1 << 25

/** A set of call numbers with an incremental hash. */
export class PlacedCalls {
  readonly words: Uint32Array
  #hash = 0

  constructor(size: number) {
    this.words = new Uint32Array((size + 31) >>> 5)
  }

  /** Depends only on the calls in the set, not on their order. */
  get hash(): number {
    return this.#hash
  }

  /** Whether the set contains a call. */
  has(call: number): boolean {
    return (this.words[call >>> 5]! & (1 << (call & 31))) !== 0
  }

  /** Adds a call that is not in the set. */
  add(call: number): void {
    this.#flip(call)
  }

  /** Removes a call that is in the set. */
  delete(call: number): void {
    this.#flip(call)
  }

  #flip(call: number): void {
    this.words[call >>> 5]! ^= 1 << (call & 31)
    this.#hash ^= scatter(call + 1)
  }
}

/** A position in the search. */
export interface Position<State> {
  /** Placed calls with an output. */
  readonly ending: PlacedCalls
  /** Placed calls without an output. */
  readonly endless: PlacedCalls
  /** Possible states of the object. */
  readonly states: readonly State[]
  /** Equal for equal states. */
  readonly statesHash: number
}

interface Seen<State> {
  readonly ending: Uint32Array
  readonly endless: Uint32Array
  readonly states: readonly State[]
}

/** A bounded cache of failed positions. Dropping entries costs time, not correctness. */
export class SeenCache<State> {
  readonly #same: (a: readonly State[], b: readonly State[]) => boolean
  readonly #wordsMax: number
  readonly #seen = new Map<number, Seen<State>[]>()
  #words = 0

  /**
   * @param same whether two sets of states are equal.
   * @param wordsMax size of the cache in 32-bit words. A set of calls takes one word for every 32
   *   calls. Default 2^25 words (128 MiB).
   */
  constructor(
    same: (a: readonly State[], b: readonly State[]) => boolean,
    wordsMax: number = WORDS_MAX,
  ) {
    this.#same = same
    this.#wordsMax = wordsMax
  }

  /**
   * Adds a position. @returns false if the cache already has the same position, or one with fewer
   * optional calls.
   */
  add({ ending, endless, states, statesHash }: Position<State>): boolean {
    const hash = ending.hash ^ scatter(statesHash)
    const bucket = this.#seen.get(hash) ?? []
    const isAsGood = (seen: Seen<State>) =>
      sameWords(seen.ending, ending.words) &&
      isWithin(seen.endless, endless.words) &&
      this.#same(seen.states, states)
    if (bucket.some(isAsGood)) return false
    const words = ending.words.length + endless.words.length
    if (this.#words + words > this.#wordsMax) {
      this.#seen.clear()
      this.#words = 0
      bucket.length = 0
    }
    this.#words += words
    bucket.push({ ending: ending.words.slice(), endless: endless.words.slice(), states })
    this.#seen.set(hash, bucket)
    return true
  }
}

function sameWords(a: Uint32Array, b: Uint32Array): boolean {
  // Start with the last word: recent calls differ most.
  for (let i = a.length - 1; i >= 0; i--) if (a[i] !== b[i]) return false
  return true
}

/** Whether `whole` contains all calls in `part`. */
function isWithin(part: Uint32Array, whole: Uint32Array): boolean {
  for (let i = 0; i < part.length; i++) if ((part[i]! & ~whole[i]!) !== 0) return false
  return true
}

/** Distributes an integer over 32 bits, with the finalizer of MurmurHash3. */
function scatter(value: number): number {
  let hash = value | 0
  hash = Math.imul(hash ^ (hash >>> 16), 0x85eb_ca6b)
  hash = Math.imul(hash ^ (hash >>> 13), 0xc2b2_ae35)
  return hash ^ (hash >>> 16)
}
