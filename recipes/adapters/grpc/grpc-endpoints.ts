/**
 * Converts instances to a list of endpoints, for channels that choose their own load-balancing
 * policy, such as `outlier_detection` or `pick_first`.
 *
 * The `round_robin` policy of grpc-js ignores weights, but an endpoint that is listed several times
 * gets that many calls per cycle, all over one connection. The list is therefore one cycle of a
 * weighted round-robin, in which every instance appears at least once:
 *
 *     a: 3, b: 1   ->   a a b a
 */

import type { Instance } from '../../registry/instance.js'

interface GrpcAddress {
  readonly host: string
  readonly port: number
}

/** An endpoint. grpc-js 1.9 expects an address, and later versions a list of addresses. */
export interface GrpcEndpoint extends GrpcAddress {
  readonly addresses: readonly GrpcAddress[]
}

/** Upper bound on the repeated entries in the list. */
const REPEATS_MAX = 1_000
/** How much the share of an instance may differ from its weight, relative to the weight. */
const SHARE_ERROR_MAX = 0.02

/**
 * Creates the list of endpoints for these instances.
 *
 * @param start where in the cycle the list starts, from 0 to 1.
 */
export function createEndpoints(instances: readonly Instance[], start: number): GrpcEndpoint[] {
  const counts = countEntries(instances.map(({ weight }) => weight || 1))
  const entries = instances.flatMap(({ address: host, port }, i) => {
    const endpoint: GrpcEndpoint = { host, port, addresses: [{ host, port }] }
    const count = counts[i]!
    return Array.from({ length: count }, (_, turn) => ({ endpoint, at: (turn + 0.5) / count }))
  })
  const cycle = entries.sort((a, b) => a.at - b.at).map(({ endpoint }) => endpoint)
  const first = Math.floor(start * cycle.length)
  return [...cycle.slice(first), ...cycle.slice(0, first)]
}

/** Converts weights to the lowest numbers of entries that are in about the same proportion. */
function countEntries(weights: readonly number[]): number[] {
  const smallest = weights.reduce((a, b) => Math.min(a, b), Number.POSITIVE_INFINITY)
  const finestUnit = weights.reduce((a, b) => a + b, 0) / (REPEATS_MAX + weights.length)
  const fits = (unit: number) =>
    weights.every(
      (weight) => Math.abs((Math.round(weight / unit) * unit) / weight - 1) <= SHARE_ERROR_MAX,
    )
  let parts = 1
  while (smallest / parts > finestUnit && !fits(smallest / parts)) parts++
  const unit = Math.max(smallest / parts, finestUnit)
  return weights.map((weight) => Math.max(1, Math.round(weight / unit)))
}
