/** Finds out whether an address accepts connections, without sending a request. */

import type { Clock, Timer } from '../../../client/index.js'
import type { Instance } from '../instance.js'

/** `foreign` follows `listening` if the server greets in another protocol than HTTP or gRPC. */
export type ProbeResult = 'listening' | 'foreign' | 'refused' | 'unreachable'

/**
 * Opens a connection and hangs up. Returns a function that destroys it, after which no event follows.
 *
 * @param onDial called when the address has been looked up.
 * @param onResult never called synchronously.
 */
export type Dial = (
  instance: Instance,
  onDial: () => void,
  onResult: (result: ProbeResult) => void,
) => () => void

/** Time between a result and the next connection. */
const INTERVAL_MS = 2_000
/** Time limit for a connection. It allows for one lost packet. */
const CONNECT_MS = 2_500

/** Probes an instance again and again. Returns a function that stops it. */
export function keepProbing(
  dial: Dial,
  instance: Instance,
  clock: Clock,
  report: (result: ProbeResult) => void,
): () => void {
  let timer: Timer | undefined
  let destroy = () => {}
  const after = (ms: number, run: () => void) => {
    timer?.cancel()
    timer = clock.after(ms, run)
    timer.release?.()
  }
  const onResult = (result: ProbeResult) => {
    if (result !== 'listening') destroy()
    after(INTERVAL_MS, start)
    report(result)
  }
  const start = () => {
    destroy()
    destroy = dial(instance, () => after(CONNECT_MS, () => onResult('unreachable')), onResult)
  }
  start()
  return () => {
    timer?.cancel()
    destroy()
  }
}
