/** Runs the callbacks of a coordinator, and knows whether a call comes from one of them. */

import { AsyncLocalStorage } from 'node:async_hooks'
import { types } from 'node:util'
import type { Client } from '../../client/index.js'
import { readProperty } from '../../client/internal.js'
import { RunningHandlers } from './running-handlers.js'

interface Callback {
  isRunning: boolean
}

/** The running callbacks of one coordinator's locks, leaders, jobs and queues. */
export class RunningCallbacks extends RunningHandlers {
  readonly #log: Client['log']
  /** The callbacks that have started the current code. They nest if a job takes a lock. */
  readonly #enclosing = new AsyncLocalStorage<readonly Callback[]>()
  #count = 0
  #hasWarned = false

  constructor(log: Client['log']) {
    super()
    this.#log = log
  }

  /** Whether a callback that is still running has started the caller, and so may wait for it. */
  get includesCaller(): boolean {
    return this.#findEnclosing().length > 0
  }

  override async run<T>(label: string, work: () => T | Promise<T>): Promise<T> {
    const callback = { isRunning: true }
    const enclosing = [...this.#findEnclosing(), callback]
    this.#count++
    try {
      const result = await super.run(label, () => this.#enclosing.run(enclosing, work))
      if (isLazy(result)) this.#warnOfLazyResult(label)
      return result
    } finally {
      callback.isRunning = false
      if (--this.#count === 0) this.forgetCallers()
    }
  }

  /** Up to Node 22, a storage slows down every promise of the process until it is disabled. */
  forgetCallers(): void {
    this.#enclosing.disable()
  }

  #findEnclosing(): Callback[] {
    return this.#enclosing.getStore()?.filter(({ isRunning }) => isRunning) ?? []
  }

  #warnOfLazyResult(label: string): void {
    if (this.#hasWarned) return
    this.#hasWarned = true
    this.#log.warn(
      `The callback of ${label} returned an Observable or a generator, and counts as finished before that has run. ` +
        'Consume it in the callback, with lastValueFrom() or for await.',
    )
  }
}

/** Whether a value does its work only when it is consumed. */
function isLazy(value: unknown): boolean {
  if (Object(value) !== value) return false
  const hasMethod = (name: string) => typeof readProperty(value, name) === 'function'
  return types.isGeneratorObject(value) || (hasMethod('subscribe') && hasMethod('pipe'))
}
