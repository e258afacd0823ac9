/** The context and the result of a scenario in `npm run bench -- recipes`. */

import { type Client, connect } from '../../client/index.js'
import { closedLoop, createTimedWorkload, Tally } from '../closed-loop.js'

/** What a scenario can use. */
export interface ScenarioContext {
  readonly endpoints: readonly string[]
  /** Prefix of the keys that only this run uses. */
  readonly scope: string
  readonly seconds: number
  /** Creates a client that is closed when the scenario ends. */
  client(): Client
}

/** Result of a scenario. */
export interface ScenarioResult {
  readonly operations: number
  readonly seconds: number
  readonly p50Ms: number
  readonly p99Ms: number
  readonly failures: number
  readonly firstFailure: string | undefined
  /** Further figures by name, such as events per hand-over or bytes per instance. */
  readonly notes: Readonly<Record<string, number>>
}

/** A scenario. */
export type Scenario = (context: ScenarioContext) => Promise<ScenarioResult>

/** Creates a context and a function that closes it. */
export function createScenarioContext(
  endpoints: readonly string[],
  scope: string,
  seconds: number,
) {
  const clients: Client[] = []
  const client = () => {
    const made = connect({ endpoints, timeoutMs: 20_000 })
    clients.push(made)
    return made
  }
  const close = () => {
    for (const one of clients) one.close()
  }
  return { context: { endpoints, scope, seconds, client } satisfies ScenarioContext, close }
}

/** Runs a closed loop after a short warm-up. */
export async function runClosedLoop(
  { seconds }: ScenarioContext,
  callers: number,
  call: (caller: number) => Promise<unknown>,
  notes: (operations: number) => Readonly<Record<string, number>> = () => ({}),
): Promise<ScenarioResult> {
  await closedLoop(createTimedWorkload(callers, call), seconds / 4, new Tally())
  const tally = new Tally()
  await closedLoop(createTimedWorkload(callers, call), seconds, tally)
  return createScenarioResult(tally, notes(tally.latenciesMs.length))
}

/** Converts a tally to a result. */
export function createScenarioResult(
  tally: Tally,
  notes: Readonly<Record<string, number>> = {},
): ScenarioResult {
  return {
    operations: tally.latenciesMs.length,
    seconds: tally.seconds,
    p50Ms: tally.quantileMs(0.5),
    p99Ms: tally.quantileMs(0.99),
    failures: tally.failures,
    firstFailure: tally.firstFailure,
    notes,
  }
}
