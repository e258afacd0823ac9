/** Records of queue operations for the queue checker. */

/** The result of an enqueue. */
export interface EnqueueRecord {
  readonly process: string
  readonly queue: string
  /** Unique for each item, but an item may be enqueued several times. */
  readonly id: string
  readonly outcome: 'done' | 'duplicate' | 'failed' | 'unknown'
}

/** An item delivered to a process. */
export interface DeliveryRecord {
  readonly process: string
  readonly queue: string
  readonly id: string
  readonly attempt: number
  /** As it is stored. */
  readonly value?: string
  /** Create revision of the claim. */
  readonly token: number
  /**
   * Result of the acknowledgement, or undefined if the item was not acknowledged or no response
   * arrived.
   */
  ack: 'done' | 'lost' | undefined
  /** What the handler returned, or the message that it threw. Unique for each delivery. */
  output?: string
}

/** A call to `upsert`. */
export interface UpsertRecord {
  readonly queue: string
  readonly id: string
  /** As it is stored. Unique for each call. */
  readonly value: string
  /** Whether the call has succeeded. */
  isDone: boolean
}

/** A call to `cancel`. */
export interface CancelRecord {
  readonly queue: string
  readonly id: string
  /** What it returned; undefined without a response. */
  isCancelled?: boolean
}

/** The outcome of `run` or `result`. */
export interface ResultRecord {
  readonly queue: string
  readonly id: string
  /** True time of the call, in milliseconds. */
  readonly askedMs: number
  /** `lost`: the item has failed because its worker crashed. */
  readonly outcome: 'done' | 'failed' | 'lost' | 'cancelled' | 'not-found'
  /** The result, or the message of the failure. */
  readonly output?: string
}

/** All records about queues in one run. */
export class QueueMaterial {
  readonly enqueues: EnqueueRecord[] = []
  readonly deliveries: DeliveryRecord[] = []
  readonly upserts: UpsertRecord[] = []
  readonly cancels: CancelRecord[] = []
  readonly results: ResultRecord[] = []
}

/** The times of a run. */
export interface QueueTiming {
  /** By revision: the true times between which it was first applied, in milliseconds. */
  readonly applied: readonly { readonly startedAtMs: number; readonly atMs: number }[]
  /** Maximum relative deviation of a client's clock rate. */
  readonly driftMax: number
  /** Maximum jump of a client's clock, in milliseconds. */
  readonly aheadMsMax: number
}

/** Reports that an item violates a rule. */
export type ReportViolation = (rule: string, id: string, message: string) => void
