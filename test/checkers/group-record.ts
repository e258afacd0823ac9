/** What the members and observers of a group saw: the input of group-rules.ts. */

import type { Moment } from './lock-record.js'

/** A member from `join` to `leave`. */
export interface GroupMemberRecord {
  readonly process: string
  readonly key: string
  /** Whether no other process uses this id. */
  readonly isAlone: boolean
  /** When `join` was called. */
  readonly asked: Moment
  /** Times at which the recipe reported the member as present, with its fencing token. */
  readonly present: readonly { readonly moment: Moment; readonly token: number }[]
  /** When `leave` returned, or undefined if it failed. */
  readonly left: Moment | undefined
}

/** A change that an observer received. */
export interface ObservedGroupChange {
  readonly type: 'join' | 'leave' | 'update'
  readonly id: string
  readonly revision: number
  readonly synthetic: boolean
}

/** An observer, from its first list of members to its last. */
export interface GroupObserverRecord {
  readonly process: string
  readonly name: string
  /** The first list, or undefined if it was never read. */
  readonly first: { readonly revision: number; readonly ids: readonly string[] } | undefined
  /** The changes received between the two lists, in order. */
  readonly news: readonly ObservedGroupChange[]
  /** The last list. */
  readonly last: { readonly revision: number; readonly ids: readonly string[] } | undefined
}
