/** An async iterator that can be closed at any time. */

import { checkSignal } from '../kv/request-checks.js'

/** Source of an {@link Iteration}. */
export interface IterationSource<T> {
  /** Returns the next value; undefined at the end. Calls never overlap. */
  next(): Promise<T | undefined>
  /**
   * Called once, when the iteration has finished, failed or been abandoned. A pending {@link next}
   * must then settle at once. `return()` waits for this method unless a `next()` is pending.
   *
   * @param isWaiting whether a `next()` is pending.
   */
  close(isWaiting: boolean): void | Promise<void>
}

/**
 * Iterates over a source. Unlike in an async generator, `return()` does not wait for a pending
 * `next()`, and it closes the source even if `next()` has never been called.
 */
export class Iteration<T> implements AsyncGenerator<T, void, undefined> {
  readonly #source: IterationSource<T>
  /** Result of the last call to `next()`. The following call waits for it. */
  #last: Promise<unknown> = Promise.resolve()
  /** Number of pending calls to `next()`. */
  #pendingCount = 0
  #isEnded = false

  constructor(source: IterationSource<T>) {
    this.#source = source
  }

  [Symbol.asyncIterator](): this {
    return this
  }

  next(): Promise<IteratorResult<T, void>> {
    const result = this.#pendingCount++ === 0 ? this.#step() : this.#last.then(() => this.#step())
    this.#last = result.catch(() => {})
    return result
  }

  async return(): Promise<IteratorResult<T, void>> {
    await this.#close()
    return { done: true, value: undefined }
  }

  /** Closes the iteration. @throws the given error. */
  async throw(error: unknown): Promise<never> {
    await this.#close()
    throw error
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#close()
  }

  async #step(): Promise<IteratorResult<T, void>> {
    try {
      const value = this.#isEnded ? undefined : await this.#source.next()
      if (value !== undefined && !this.#isEnded) return { done: false, value }
      this.#end()
    } catch (error) {
      // Closing the source may cause an error, which is ignored.
      if (this.#isEnded) return { done: true, value: undefined }
      this.#end()
      throw error
    } finally {
      this.#pendingCount--
    }
    return { done: true, value: undefined }
  }

  async #close(): Promise<void> {
    const isWaiting = this.#pendingCount > 0
    const closed = this.#end()
    if (!isWaiting) await closed
  }

  #end(): void | Promise<void> {
    if (this.#isEnded) return
    this.#isEnded = true
    return this.#source.close(this.#pendingCount > 0)
  }
}

/**
 * Wraps an async generator so that `return()` ends it even while it waits. To do so, `return()`
 * aborts the signal that the generator receives.
 *
 * @param signal the caller's signal, which also aborts the generator.
 * @param begin creates the generator. Called by the first `next()`.
 */
export function leavable<T>(
  signal: AbortSignal | undefined,
  begin: (signal: AbortSignal) => AsyncGenerator<T, void, undefined>,
): AsyncGenerator<T, void, undefined> {
  const abort = new AbortController()
  const relay = () => abort.abort(signal?.reason)
  let values: AsyncGenerator<T, void, undefined> | undefined
  const start = () => {
    checkSignal(signal)
    if (signal?.aborted) relay()
    else signal?.addEventListener('abort', relay, { once: true })
    return begin(abort.signal)
  }
  return new Iteration({
    next: async () => {
      values ??= start()
      const { value } = await values.next()
      return value as T | undefined
    },
    close: async (isWaiting) => {
      signal?.removeEventListener?.('abort', relay)
      if (isWaiting) abort.abort()
      // Errors of the closed generator are ignored.
      await values?.return().catch(() => {})
    },
  })
}
