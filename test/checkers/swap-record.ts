/**
 * Records of recipes based on compare-and-swap for their checker, swap-rules.ts.
 *
 * Positions come from the recorder that also records operations. An outcome is `failed` only if the
 * recipe reported that nothing was changed.
 */

/** Outcome of an operation. */
export type SwapOutcome = 'done' | 'failed' | 'unknown'

/**
 * A transfer made with the recipe for transactional memory. It writes both accounts and the key
 * `<bank>/done/<id>` in one revision.
 */
export interface TransferRecord {
  /** Unique id of the transfer. */
  readonly id: string
  /** Accounts are stored in `<bank>/account/<name>` as decimals. */
  readonly from: string
  readonly to: string
  readonly amount: number
  readonly outcome: SwapOutcome
}

/** An `add` on a counter. */
export interface AddRecord {
  readonly process: string
  /** The added number, greater than 0. */
  readonly amount: number
  readonly began: number
  readonly ended: number
  /** The returned value of the counter. */
  readonly outcome: number | 'failed' | 'unknown'
}

/** Numbers returned by a sequence. */
export interface NumbersRecord {
  /** Name of the handle. The numbers of each handle increase. */
  readonly handle: string
  readonly first: number
  readonly count: number
}

/** A granted worker id. */
export interface WorkerIdRecord {
  readonly process: string
  readonly key: string
  readonly leaseId: bigint
  readonly fencingToken: number
}

/** All records of one run. */
export interface SwapMaterial {
  readonly transfers: readonly TransferRecord[]
  readonly adds: readonly AddRecord[]
  readonly numbers: readonly NumbersRecord[]
  readonly workerIds: readonly WorkerIdRecord[]
}

/** Prefix of the accounts. */
export const BANK_PREFIX = 'swap/bank'
/** Balance of an account that was never written. */
export const INITIAL_BALANCE = 1_000
/** Name of the counter. */
export const COUNTER_NAME = 'swap/counter'
