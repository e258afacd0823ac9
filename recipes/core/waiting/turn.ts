/** Runs the calls of one client that concern one key in the order in which they were made. */

import type { Keyspace, Timer } from '../../../client/index.js'
import { ClientMap } from '../client-map.js'
import type { WaitContext } from './wait-context.js'

/**
 * An `exclusive` call waits for all earlier calls, and a `shared` one for all but shared ones. An
 * `advisory` turn only avoids wasted requests: if one attempt takes a second, all callers continue,
 * so a callback that hangs or a cluster that is down delays them only once.
 */
export type TurnMode = 'exclusive' | 'shared' | 'advisory'

const ADVISORY_MS = 1_000

/** The callers for one name. */
interface Line {
  readonly name: string
  readonly holders: Set<Turn>
  /** Functions that wake the waiting callers, oldest first. */
  readonly waiting: Map<Turn, () => void>
  timer?: Timer | undefined
}

const lines = new ClientMap<Line>()

/** One caller's place in a line. Call {@link end} when done. */
export class Turn {
  readonly #client: Keyspace
  readonly #mode: TurnMode
  #line: Line | undefined

  constructor(client: Keyspace, mode: TurnMode) {
    this.#client = client
    this.#mode = mode
  }

  /** Takes the turn if that needs no wait, or keeps it for another attempt. */
  tryTake(name: string): boolean {
    if (name !== this.#line?.name) this.end()
    const line =
      lines.get(this.#client, name) ??
      lines.set(this.#client, name, { name, holders: new Set(), waiting: new Map() })
    this.#line = line
    if (line.waiting.size === 0 && this.#fits(line)) line.holders.add(this)
    if (line.holders.has(this)) this.#restartTimer(line)
    return line.holders.has(this)
  }

  /** Waits for the turn. Returns whether it had to wait. @throws the error that ended the wait. */
  async take(name: string, waiting: WaitContext): Promise<boolean> {
    if (this.tryTake(name)) return false
    const line = this.#line!
    let removeListener = () => {}
    await new Promise<void>((wake) => {
      line.waiting.set(this, wake)
      if (line.timer === undefined) this.#restartTimer(line)
      removeListener = waiting.onEnd(() => wake())
    })
    removeListener()
    waiting.throwIfEnded()
    return true
  }

  /** Leaves the line, and passes the turn on. Idempotent. */
  end(): void {
    const line = this.#line
    this.#line = undefined
    if (line === undefined || line !== lines.get(this.#client, line.name)) return
    const hadTurn = line.holders.delete(this)
    line.waiting.delete(this)
    for (const [next, wake] of line.waiting) {
      if (!next.#fits(line)) break
      line.waiting.delete(next)
      line.holders.add(next)
      wake()
    }
    if (hadTurn) this.#restartTimer(line)
    if (line.holders.size === 0) lines.delete(this.#client, line.name)
  }

  #fits({ holders: [holder] }: Line): boolean {
    return holder === undefined || (holder.#mode === 'shared' && this.#mode === 'shared')
  }

  #restartTimer(line: Line): void {
    line.timer?.cancel()
    line.timer = undefined
    if (this.#mode !== 'advisory' || line.waiting.size === 0) return
    line.timer = this.#client.clock.after(ADVISORY_MS, () => {
      lines.delete(this.#client, line.name)
      for (const wake of line.waiting.values()) wake()
    })
  }
}

/** Calls `run` in its turn. @throws the error that ended the wait, if it ends first. */
export async function runInTurn<T>(
  waiting: WaitContext,
  name: string,
  run: () => Promise<T>,
  mode: TurnMode = 'exclusive',
): Promise<T> {
  const turn = new Turn(waiting.client, mode)
  try {
    await turn.take(name, waiting)
    waiting.throwIfEnded()
    return await run()
  } finally {
    turn.end()
  }
}
