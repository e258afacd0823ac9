/** A first-in, first-out queue. */

import type { SequentialSpec } from './spec.js'

/** A call to a queue. */
export type QueueInput = { readonly kind: 'push'; readonly item: string } | { readonly kind: 'pop' }

/** The output of a call. `item` is undefined for a push, and for a pop from an empty queue. */
export interface QueueOutput {
  readonly item?: string | undefined
}

/** The sequential behavior of a queue. */
export const queueSpec: SequentialSpec<readonly string[], QueueInput, QueueOutput> = {
  init: () => [],

  step(state, input, output) {
    if (input.kind === 'push') return [[...state, input.item]]
    if (output !== undefined && output.item !== state[0]) return []
    return [state.slice(1)]
  },

  equals: (a, b) => a.length === b.length && a.every((item, i) => item === b[i]),
  hash: (state) => state.length,
}
