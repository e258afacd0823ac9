/**
 * Registers: keys with one value that can be read, written, deleted, and compared and swapped.
 *
 * The state includes the revision of the last write, because clients compare it. After a write
 * without a response, that revision is unknown and matches any other.
 */

import type { SequentialSpec } from './spec.js'

/** The content of a register. */
export interface Register {
  /** Undefined if the key does not exist. */
  readonly value: string | undefined
  /** Revision of the last write; 0 without a value, undefined if it is unknown. */
  readonly revision: number | undefined
}

/** A call to a register. */
export type RegisterInput = { readonly key: string } & (
  | { readonly kind: 'read' }
  /** Writes a value, or deletes it. */
  | { readonly kind: 'write'; readonly value: string | undefined }
  /** Writes if the register has this content. */
  | { readonly kind: 'swap'; readonly from: RegisterGuard; readonly value: string }
)

/** A condition on a register. */
export type RegisterGuard = { readonly value: string } | { readonly revision: number }

/** The output of a call. Absent fields were not returned. */
export interface RegisterOutput {
  /** Content before the call. */
  readonly seen?: Register
  /**
   * Whether the register was changed: false for a failed swap, or if there was nothing to delete.
   */
  readonly written?: boolean
  /** Revision of the write. */
  readonly revision?: number
}

const NOTHING: Register = { value: undefined, revision: 0 }

/** The sequential behavior of registers. */
export const registerSpec: SequentialSpec<Register, RegisterInput, RegisterOutput> = {
  init: () => NOTHING,

  step(state, input, output) {
    const before = mergeSeen(state, output?.seen)
    if (before === undefined) return []
    if (input.kind === 'read') return [before]
    const after = { value: input.value, revision: output?.revision }
    if (input.kind === 'write') {
      if (input.value !== undefined) return [after]
      const there = before.value !== undefined
      return output?.written === undefined || output.written === there ? [NOTHING] : []
    }
    const possible = listPossibleOutcomes(before, input.from)
    const received = possible.filter(
      (swaps) => output?.written === undefined || output.written === swaps,
    )
    return received.map((swaps) => (swaps ? after : before))
  },

  equals: (a, b) => a.value === b.value && a.revision === b.revision,

  hash({ value, revision }) {
    let hash = revision ?? -1
    for (let i = 0; i < (value?.length ?? 0); i++) hash = Math.imul(hash, 31) + value!.charCodeAt(i)
    return hash | 0
  },

  partition: ({ key }) => key,
}

/** Returns the possible results of a guard: both if the revision is unknown. */
function listPossibleOutcomes(state: Register, guard: RegisterGuard): boolean[] {
  if ('value' in guard) return [state.value === guard.value]
  if (state.revision === undefined) return guard.revision === 0 ? [false] : [true, false]
  return [state.revision === guard.revision]
}

/** Merges the state with an observed one. Returns undefined if they contradict each other. */
function mergeSeen(state: Register, seen: Register | undefined): Register | undefined {
  if (seen === undefined) return state
  if (state.value !== seen.value) return undefined
  if (state.revision === undefined) return seen
  const same = seen.revision === undefined || state.revision === seen.revision
  return same ? state : undefined
}
