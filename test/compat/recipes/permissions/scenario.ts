/** The form of the programs that use a recipe as one row of its page describes. */

import { setTimeout } from 'node:timers/promises'
import type { Client } from '../../../../client/index.js'

/** The clients and names of one run. The clients are closed afterwards. */
export interface ScenarioContext {
  /** Has only the permissions under test. */
  readonly user: Client
  /** Plays the other processes. */
  readonly root: Client
  /** Name, key or prefix of the recipe. */
  readonly name: string
  /** Another name for which the user has the same permissions. */
  readonly secondName: string
  /** Fails the run. Listener for recipes that report errors only as events. */
  fail(error: unknown): void
}

/** Programs by the title of their row. */
export type Scenarios = Record<string, (context: ScenarioContext) => Promise<void>>

/** Calls `unblock` once `wait` has opened a watch, and returns the result of `wait`. */
export async function waitThenUnblock<T>(
  user: Client,
  wait: () => Promise<T>,
  unblock: () => Promise<unknown>,
): Promise<T> {
  const countWatches = () => user.metrics().watch.opened
  const before = countWatches()
  const waiting = wait()
  const ended = waiting.then(() => Promise.reject(new Error('The call did not wait')))
  do await Promise.race([ended, setTimeout(2)])
  while (countWatches() === before)
  const [result] = await Promise.all([waiting, unblock()])
  return result
}
