/** The rule for producers of 0.3, whose requests name a backlog but do not describe it. */

import type { BacklogTerms } from './generated/rpc.js'

/**
 * Returns the terms for a prefix, which ends in `/v` for a queue. These numbers describe the
 * recipes of 0.3, and do not follow later changes to them.
 */
export function guessLegacyTerms(prefix: Uint8Array): BacklogTerms {
  const weight = { versions: 9, laterVersions: 6, versionBytes: 160, liveKeys: 3 }
  return String.fromCharCode(...prefix.subarray(-2)) === '/v'
    ? { ...weight, keysMax: 4_000_000, parts: [Buffer.from('2'), Buffer.from('a')] }
    : { ...weight, keysMax: 450_000, parts: [] }
}
