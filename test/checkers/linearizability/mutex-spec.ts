/**
 * A mutex with fencing tokens, and a resource that checks them.
 *
 * The specification of the mutex applies only while owners keep their sessions. Once a lease has
 * expired, two processes can consider themselves the owner, and only the resource can reject one of
 * them.
 */

import type { SequentialSpec } from './spec.js'

/** A call to a mutex. */
export interface MutexInput {
  readonly kind: 'acquire' | 'release'
  readonly owner: string
}

/** The output of a call. */
export interface MutexOutput {
  /** For an acquisition: higher than all earlier tokens. */
  readonly token?: number
}

/** The owner of a mutex. */
export interface MutexState {
  readonly owner: string | undefined
  /** Highest known token. */
  readonly token: number
}

/** One owner at a time, with increasing tokens. */
export const mutexSpec: SequentialSpec<MutexState, MutexInput, MutexOutput> = {
  init: () => ({ owner: undefined, token: 0 }),

  step(state, { kind, owner }, output) {
    if (kind === 'release') return state.owner === owner ? [{ ...state, owner: undefined }] : []
    if (state.owner !== undefined) return []
    if (output?.token === undefined) return [{ ...state, owner }]
    return output.token > state.token ? [{ owner, token: output.token }] : []
  },

  equals: (a, b) => a.owner === b.owner && a.token === b.token,
  hash: ({ owner, token }) => token * 2 + Number(owner === undefined),
}

/** A call to a fenced resource: a write with a token, or a read without one. */
export interface FencedInput {
  readonly token?: number
  readonly value?: string
}

/** The output of a call. */
export interface FencedOutput {
  /** Whether a write was accepted, or undefined for a read. */
  readonly accepted?: boolean
  /** The value that a read returned, or undefined for a write. */
  readonly value?: string | undefined
}

/** The content of a fenced resource. */
export interface FencedState {
  readonly token: number
  readonly value: string | undefined
}

/** Accepts a write unless a higher token has already been accepted. */
export const fencedSpec: SequentialSpec<FencedState, FencedInput, FencedOutput> = {
  init: () => ({ token: 0, value: undefined }),

  step(state, { token, value }, output) {
    if (token === undefined)
      return output === undefined || output.value === state.value ? [state] : []
    const accepted = token >= state.token
    if (output?.accepted !== undefined && output.accepted !== accepted) return []
    return [accepted ? { token, value } : state]
  },

  equals: (a, b) => a.token === b.token && a.value === b.value,
  hash: ({ token }) => token,
}
