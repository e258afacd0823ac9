/** Interface to the state machine of a program that uses `conclave/raft`. */

/** A state in memory that a member replicates. If a method throws, the member shuts down. */
export interface Application {
  /** Applies the command at a log index, and returns the outcome for its proposer. */
  apply(command: Uint8Array, index: number): unknown
  /** Encodes the whole state. */
  snapshot(): Uint8Array
  /** Replaces the whole state. */
  restore(snapshot: Uint8Array): void
}
