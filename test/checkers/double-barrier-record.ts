/** What the participants in a double barrier observed: the input of check-double-barriers.ts. */

import type { Moment } from './lock-record.js'

/** One attempt to take part in a round. */
export interface DoubleBarrierRecord {
  readonly process: string
  readonly name: string
  /** Required number of participants. */
  readonly count: number
  readonly key: string
  /** When `enter` was called. */
  readonly asked: Moment
  /** When `enter` returned and with which round, or undefined if it failed. */
  readonly entered: { readonly moment: Moment; readonly round: number } | undefined
  /** When `enter` was rejected because the round was full. */
  readonly rejected: Moment | undefined
  /** When `leave` returned. */
  readonly left: Moment | undefined
}
