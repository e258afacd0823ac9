/** The options that decide when, and for how long, a client uses vanished instances. */

import { checkNotNegative, describeValue, invalidArgument } from '../../client/internal.js'

/** When to show instances that have left the store. */
export interface Protection {
  /** The option `protectThreshold`. */
  readonly threshold: number | false
  /** How long a vanished instance of HTTP or gRPC is kept, in milliseconds. */
  readonly longMs: number
  /** The same for other protocols, and for deleted keys. */
  readonly shortMs: number
}

/** @throws {ConclaveError} `invalid-argument`. */
export function resolveProtection(options: {
  readonly protectThreshold?: number | false
  readonly protectMs?: number | undefined
}): Protection {
  const { protectThreshold: threshold = 0, protectMs } = options
  if (threshold !== false && !(threshold >= 0 && threshold <= 1))
    throw invalidArgument(
      `protectThreshold must be false or a number from 0 to 1, not ${describeValue(threshold)}.`,
    )
  if (protectMs !== undefined) checkNotNegative(protectMs, 'protectMs')
  return { threshold, longMs: protectMs ?? 3_600_000, shortMs: protectMs ?? 60_000 }
}
