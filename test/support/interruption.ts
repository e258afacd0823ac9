/**
 * Handles SIGINT and SIGTERM in commands.
 *
 * The first signal stops the command gracefully, so that it can print a report. A second signal of
 * the same kind ends the process at once.
 */

import { constants } from 'node:os'

/** Handled signals. */
const SIGNALS = ['SIGINT', 'SIGTERM'] as const

/** Listens for signals until {@link release} is called. */
export class Interruption {
  readonly #release: (() => void)[] = []
  #exitCode: number | undefined

  /** @param stop called once, on the first signal. */
  constructor(stop: () => void) {
    for (const signal of SIGNALS) {
      const onSignal = () => {
        if (this.#exitCode !== undefined) return
        this.#exitCode = 128 + constants.signals[signal]
        stop()
      }
      process.once(signal, onSignal)
      this.#release.push(() => process.off(signal, onSignal))
    }
  }

  /** Exit code after a signal, 130 or 143; undefined if there was none. */
  get exitCode(): number | undefined {
    return this.#exitCode
  }

  /** Stops listening. */
  release(): void {
    for (const removeListener of this.#release) removeListener()
  }
}
