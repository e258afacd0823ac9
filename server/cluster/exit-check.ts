/** Finds out whether the process of a peer has ended, whichever transport connects the members. */

import { computeBackoffMs } from '../../client/backoff.js'
import { type Clock, sleep } from '../../client/host/clock.js'
import type { Transport } from '../../client/host/transport.js'

/**
 * Time limit in milliseconds. The operating system closes the connections and the listeners of a
 * process almost at the same time, so a peer that still accepts connections by then is running.
 */
const TIMEOUT_MS = 100

/** Options for {@link hasProcessEnded}. */
export interface ExitCheckOptions {
  readonly clock: Clock
  readonly transport: Pick<Transport, 'refusesConnections'>
  /** All URLs of the peer. */
  readonly urls: readonly string[]
  /** Whether the peer has connected to this member again. */
  readonly isConnected: () => boolean
}

/**
 * Checks whether the process of a peer has ended: it is not connected to this member, and all its
 * URLs refuse connections. Call it when the peer's connection to this member has ended.
 *
 * The result is false if this cannot be determined within 100 ms, for example because the host is
 * down or a proxy accepts connections for the peer. It is true by mistake if a firewall has closed
 * the peer's connection and refuses new ones.
 */
export async function hasProcessEnded(options: ExitCheckOptions): Promise<boolean> {
  const { clock, transport, urls, isConnected } = options
  const untilMs = clock.now() + TIMEOUT_MS
  for (let attempt = 0; ; attempt++) {
    const timeoutMs = untilMs - clock.now()
    if (timeoutMs <= 0) return false
    const results = urls.map((url) => transport.refusesConnections?.(url, timeoutMs) ?? false)
    const isRefused = (await Promise.all(results)).every(Boolean)
    if (isConnected()) return false
    if (isRefused) return true
    await sleep(clock, computeBackoffMs({ minMs: 1, maxMs: TIMEOUT_MS }, attempt))
  }
}
