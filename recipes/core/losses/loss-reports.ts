/** Reports lost work and long blocks of the event loop: to the log, to metrics and to coordinators. */

import type { Keyspace } from '../../../client/index.js'
import { recipeTelemetry } from '../../../client/internal.js'
import { formatSeconds, type Loss } from './loss.js'
import { LossLog } from './loss-log.js'

/** Minimum time between two lines about blocks, in milliseconds. */
const BLOCK_INTERVAL_MS = 60_000

interface Reports {
  readonly log: LossLog
  readonly listeners: Set<(loss: Loss) => void>
  lastBlock?: { readonly atMs: number; readonly blockedMs: number }
}

const reportsByClient = new WeakMap<Keyspace, Reports>()

function getReports(client: Keyspace): Reports {
  const reports = reportsByClient.get(client) ?? { log: new LossLog(client), listeners: new Set() }
  reportsByClient.set(client, reports)
  return reports
}

/** Reports a loss, whatever listeners its recipe has. Sends nothing itself, and never throws. */
export function reportLoss(client: Keyspace, loss: Loss): void {
  const { log, listeners } = getReports(client)
  log.add(loss)
  for (const listener of listeners) listener(loss)
  recipeTelemetry.observer?.countLoss(loss)
}

/**
 * Logs a long block that lost nothing: once a minute, or earlier if it is twice as long as the last.
 * Several sessions may thus report the same block. Times are in milliseconds.
 */
export function reportBlock(
  client: Keyspace,
  { blockedMs, blockedMsMax }: { readonly blockedMs: number; readonly blockedMsMax: number },
): void {
  const reports = getReports(client)
  const [last, atMs] = [reports.lastBlock, client.clock.now()]
  if (last && atMs - last.atMs < BLOCK_INTERVAL_MS && blockedMs <= 2 * last.blockedMs) return
  reports.lastBlock = { atMs, blockedMs }
  client.log?.warn(
    `The event loop was blocked for ${formatSeconds(blockedMs)}. This process has kept its work, but may lose it in a longer block. ` +
      `Move the blocking code to a worker thread, or raise blockedMsMax, which is ${blockedMsMax}.`,
    { blockedMs: Math.round(blockedMs), blockedMsMax },
  )
}

/**
 * Calls the listener, which must not throw, for each loss of this client. Returns a function that
 * removes it, and logs the losses that still wait for their line.
 */
export function onLoss(client: Keyspace, listener: (loss: Loss) => void): () => void {
  const { log, listeners } = getReports(client)
  listeners.add(listener)
  return () => {
    listeners.delete(listener)
    log.flush()
  }
}
