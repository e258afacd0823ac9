/** Retries, slices and wake-ups for the loops of the exporter. */

import type { Keyspace } from '../../../client/index.js'
import { nextTurn, toError } from '../../../client/internal.js'
import { BackOff, FailureReporter, onAbort } from '../../../recipes/internal.js'

const SLICE_ITEMS = 200
const RETRY_MS = 100

/** Work that runs until it fails. */
export interface Loop {
  /** Subject of the log lines, such as "The export for Traefik". */
  readonly label: string
  /** Calls `onWorking` whenever it has succeeded. */
  run(onWorking: () => void): Promise<unknown>
  /** Returns the error that ends the exporter, if the settings cause a failure at the start. */
  explain(error: unknown): Error | undefined
}

/**
 * Runs a loop again after each failure, until the signal aborts.
 *
 * @throws what `explain` returns, unless the loop has worked before.
 */
export async function keepRunning(
  client: Keyspace,
  signal: AbortSignal,
  loop: Loop,
): Promise<void> {
  const backOff = new BackOff(client, signal)
  const reporter = new FailureReporter(client, loop.label)
  let hasWorked = false
  const onWorking = () => {
    hasWorked = true
    reporter.reportRecovery()
  }
  while (!signal.aborted) {
    try {
      await loop.run(onWorking)
    } catch (error) {
      if (signal.aborted) return
      const fatal = hasWorked ? undefined : loop.explain(error)
      if (fatal !== undefined) throw fatal
      reporter.reportFailure(toError(error))
    }
    await backOff.wait(RETRY_MS)
  }
}

/** Visits items, and lets other work run after every 200. */
export async function visitInSlices<T>(
  { clock }: Keyspace,
  items: Iterable<T>,
  visit: (item: T) => void,
): Promise<void> {
  let count = 0
  for (const item of items) {
    visit(item)
    if (++count % SLICE_ITEMS === 0) await nextTurn(clock)
  }
}

/** Tells one loop that it has work. */
export class WakeUp {
  #woken = Promise.withResolvers<void>()

  /** Ends the current wait, or else the next one. */
  readonly wake = (): void => this.#woken.resolve()

  /** Waits for {@link wake}. @throws the reason of the signal. */
  async wait(signal: AbortSignal): Promise<void> {
    const removeListener = onAbort(signal, this.wake)
    await this.#woken.promise
    removeListener()
    this.#woken = Promise.withResolvers()
    signal.throwIfAborted()
  }
}
