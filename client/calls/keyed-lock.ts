/** Runs the calls of one client that concern one key in the order in which they were made. */

import { ClientMap } from '../client-map.js'
import type { Clock, Timer } from '../host/clock.js'

/**
 * An `exclusive` call waits for all earlier calls, and a `shared` one for all but shared ones. An
 * `advisory` lock only avoids wasted requests: if one attempt takes a second, all callers continue,
 * so a callback that hangs or a cluster that is down delays them only once.
 */
export type KeyedLockMode = 'exclusive' | 'shared' | 'advisory'

const ADVISORY_MS = 1_000

/** The callers for one name. */
interface Line {
  readonly name: string
  readonly holders: Set<KeyedLock>
  /** Functions that wake the waiting callers, oldest first. */
  readonly waiting: Map<KeyedLock, () => void>
  timer?: Timer | undefined
}

/** What the names belong to, such as a client. */
interface Owner {
  readonly clock: Clock
}

/** A wait that can end early. */
export interface Wait {
  readonly client: Owner
  /** Calls the listener when the wait ends, or at once if it has. Returns a function to remove it. */
  onEnd(listener: () => void): () => void
  throwIfEnded(): void
}

const lines = new ClientMap<Line>()

/** One caller's handle on an in-process lock, which is chosen by name. Call {@link release} when done. */
export class KeyedLock {
  readonly #client: Owner
  readonly #mode: KeyedLockMode
  #line: Line | undefined

  constructor(client: Owner, mode: KeyedLockMode) {
    this.#client = client
    this.#mode = mode
  }

  /** Acquires the lock if that needs no wait, or keeps it for another attempt. */
  tryAcquire(name: string): boolean {
    if (name !== this.#line?.name) this.release()
    const line =
      lines.get(this.#client, name) ??
      lines.set(this.#client, name, { name, holders: new Set(), waiting: new Map() })
    this.#line = line
    if (line.waiting.size === 0 && this.#fits(line)) line.holders.add(this)
    if (line.holders.has(this)) this.#restartTimer(line)
    return line.holders.has(this)
  }

  /** Waits for the lock. Returns whether it had to wait. @throws the error that ended the wait. */
  async acquire(name: string, waiting: Wait): Promise<boolean> {
    if (this.tryAcquire(name)) return false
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

  /** Leaves the line, and passes the lock on. Idempotent. */
  release(): void {
    const line = this.#line
    this.#line = undefined
    if (line === undefined || line !== lines.get(this.#client, line.name)) return
    const wasHeld = line.holders.delete(this)
    line.waiting.delete(this)
    for (const [next, wake] of line.waiting) {
      if (!next.#fits(line)) break
      line.waiting.delete(next)
      line.holders.add(next)
      wake()
    }
    if (wasHeld) this.#restartTimer(line)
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

/** Calls `run` with the lock held. @throws the error that ended the wait, if it ends first. */
export async function withKeyedLock<T>(
  waiting: Wait,
  name: string,
  run: () => Promise<T>,
  mode: KeyedLockMode = 'exclusive',
): Promise<T> {
  const lock = new KeyedLock(waiting.client, mode)
  try {
    await lock.acquire(name, waiting)
    waiting.throwIfEnded()
    return await run()
  } finally {
    lock.release()
  }
}

/**
 * Calls `run` with a shared lock on each of these names that has callers now. Other names cost no
 * lock, so their later callers do not wait.
 */
export function withBusyLocks<T>(
  waiting: Wait,
  names: readonly string[],
  run: () => Promise<T>,
): Promise<T> {
  const busy = names.filter((name) => lines.has(waiting.client, name))
  if (busy.length === 0) return run()
  const locks = busy.map(() => new KeyedLock(waiting.client, 'shared'))
  // Joining all lines at once rules out a deadlock.
  return Promise.all(locks.map((lock, i) => lock.acquire(busy[i]!, waiting)))
    .then(run)
    .finally(() => {
      for (const lock of locks) lock.release()
    })
}
