/** Keeps the first violation of a run. */

import type { EventLog } from '../../simulator/event-log.js'

/** A violated rule. */
export interface BrokenRule {
  readonly rule: string
  readonly message: string
}

/** Thrown if a run exceeds its number of steps. */
export class StepLimitError extends Error {}

/** Keeps the first violation that is reported and ignores later ones. */
export class FirstViolation {
  readonly #log: EventLog
  #first: BrokenRule | undefined

  constructor(log: EventLog) {
    this.#log = log
  }

  get violation(): BrokenRule | undefined {
    return this.#first
  }

  /** Reports a violation. Does nothing if it is undefined. */
  report(violation: BrokenRule | undefined): void {
    if (violation === undefined || this.#first !== undefined) return
    this.#first = { rule: violation.rule, message: violation.message }
    this.#log.add('verdict', `${violation.rule}: ${violation.message}`)
  }

  /** Reports an unexpected error. */
  reportCrash(error: unknown): void {
    const text = error instanceof Error ? (error.stack ?? error.message) : String(error)
    if (error instanceof StepLimitError) this.report({ rule: 'hung', message: error.message })
    else this.report({ rule: 'crash', message: text })
  }
}
