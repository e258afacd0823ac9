/** Observables and generators: results of a method whose work runs only while they are consumed. */

import { types } from 'node:util'
import { fromEvent, isObservable, type Observable, takeUntil } from 'rxjs'

/** Also recognizes generators that a compiler has rewritten. Streams do not count. */
export function isAsyncGenerator(value: unknown): value is AsyncGenerator {
  const object = Object(value)
  return [Symbol.asyncIterator, 'next', 'return', 'throw'].every((key) => key in object)
}

/** Unsubscribes and completes when the signal aborts. Does not subscribe if it has aborted. */
export function untilAborted<T>(signal: AbortSignal): (source: Observable<T>) => Observable<T> {
  return takeUntil(signal.aborted ? [true] : fromEvent(signal, 'abort'))
}

/** Awaits a method's result, and consumes an Observable or a generator until the signal aborts. */
export async function runToEnd(returned: unknown, signal: AbortSignal): Promise<void> {
  const result = await returned
  if (isObservable(result)) await result.pipe(untilAborted(signal)).forEach(() => {})
  else if (isAsyncGenerator(result) || types.isGeneratorObject(result))
    for await (const _ of result) if (signal.aborted) break
}
