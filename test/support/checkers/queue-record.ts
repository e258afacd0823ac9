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
  /** Create revision of the claim. */
  readonly token: number
  /**
   * Result of the acknowledgement, or undefined if the item was not acknowledged or no response
   * arrived.
   */
  ack: 'done' | 'lost' | undefined
}

/** All records about queues in one run. */
export interface QueueMaterial {
  readonly enqueues: readonly EnqueueRecord[]
  readonly deliveries: readonly DeliveryRecord[]
}
