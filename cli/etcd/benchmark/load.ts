/** Sends requests from many concurrent clients, optionally at a fixed rate. */

import { type Clock, sleep } from '../../../client/host/clock.js'
import { nodeClock } from '../../../client/host/clock-node.js'
import type { Client, ConnectOptions } from '../../../client/index.js'
import { Http2Transport } from '../../../server/host/http2/client/transport.js'
import type { CliContext } from '../../core/cli-context.js'
import { createClient } from '../../core/connection/create-client.js'

/** Delay that a load makes up for, since timers fire late. Longer delays lower its rate. */
const CATCH_UP_MS = 50

/** Size and speed of a load. */
export interface Load {
  /** One entry for each concurrent request. */
  readonly clients: readonly Client[]
  readonly total: number
  /** Requests per second. Default 0: no limit. */
  readonly rate?: number
  /** Time after which no request starts. Default: no limit. */
  readonly durationMs?: number
  /** Ends the load once the open requests have finished. */
  readonly signal: AbortSignal
  readonly clock?: Clock
}

/** Sends request number `index`. `worker` is the position of `client` in the load's clients. */
export type SendRequest = (client: Client, index: number, worker: number) => Promise<unknown>

/** Runs a load. If `send` rejects, the load ends with that error. */
export async function runLoad(load: Load, send: SendRequest): Promise<void> {
  const { clients, total, rate = 0, durationMs = Infinity, signal, clock = nodeClock } = load
  let dueMs = clock.now()
  const endMs = dueMs + durationMs
  let next = 0
  let hasFailed = false
  const isOver = () => hasFailed || signal.aborted || clock.now() >= endMs
  // Workers wait one after the other, so that only one timer is pending.
  let turn = Promise.resolve()
  const pace = async () => {
    const waitMs = dueMs - clock.now()
    if (waitMs > 0 && !isOver()) await sleep(clock, waitMs)
    dueMs = Math.max(dueMs, clock.now() - CATCH_UP_MS) + 1000 / rate
  }
  const work = async (client: Client, worker: number) => {
    while (next < total) {
      const index = next++
      if (rate > 0) {
        turn = turn.then(pace)
        await turn
      }
      if (isOver()) return
      await send(client, index, worker)
    }
  }
  await Promise.all(clients.map(work)).catch((error) => {
    hasFailed = true
    throw error
  })
}

/** Creates clients with a connection each, spread over the endpoints. The caller closes them. */
export function createLoadClients(
  { options }: CliContext,
  count: number,
  endpoints = options.endpoints,
  overrides: ConnectOptions = {},
): Client[] {
  // This transport needs less CPU time for a call than the client's default.
  const transport = new Http2Transport()
  return Array.from({ length: count }, (_, i) => {
    const at = i % endpoints.length
    return createClient(options, endpoints.slice(at, at + 1), { transport, ...overrides })
  })
}
