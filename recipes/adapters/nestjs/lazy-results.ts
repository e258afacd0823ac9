/** Observables and generators: results of a method whose work runs only while they are consumed. */

import { types } from 'node:util'
import { fromEvent, isObservable, lastValueFrom, type Observable, takeUntil } from 'rxjs'

/** Also recognizes generators that a compiler has rewritten. Streams do not count. */
export function isAsyncGenerator(value: unknown): value is AsyncGenerator {
  const object = Object(value)
  return [Symbol.asyncIterator, 'next', 'return', 'throw'].every((key) => key in object)
}

/** Unsubscribes and completes when the signal aborts. Does not subscribe if it has aborted. */
export function untilAborted<T>(signal: AbortSignal): (source: Observable<T>) => Observable<T> {
  return takeUntil(signal.aborted ? [true] : fromEvent(signal, 'abort'))
}

/**
 * Awaits a method's result, and consumes an Observable or a generator until the signal aborts. It
 * reads the signal only for these, since a callback that has read it may lose its work.
 */
export async function runToEnd(returned: unknown, handle: Handle): Promise<void> {
  const result = await returned
  if (isLazy(result)) await readLast(result, handle.signal)
}

/** Like {@link runToEnd}, but returns the last value, and rejects if the signal cuts the work short. */
export async function runForResult(returned: unknown, handle: Handle): Promise<unknown> {
  const result = await returned
  if (!isLazy(result)) return result
  const last = await readLast(result, handle.signal)
  handle.signal.throwIfAborted()
  return last
}

/** An item, a run or a term. */
export type Handle = { readonly signal: AbortSignal }

type LazyResult = Observable<unknown> | AsyncGenerator | Generator

function isLazy(result: unknown): result is LazyResult {
  return isObservable(result) || isAsyncGenerator(result) || types.isGeneratorObject(result)
}

async function readLast(result: LazyResult, signal: AbortSignal): Promise<unknown> {
  if (isObservable(result))
    return lastValueFrom(result.pipe(untilAborted(signal)), { defaultValue: undefined })
  let last: unknown
  for await (last of result) if (signal.aborted) break
  return last
}
