/** Reads the parameters of a call, which come from a query string or from JSON. */

import { checkInteger, describeValue, invalidArgument } from '../../client/internal.js'

/** The parameters of a call. Methods throw `invalid-argument` for a missing or wrong one. */
export class Params {
  readonly #values: Readonly<Record<string, unknown>>

  constructor(values: unknown) {
    if (typeof values !== 'object' || values === null)
      throw invalidArgument(`The parameters must be an object, not ${describeValue(values)}.`)
    this.#values = values as Record<string, unknown>
  }

  has(name: string): boolean {
    return this.#values[name] !== undefined
  }

  text(name: string): string {
    const value = this.#values[name]
    if (typeof value === 'string') return value
    throw invalidArgument(`${name} must be a string, not ${describeValue(value)}.`)
  }

  /** Like {@link text}, but undefined if the parameter is absent. */
  findText(name: string): string | undefined {
    return this.has(name) ? this.text(name) : undefined
  }

  /** Returns an integer that is not negative. */
  integer(name: string): number {
    const given = this.#values[name]
    const value = typeof given === 'string' && /^\d+$/.test(given) ? Number(given) : given
    checkInteger(value as number, name, 0)
    return value as number
  }

  /** Like {@link integer}, but undefined if the parameter is absent. */
  findInteger(name: string): number | undefined {
    return this.has(name) ? this.integer(name) : undefined
  }

  /** False if the parameter is absent. */
  flag(name: string): boolean {
    return String(this.#values[name]) === 'true'
  }
}
