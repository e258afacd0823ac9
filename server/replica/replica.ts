/** The interface of a running replica. */

/** A member of a cluster of replicas. */
export interface ReplicaMember {
  readonly id: bigint
  /** Empty until a member that was added has started. */
  readonly name: string
  readonly peerUrls: readonly string[]
  /** Whether the member receives the log without voting. */
  readonly isLearner: boolean
}

/** A replica's own view of Raft, which may be outdated. */
export interface ReplicaStatus {
  readonly isLeader: boolean
  /** Undefined while no leader is known. */
  readonly leaderId: bigint | undefined
  readonly term: number
  readonly commitIndex: number
  readonly appliedIndex: number
}

/**
 * One member of a replicated state machine. Calls work on every member unless stated otherwise.
 * They wait for a majority for 5 s plus two election timeouts, and fail with `closed` after a stop.
 */
export interface Replica<Command, Result> extends AsyncDisposable {
  readonly id: bigint
  readonly status: ReplicaStatus
  /**
   * Resolves with the reason when the replica shuts down by itself: after a failure of the disk,
   * `snapshot` or `restore`, or after its removal (`MEMBER_REMOVED`).
   */
  readonly failed: Promise<Error>
  /** Resolves when a leader is known and this member has a state. Has no time limit. */
  ready(): Promise<void>
  /**
   * Replicates a command, which is applied at most once. Resolves with the result of `apply` on this
   * member, after a majority has stored the command.
   *
   * @throws the error that `apply` has thrown.
   * @throws {ConclaveError} `outcome-unknown`: the command may be applied, even later.
   *   `invalid-argument`, `request-too-large`, `too-many-requests`, `no-leader`: it is not applied.
   */
  propose(command: Command): Promise<Result>
  /**
   * Reads linearizably: calls `query` once the local state includes all commands that any member
   * applied before this call. `query` must not change the state.
   *
   * @throws {ConclaveError} `unavailable`, `too-many-requests`
   */
  read<T>(query: () => T): Promise<T>
  /** Lists the members, as a linearizable read. */
  listMembers(): Promise<ReplicaMember[]>
  /**
   * Adds a member, by default as a voter, and returns its id. Start it afterwards, with
   * `initialClusterState: 'existing'`.
   *
   * @throws {ConclaveError} `invalid-argument`, `member-exists`, `member-not-ready`,
   *   `outcome-unknown`
   */
  addMember(
    peerUrls: readonly string[],
    options?: { readonly isLearner?: boolean | undefined },
  ): Promise<bigint>
  /**
   * Makes a learner a voter, once it has at least 90% of the leader's log.
   *
   * @throws {ConclaveError} `member-not-found`, `member-not-ready`, `outcome-unknown`
   */
  promoteMember(id: bigint): Promise<void>
  /**
   * Removes a member, which then shuts down.
   *
   * @throws {ConclaveError} `member-not-found`, `member-not-ready`, `outcome-unknown`
   */
  removeMember(id: bigint): Promise<void>
  /** Makes another voter the leader. @throws {ConclaveError} `not-leader` except on the leader. */
  transferLeadership(id: bigint): Promise<void>
  /** Hands over leadership, and releases the ports and the data directory. Idempotent. */
  stop(): Promise<void>
}
