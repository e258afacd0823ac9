/** Helpers for abort signals. */

import { runCallbackInCleanContext } from '../../../client/internal.js'

/**
 * Calls `listener` when the signal aborts, or at once if it already has. Returns a function that
 * removes it.
 */
export function onAbort(signal: AbortSignal, listener: () => void): () => void {
  if (signal.aborted) listener()
  else signal.addEventListener('abort', listener, { once: true })
  return () => signal.removeEventListener('abort', listener)
}

/** Resolves when the signal aborts. Never rejects. */
export function waitForAbort(signal: AbortSignal): Promise<void> {
  return new Promise((resolve) => onAbort(signal, resolve))
}

/** Aborts a signal that the program has. Its listeners are the program's callbacks, and no background work. */
export function abortForProgram(controller: AbortController | undefined, reason: Error): void {
  if (controller !== undefined) runCallbackInCleanContext(() => controller.abort(reason))
}
