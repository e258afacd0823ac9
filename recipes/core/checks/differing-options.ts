/** Notices when one client uses a name with different options. */

import type { Keyspace } from '../../../client/index.js'
import { ClientMap } from '../../../client/internal.js'

/** Upper bound on the names that a client remembers for each recipe. */
const NAMES_MAX = 1_000
/** Minimum time between two warnings of one kind, in milliseconds. Each visitor may have a name. */
const WARNING_INTERVAL_MS = 600_000

const warnedAtMs = new ClientMap<number>()

/** Logs a warning, unless the client has logged one of this kind in the last ten minutes. */
export function warnOfOptions(client: Keyspace, kind: string, message: string): void {
  const nowMs = client.clock.now()
  const lastMs = warnedAtMs.get(client, kind)
  if (lastMs !== undefined && nowMs - lastMs < WARNING_INTERVAL_MS) return
  warnedAtMs.set(client, kind, nowMs)
  client.log?.warn(message)
}

/** The options with which the names of one recipe were last used. */
export class DifferingOptions {
  readonly #noun: string
  readonly #advice: string
  readonly #uses = new ClientMap<{ last: string; hasChanged: boolean }>(NAMES_MAX)

  /** @param advice the end of the warning: the consequence, and what to do. */
  constructor(noun: string, advice: string) {
    this.#noun = noun
    this.#advice = advice
  }

  /**
   * Records a use, and warns from the second change on: a single one may be a customer's new plan.
   *
   * @param options a description, such as "the limit 3".
   * @returns whether the name has been used with other options too.
   */
  record(client: Keyspace, name: string, options: string): boolean {
    const use =
      this.#uses.get(client, name) ??
      this.#uses.set(client, name, { last: options, hasChanged: false })
    if (use.last === options) return use.hasChanged
    if (use.hasChanged) {
      const problem = `This process uses the ${this.#noun} '${name}' with ${use.last}, and with ${options}.`
      warnOfOptions(client, this.#noun, `${problem} ${this.#advice}`)
    }
    use.last = options
    use.hasChanged = true
    return true
  }
}
