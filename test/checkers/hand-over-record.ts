/** Records of callbacks, and of what happened to their processes. Times are true milliseconds. */

/** The recipes that run a callback. */
export const WORK_KINDS = ['lock', 'permit', 'leader', 'tick', 'item', 'once'] as const

/** One of {@link WORK_KINDS}. */
export type WorkKind = (typeof WORK_KINDS)[number]

/** A stretch of time. `toMs` is infinite until it has ended. */
export interface Period {
  readonly fromMs: number
  toMs: number
}

/** A process with a coordinator. */
export interface HolderRecord {
  readonly name: string
  readonly ttlMs: number
  readonly blockedMsMax: number
  /** The time that a leader which has read its signal has to stop after a loss. */
  readonly leaderStopMs: number
  /** Whether it has an `outageMsMax`, which then exceeds the length of the run. */
  readonly toleratesOutages: boolean
  readonly blocks: Period[]
  readonly pauses: Period[]
  /** When it could not reach any member. */
  readonly cuts: Period[]
  /** From the call to `close()` until its time limit. */
  closing?: Period
  /** Infinite while it lives. */
  exitedMs: number
}

/** One call to a callback. The times of what has not happened are infinite. */
export interface CallbackRecord {
  readonly holder: HolderRecord
  readonly kind: WorkKind
  /** Callbacks of one kind and name exclude each other, beyond `limit` at a time. */
  readonly name: string
  readonly limit: number
  readonly token: number
  /** The keys of its guard. Others can have the work once one of them is gone. */
  readonly keys: readonly string[]
  /** A unique text, which is stored if the work counts as done. */
  readonly output: string
  readonly startedMs: number
  readonly timesOutMs: number
  /** Whether it is a leader that has taken its signal, and so has a time to stop after a loss. */
  readonly isObeyingLeader: boolean
  /** Whether it is an item's handler, a tick or `once` that never reads its signal, and so sees no abort. */
  readonly isUnaware: boolean
  /** Whether it has ended without an error. */
  hasReturned: boolean
  abortedMs: number
  /** The last time at which it asked, and was told that it held the work. */
  believedMs: number
  endedMs: number
}

/** The records of a run. */
export class HandOverMaterial {
  readonly holders: HolderRecord[] = []
  readonly callbacks: CallbackRecord[] = []
  /** When the leader or all members were frozen or down, until the cluster had a leader again. */
  readonly outages: Period[] = []
}

/** Returns the parts of a period that none of the others covers, in order. */
export function subtractPeriods({ fromMs, toMs }: Period, others: readonly Period[]): Period[] {
  const parts: Period[] = []
  let nextMs = fromMs
  for (const other of others.toSorted((a, b) => a.fromMs - b.fromMs)) {
    parts.push({ fromMs: nextMs, toMs: Math.min(toMs, other.fromMs) })
    nextMs = Math.max(nextMs, other.toMs)
  }
  return [...parts, { fromMs: nextMs, toMs }].filter((part) => part.toMs > part.fromMs)
}

/** Whether one of the periods touches the time from `fromMs` to `toMs`. */
export function touchesAny(periods: readonly Period[], fromMs: number, toMs = fromMs): boolean {
  return periods.some((one) => one.fromMs <= toMs && fromMs <= one.toMs)
}
