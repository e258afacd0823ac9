/** Records when an event loop did not run, because it was blocked or its process was paused. */

/** Number of past blocks that are kept. */
const BLOCKS_MAX = 1_024

/** Called with the duration of a block that has ended, in milliseconds. Must not throw. */
export type BlockListener = (blockedMs: number) => void

/** The blocks of one event loop. All times are milliseconds on its monotonic clock. */
export class EventLoop {
  /** Time from which the loop counts as blocked, unless it runs before. */
  blockedFromMs = Number.POSITIVE_INFINITY
  /** When the last block ended. */
  blockEndedAtMs = Number.NEGATIVE_INFINITY
  /** When a callback of a recipe last ended during a block. */
  progressAtMs = Number.NEGATIVE_INFINITY
  /** Called when {@link progressAtMs} has changed. */
  onProgress: (() => void) | undefined
  readonly #blocks: { readonly fromMs: number; readonly toMs: number }[] = []
  readonly #listeners = new Set<{ readonly call: BlockListener }>()
  readonly #setObserved: ((isObserved: boolean) => void) | undefined
  #totalMs = 0

  /** @param setObserved called when the first listener is added, and when the last is removed. */
  constructor(setObserved?: (isObserved: boolean) => void) {
    this.#setObserved = setObserved
  }

  /** Records that the loop runs, which ends a block, and sets {@link blockedFromMs}. */
  recordTurn(nowMs: number, blockedFromMs = Number.POSITIVE_INFINITY): void {
    const fromMs = this.blockedFromMs
    this.blockedFromMs = blockedFromMs
    if (nowMs <= fromMs) return
    this.blockEndedAtMs = nowMs
    this.#totalMs += nowMs - fromMs
    if (this.#blocks.push({ fromMs, toMs: nowMs }) > BLOCKS_MAX) this.#blocks.shift()
    for (const { call } of [...this.#listeners]) call(nowMs - fromMs)
  }

  /** Records that a callback has ended. Many may run in one turn, although none of them is stuck. */
  recordProgress(nowMs: number): void {
    if (nowMs <= this.blockedFromMs) return
    this.progressAtMs = nowMs
    this.onProgress?.()
  }

  /** Returns the duration of all blocks, including one that has not ended. */
  measureTotalMs(nowMs: number): number {
    return this.#totalMs + Math.max(0, nowMs - this.blockedFromMs)
  }

  /** Like {@link measureTotalMs}, for the time since `sinceMs` and the last 1,024 blocks. */
  measureSinceMs(sinceMs: number, nowMs: number): number {
    let sumMs = Math.max(0, nowMs - Math.max(sinceMs, this.blockedFromMs))
    for (const { fromMs, toMs } of this.#blocks)
      if (toMs > sinceMs) sumMs += toMs - Math.max(sinceMs, fromMs)
    return sumMs
  }

  /** Adds a listener, and returns a function that removes it. */
  onBlocked(call: BlockListener): () => void {
    const listener = { call }
    if (this.#listeners.add(listener).size === 1) this.#setObserved?.(true)
    return () => {
      if (this.#listeners.delete(listener) && this.#listeners.size === 0) this.#setObserved?.(false)
    }
  }
}
