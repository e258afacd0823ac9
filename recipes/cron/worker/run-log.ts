/** Keeps the beginning and the end of a run's log. */

/** Maximum length of the beginning and of the end, in characters. */
const PART_LENGTH_MAX = 4_096

/** Log of one run. */
export class RunLog {
  #head = ''
  #tail = ''
  #length = 0

  /** Adds a line. */
  add(line: string): void {
    const text = `${line}\n`
    this.#length += text.length
    const room = PART_LENGTH_MAX - this.#head.length
    if (this.#tail === '') this.#head += text.slice(0, room)
    const rest = this.#tail === '' ? text.slice(room) : text
    this.#tail = (this.#tail + rest).slice(-PART_LENGTH_MAX)
  }

  /** Returns the log with a note about omitted characters; undefined if it is empty. */
  get text(): string | undefined {
    if (this.#length === 0) return undefined
    const left = this.#length - this.#head.length - this.#tail.length
    if (left <= 0) return this.#head + this.#tail
    return `${this.#head}\n[${left} characters omitted]\n${this.#tail}`
  }
}
