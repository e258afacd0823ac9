/** The options that decide when, and for how long, a client uses vanished instances. */

import { checkNotNegative, describeValue, invalidArgument } from '../../client/internal.js'

/** When to show instances that have vanished from the store. */
export interface Protection {
  /** Whether the view sends HTTP or gRPC requests itself, and so sees the errors of a proxy. */
  readonly seesResponses: boolean
  /** See `Use`. Undefined forgets vanished instances at once. */
  readonly threshold: number | undefined
  /** Whether the program has set it. Instances that cannot be probed then count as answering. */
  readonly isThresholdChosen: boolean
  /** How long a vanished instance is kept at most, in milliseconds. */
  readonly doubtMs: number
  /** The same, counted from its last sign of life. */
  readonly silentMsMax: number
}

/** @throws {ConclaveError} `invalid-argument`. */
export function resolveProtection(
  {
    protectThreshold,
    protectMs,
  }: { readonly protectThreshold?: number | false; readonly protectMs?: number },
  seesResponses: boolean,
): Protection {
  const isThresholdChosen = protectThreshold !== undefined
  const threshold = isThresholdChosen ? protectThreshold : seesResponses ? 0.5 : 0
  if (threshold !== false && !(threshold >= 0 && threshold <= 1))
    throw invalidArgument(
      `protectThreshold must be false or a number from 0 to 1, not ${describeValue(threshold)}.`,
    )
  if (protectMs !== undefined) checkNotNegative(protectMs, 'protectMs')
  return {
    seesResponses,
    threshold: threshold === false ? undefined : threshold,
    isThresholdChosen,
    doubtMs: protectMs ?? 3_600_000,
    silentMsMax: protectMs ?? 60_000,
  }
}
