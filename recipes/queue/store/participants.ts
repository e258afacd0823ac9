/** How reports describe the consumers of a queue and their claims. */

/** A process that consumes the queue. */
export interface QueueParticipant {
  readonly owner: string
  readonly leaseId: bigint
  /** Number of items that the process holds or is ready to take. */
  readonly slots: number
  /** Number of items that the process holds. */
  readonly inflight: number
}

/** An item that a consumer is processing. */
export interface InflightItem {
  readonly id: string
  readonly priority: number
  readonly attempt: number
  /** Owner of the consumer's session. */
  readonly owner: string
  readonly leaseId: bigint
  readonly fencingToken: number
  /** When the item was claimed, by the consumer's wall clock, in milliseconds since 1970. */
  readonly sinceMs: number
}

/** The consumer that has claimed an item. */
export type Holder = Omit<InflightItem, 'id' | 'priority' | 'attempt'>
