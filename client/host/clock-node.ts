/** The process clock: performance.now, Date and Node's timers. */

import { recognizeCopies } from '../copies.js'
import type { Clock, Timer } from './clock.js'
import { type Link, LinkedList } from './collections/linked-list.js'
import { nodeLoop } from './event-loop-node.js'
import { runInCleanContext } from './runtime/clean-context.js'
import { clearTimeout, performance, setImmediate, setTimeout } from './runtime/real-timers.js'

/** Longest delay that setTimeout supports, in milliseconds. Longer waits use several timers. */
const TIMEOUT_MS_MAX = 2_147_483_647
/** Upper bound on the delays, in milliseconds, and so on the number of lists that Node keeps empty. */
const SHORT_MS_MAX = 3_000

/** Timer that never fires early. `setTimeout` may, since libuv rounds to whole milliseconds. */
class NodeTimer implements Timer {
  readonly #dueMs: number
  readonly #isShort: boolean
  readonly #run: () => void
  readonly #link: Link<NodeTimer> | undefined
  #handle: NodeJS.Timeout | undefined
  #isReleased = false

  /** @param pending holds the timer until it has fired or been cancelled. */
  constructor(ms: number, run: () => void, pending?: LinkedList<NodeTimer>) {
    this.#dueMs = performance.now() + ms
    this.#isShort = ms <= SHORT_MS_MAX
    this.#run = run
    this.#link = pending?.add(this)
    this.#arm(ms)
  }

  cancel(): void {
    // Node deletes its list of the timers with one delay when the last of them is cleared, and
    // builds it again for the next. After `unref`, the list stays until the delay has passed.
    if (this.#isShort) this.#handle?.unref()
    clearTimeout(this.#handle)
    this.#handle = undefined
    this.#link?.remove()
  }

  /** Lets the process exit before the timer fires. */
  release(): void {
    this.#isReleased = true
    this.#handle?.unref()
  }

  #arm(ms: number): void {
    const delayMs = Math.min(Math.ceil(ms), TIMEOUT_MS_MAX)
    this.#handle = setTimeout(() => this.#fire(), delayMs)
    if (this.#isReleased) this.#handle.unref()
  }

  #fire(): void {
    const leftMs = this.#dueMs - performance.now()
    if (leftMs > 0) {
      this.#arm(leftMs)
      return
    }
    this.#link?.remove()
    this.#run()
  }
}

/** The clock of this process. */
export const nodeClock: Clock = {
  loop: nodeLoop,
  now: () => performance.now(),
  wall: () => Date.now(),
  after: (ms, run) => new NodeTimer(Math.max(0, ms), run),
  soon: (run) => {
    setImmediate(run)
  },
}

/**
 * The clock of one client: `release` lets the process exit while its timers are pending. Timers fire
 * in a clean context, since most of them outlive the call that set them.
 */
export class ClientClock implements Clock {
  readonly loop = nodeLoop
  readonly #pending = new LinkedList<NodeTimer>()
  #isReleased = false

  now(): number {
    return nodeClock.now()
  }

  wall(): number {
    return nodeClock.wall()
  }

  after(ms: number, run: () => void): Timer {
    const timer = new NodeTimer(Math.max(0, ms), () => runInCleanContext(run), this.#pending)
    if (this.#isReleased) timer.release()
    return timer
  }

  soon(run: () => void): void {
    nodeClock.soon(run)
  }

  release(): void {
    this.#isReleased = true
    for (const timer of this.#pending.drain()) timer.release()
  }
}
recognizeCopies({ ClientClock })
