/** Logs the losses of one client at a bounded rate. Losses between two lines are counted in the second. */

import type { Keyspace, Timer } from '../../../client/index.js'
import { explainLoss, LOSS_NOUNS, type Loss } from './loss.js'

/** Minimum time between two lines with the same kind and cause, in milliseconds. */
const INTERVAL_MS = 10_000
/** Upper bound on the recipes that a line names, and on the ids for each. */
const NAMES_MAX = 5
const NAME_LENGTH_MAX = 200

/** The losses for one line. */
interface Line {
  longest: Loss
  count: number
  readonly idsByName: Map<string, Set<string>>
  timer?: Timer
}

/** The lines of one client, by kind and cause. */
export class LossLog {
  readonly #client: Keyspace
  readonly #unwritten = new Map<string, Line>()
  readonly #nextAtMs = new Map<string, number>()

  constructor(client: Keyspace) {
    this.#client = client
  }

  add(loss: Loss): void {
    const key = `${loss.kind} ${loss.cause}`
    const line = this.#unwritten.get(key) ?? this.#startLine(key, loss)
    line.count++
    if (loss.durationMs > line.longest.durationMs) line.longest = loss
    const ids = line.idsByName.get(loss.name) ?? new Set()
    if (line.idsByName.size < NAMES_MAX) line.idsByName.set(loss.name, ids)
    if (loss.id !== undefined && ids.size < NAMES_MAX) ids.add(loss.id)
  }

  /** Writes all lines now. */
  flush(): void {
    for (const key of this.#unwritten.keys()) this.#write(key)
  }

  #startLine(key: string, loss: Loss): Line {
    const { clock } = this.#client
    const line: Line = { longest: loss, count: 0, idsByName: new Map() }
    this.#unwritten.set(key, line)
    const delayMs = (this.#nextAtMs.get(key) ?? Number.NEGATIVE_INFINITY) - clock.now()
    if (delayMs > 0) line.timer = clock.after(delayMs, () => this.#write(key))
    else void Promise.resolve().then(() => this.#write(key))
    return line
  }

  #write(key: string): void {
    const line = this.#unwritten.get(key)
    if (line === undefined) return
    line.timer?.cancel()
    this.#unwritten.delete(key)
    this.#nextAtMs.set(key, this.#client.clock.now() + INTERVAL_MS)
    const { longest, count, idsByName } = line
    const { kind, cause, owner } = longest
    const { reason, remedy } = explainLoss(longest)
    const names = [...idsByName].map(([name, ids]) =>
      ids.size === 0 ? quote(name) : `${quote(name)} (${[...ids].map(quote).join(', ')})`,
    )
    const total = count > 1 ? `, ${count} in all` : ''
    this.#client.log?.warn(
      `This process lost ${LOSS_NOUNS[kind]} ${names.join(', ')}${total}. ${reason} ${remedy}`,
      { kind, cause, owner, count, durationMs: Math.round(longest.durationMs) },
    )
  }
}

function quote(name: string): string {
  return `'${name.slice(0, NAME_LENGTH_MAX)}'`
}
