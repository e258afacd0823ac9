/**
 * Checks linearizability: searches for an order of the calls that is consistent with their times
 * and explains all outputs. See search.ts for the algorithm.
 *
 * The search can take time exponential in the number of overlapping calls, so it has a limit. A
 * search that reaches the limit is reported as a violation.
 */

import { describeValue } from '../describe-value.js'
import type { Violation } from '../operation.js'
import { type SearchResult, search } from './search.js'
import type { SequentialSpec, TimedCall } from './spec.js'

/** Limits of a search. */
export interface SearchLimits {
  /**
   * Maximum number of attempts to place a call, per independently checked object; default 5
   * million.
   */
  readonly stepsMax?: number
}

const STEPS_MAX = 5_000_000
/** Maximum number of calls in each list in a message. */
const CALLS_SHOWN_MAX = 8

/**
 * Returns no violations if the calls are linearizable. A search that reaches its limit is also
 * reported as a violation.
 */
export function checkLinearizability<State, Input, Output>(
  spec: SequentialSpec<State, Input, Output>,
  calls: readonly TimedCall<Input, Output>[],
  { stepsMax = STEPS_MAX }: SearchLimits = {},
): Violation[] {
  return [...partitionCalls(spec, calls)].flatMap(([name, part]): Violation[] => {
    part.sort((a, b) => a.began - b.began)
    const result = search(spec, part, stepsMax)
    const where = name === '' ? '' : `${name}: `
    if (result.found === undefined) {
      const message = `${where}${part.length} calls, undecided after ${result.steps} steps`
      return [{ rule: 'linearizable', message, undecided: true }]
    }
    if (result.found) return []
    return [{ rule: 'linearizable', message: where + describeFailure(spec, part, result) }]
  })
}

function partitionCalls<State, Input, Output>(
  spec: SequentialSpec<State, Input, Output>,
  calls: readonly TimedCall<Input, Output>[],
): Map<string, TimedCall<Input, Output>[]> {
  const parts = new Map<string, TimedCall<Input, Output>[]>()
  for (const call of calls) {
    const name = spec.partition?.(call.input) ?? ''
    const part = parts.get(name)
    if (part === undefined) parts.set(name, [call])
    else part.push(call)
  }
  return parts
}

/**
 * Describes a failure: the response that cannot be explained, the longest order before it, and the
 * calls that could not be placed.
 */
function describeFailure<State, Input, Output>(
  spec: SequentialSpec<State, Input, Output>,
  calls: readonly TimedCall<Input, Output>[],
  { order, stuck }: SearchResult,
): string {
  const line = ({ id, input, output }: TimedCall<Input, Output>) => {
    const received = spec.describe?.(input, output)
    return `#${id} ${received ?? `${describeValue(input)} -> ${output === undefined ? 'unknown' : describeValue(output)}`}`
  }
  const culprit = calls[stuck!]!
  const placed = new Set(order)
  const beside = calls.filter((call, i) => {
    return i !== stuck && !placed.has(i) && call.began < culprit.ended
  })
  const last = order.slice(-CALLS_SHOWN_MAX).map((i) => line(calls[i]!))
  const skipped = order.length - last.length
  return [
    `no order explains ${line(culprit)}`,
    `longest order before it: ${skipped > 0 ? `${skipped} calls, ` : ''}${last.join('; ') || 'none'}`,
    `calls that could not be placed: ${beside.slice(0, CALLS_SHOWN_MAX).map(line).join('; ') || 'none'}`,
  ].join('\n  ')
}
