/** What a listener needs to know about a connection, whatever its protocol. */

/** A connection that is being served. */
export interface ServedConnection {
  /** Whether the client has sent a request. */
  readonly hasRequests: boolean
  /** Closes the connection when its open calls have finished. */
  close(): void
  /** Disconnects the client if it is silent or stalled. Called at regular intervals. */
  check(): void
}
