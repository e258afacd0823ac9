/**
 * The event log of a simulation. It keeps the last lines, for people to read, and a hash of all
 * lines, which shows whether two runs were identical.
 */

/** Maximum number of lines that are kept. */
const LINES_MAX = 500

/** Start value of the hash (FNV-1a). */
const HASH_START = 0x811c9dc5
const HASH_PRIME = 0x01000193

/** A log with a hash of all of its lines. */
export class EventLog {
  /** Called with each line. */
  onLine: ((line: string) => void) | undefined
  readonly #now: () => number
  /** Ring buffer: line n is at index n modulo its length. */
  readonly #lines: string[] = []
  #count = 0
  #hash = HASH_START

  /** @param now returns true time in milliseconds. */
  constructor(now: () => number) {
    this.#now = now
  }

  /** Number of lines so far. */
  get count(): number {
    return this.#count
  }

  /** Hash of all lines so far, as an unsigned 32-bit number. */
  get hash(): number {
    return this.#hash >>> 0
  }

  /** The last lines, oldest first, at most 500. */
  get lines(): string[] {
    const start = this.#count % LINES_MAX
    return [...this.#lines.slice(start), ...this.#lines.slice(0, start)]
  }

  /** Adds a line. */
  add(subject: string, event: string): void {
    const line = `${this.#now().toFixed(3)} ${subject} ${event}`
    this.#lines[this.#count % LINES_MAX] = line
    this.#count++
    this.#hash = hashText(`${line}\n`, this.#hash)
    this.onLine?.(line)
  }
}

/** Adds the code units of a text to a 32-bit hash. */
export function hashText(text: string, hash = HASH_START): number {
  let result = hash
  for (let i = 0; i < text.length; i++) result = Math.imul(result ^ text.charCodeAt(i), HASH_PRIME)
  return result
}
