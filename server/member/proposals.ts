/**
 * Proposals that wait to be applied.
 *
 * Each proposal has a request id, which is used to find its caller when the entry is applied. If
 * there is no leader, the proposal waits until one is known, as in etcd. After the request timeout,
 * the caller gets an error, but the write may still be applied.
 *
 * A proposal can be lost with its leader. It is proposed again once this member has applied an
 * entry of a later term, because the lost one can then never be applied:
 *
 * 1. Raft accepts a proposal only in the term in which it was sent, so its entry has that term.
 * 2. Terms never decrease in a log, so the entry precedes all entries of later terms.
 * 3. All later leaders have the applied entry, and the same entries before it (Raft paper, 5.4).
 *    This member has applied those, and the proposal was not among them.
 *
 * This also holds if the old leader returns with the proposal in its log: it cannot be elected
 * without the applied entry, and a new leader removes the proposal.
 */

import type { Clock, Timer } from '../../client/host/clock.js'
import { encodeBytes, type Init, type Writer } from '../../client/wire/codec.js'
import { etcdErrors } from '../../client/wire/etcd-errors.js'
import { Command } from '../../client/wire/generated/command.js'
import { type RpcError, Status } from '../../client/wire/status.js'
import { PROPOSALS_WAITING_MAX, REQUEST_BYTES_LIMIT } from '../config/limits.js'
import { ProposalDropped } from '../raft/raft.js'
import { needsSpace } from '../state/apply.js'
import { ANONYMOUS, type Caller } from '../state/auth/authorize.js'
import type { AppliedEntry, ApplyResult } from '../state/machine.js'
import type { ChangeOrigin } from '../state/members/member-change.js'

/** Options for {@link Proposals}. */
export interface ProposalsOptions {
  readonly clock: Clock
  readonly selfId: bigint
  /** First request id. Random and below 2^52, so that a restarted member does not reuse ids. */
  readonly firstRequestId: number
  readonly timeoutMs: number
  readonly requestBytesMax: number
  /**
   * Maximum total size in bytes of the encoded proposals that are kept until they are applied.
   * Beyond this, no proposal waits for a leader, and those that are lost with a leader fail.
   */
  readonly parkedBytesMax: number
  /** Proposes an entry to Raft. @throws {ProposalDropped} */
  readonly propose: (data: Uint8Array, ignoresLimit?: boolean) => void
  /** Whether commands that add data must wait, until {@link Proposals.resume}. Default: never. */
  readonly mustWait?: () => boolean
  /** The current term of Raft. */
  readonly term: () => number
  /** Creates the error for a request that was started at this time and has timed out. */
  readonly timeoutError: (startedAtMs: number) => RpcError
}

/** The response to an applied command. */
export type ApplyResponse = Extract<ApplyResult, { ok: true }>['response']

interface Waiter {
  readonly startedAtMs: number
  resolve: (response: ApplyResponse) => void
  reject: (error: unknown) => void
  /** The encoded proposal. Undefined if it cannot be repeated. */
  data: Uint8Array | undefined
  /** Term in which Raft accepted the proposal; infinite if it must not be repeated. */
  term: number
}

/** The waiting proposals of one member. */
export class Proposals {
  /** Number of proposals that Raft has refused, that were lost, or that have timed out. */
  failedCount = 0
  readonly #options: ProposalsOptions
  /**
   * Oldest first, which is the order of timeouts. The key is the request id minus the first one,
   * because small integers are faster keys.
   */
  readonly #waiters = new Map<number, Waiter>()
  /** Keys of the proposals that wait for a leader, or for room. */
  readonly #parked = new Set<number>()
  /** Total size in bytes of the encoded proposals in `#waiters`. */
  #keptBytes = 0
  /** Term of the last applied entry. */
  #appliedTerm = 0
  #nextKey = 0
  #timer: Timer | undefined
  #stopError: RpcError | undefined

  constructor(options: ProposalsOptions) {
    this.#options = options
  }

  /** Number of waiting callers. */
  get waitingCount(): number {
    return this.#waiters.size
  }

  /**
   * Proposes a command of a client and waits for its response.
   *
   * @param caller the user whose permissions are checked when the command is applied.
   * @throws {RpcError}
   */
  submit(command: Init<Command>, caller: Caller = ANONYMOUS): Promise<ApplyResponse> {
    const { username, revision: authRevision } = caller
    return this.#submit(command, { username, authRevision }, this.#options.requestBytesMax)
  }

  /**
   * Proposes a command for the member itself, without the size limit for client requests. It needs
   * no permission.
   */
  submitInternal(command: Init<Command>): Promise<ApplyResponse> {
    return this.#submit(command, { isInternal: true }, REQUEST_BYTES_LIMIT)
  }

  #submit(
    command: Init<Command>,
    source: Init<Command>,
    requestBytesMax: number,
  ): Promise<ApplyResponse> {
    const { selfId: proposer, firstRequestId } = this.#options
    return this.#start((key, waiter) => {
      const requestId = firstRequestId + key
      // Encoded separately, because spreading the objects into one costs several times as much.
      const encode = (message: Init<Command>, writer?: Writer) =>
        Command.encode(
          message,
          Command.encode(source, Command.encode({ requestId, proposer }, writer)),
        )
      const data = encodeBytes<Command>({ encode }, command)
      if (data.length > requestBytesMax) return etcdErrors.requestTooLarge.error()
      if (this.#keptBytes + data.length <= this.#options.parkedBytesMax) this.#keep(waiter, data)
      const mustWait = this.#options.mustWait?.() && needsSpace(command as Command)
      if (!mustWait) return this.#propose(key, waiter, data)
      if (waiter.data === undefined) return etcdErrors.requestTooManyRequests.error()
      return void this.#parked.add(key)
    })
  }

  /**
   * Waits for the response to a membership change, which `propose` submits.
   *
   * @param propose receives the origin to store in the entry. Returns an error if the change is
   *   refused.
   */
  submitConfigChange(
    propose: (origin: ChangeOrigin) => RpcError | undefined,
  ): Promise<ApplyResponse> {
    const { selfId: proposer, firstRequestId } = this.#options
    return this.#start((key) => propose({ proposer, requestId: firstRequestId + key }))
  }

  #start(propose: (key: number, waiter: Waiter) => RpcError | undefined): Promise<ApplyResponse> {
    if (this.#stopError !== undefined) return Promise.reject(this.#stopError)
    if (this.#waiters.size >= PROPOSALS_WAITING_MAX)
      return Promise.reject(etcdErrors.requestTooManyRequests.error())
    const key = this.#nextKey++
    return new Promise((resolve, reject) => {
      const startedAtMs = this.#options.clock.now()
      const waiter: Waiter = { startedAtMs, resolve, reject, data: undefined, term: Infinity }
      this.#waiters.set(key, waiter)
      const refusal = propose(key, waiter)
      if (refusal !== undefined) this.#reject(key, refusal)
      else if (this.#timer === undefined) this.#armTimer()
    })
  }

  /**
   * Proposes a command for the member itself without waiting, for periodic work that is repeated
   * anyway. The leader accepts it beyond its limit for uncommitted entries, so that writers cannot
   * keep leases from expiring.
   */
  submitAndForget(command: Init<Command>): void {
    try {
      this.#options.propose(Command.encode({ ...command, isInternal: true }).finish(), true)
    } catch (error) {
      if (!(error instanceof ProposalDropped)) throw error
    }
  }

  /** Completes the proposal of an applied entry, if this member proposed it. */
  settle(applied: AppliedEntry): void {
    if (applied.proposer !== this.#options.selfId) return
    const key = applied.requestId - this.#options.firstRequestId
    const waiter = this.#waiters.get(key)
    if (waiter === undefined) return
    if (applied.result.ok) waiter.resolve(applied.result.response)
    else waiter.reject(applied.result.error)
    this.#remove(key, waiter)
  }

  /** Submits the proposals that were waiting for a leader, or for room. */
  resume(): void {
    const parked = [...this.#parked]
    this.#parked.clear()
    for (const key of parked) this.#repeat(key, this.#waiters.get(key)!)
  }

  /**
   * Repeats the proposals that were lost with an earlier leader, or fails those that cannot be
   * repeated. Call it for each applied entry.
   *
   * @param term term of the entry.
   */
  onApplied(term: number): void {
    if (term <= this.#appliedTerm) return
    this.#appliedTerm = term
    for (const [key, waiter] of this.#waiters) if (waiter.term < term) this.#repeat(key, waiter)
  }

  /**
   * Handles a snapshot that has replaced the state. It may include proposals that this member has
   * not seen being applied, so they must not be repeated.
   *
   * @param term term of the last entry in the snapshot.
   */
  onSnapshotInstalled(term: number): void {
    for (const waiter of this.#waiters.values()) if (waiter.term !== Infinity) this.#release(waiter)
    this.onApplied(term)
  }

  /** Fails waiting and later proposals with this error. */
  stop(error: RpcError): void {
    this.#stopError = error
    this.#timer?.cancel()
    this.#parked.clear()
    for (const waiter of this.#waiters.values()) waiter.reject(error)
    this.#waiters.clear()
    this.#keptBytes = 0
  }

  #repeat(key: number, waiter: Waiter): void {
    const refusal =
      waiter.data === undefined
        ? etcdErrors.timeoutDueToLeaderFail.error()
        : this.#propose(key, waiter, waiter.data)
    if (refusal !== undefined) this.#reject(key, refusal)
  }

  /** Proposes, or waits for a leader. Returns an error if neither is possible. */
  #propose(key: number, waiter: Waiter, data: Uint8Array): RpcError | undefined {
    const { propose, term } = this.#options
    try {
      propose(data)
      waiter.term = term()
      return undefined
    } catch (error) {
      if (!(error instanceof ProposalDropped)) throw error
      if (error.reason !== 'noLeader' && error.reason !== 'transferring')
        return etcdErrors.requestTooManyRequests.error()
      if (waiter.data === undefined) return etcdErrors.noLeader.error()
      waiter.term = Infinity
      this.#parked.add(key)
      return undefined
    }
  }

  #keep(waiter: Waiter, data: Uint8Array): void {
    waiter.data = data
    this.#keptBytes += data.length
  }

  #release(waiter: Waiter): void {
    this.#keptBytes -= waiter.data?.length ?? 0
    waiter.data = undefined
  }

  /** Starts the timer for the oldest proposal. */
  #armTimer(): void {
    const oldest = this.#waiters.values().next().value
    if (oldest === undefined) {
      this.#timer = undefined
      return
    }
    const { clock, timeoutMs } = this.#options
    const waitMs = Math.max(1, oldest.startedAtMs + timeoutMs - clock.now())
    this.#timer = clock.after(waitMs, () => this.#expire())
  }

  #expire(): void {
    const { clock, timeoutMs, timeoutError } = this.#options
    const now = clock.now()
    for (const [key, waiter] of this.#waiters) {
      if (waiter.startedAtMs + timeoutMs > now) break
      this.#reject(key, timeoutError(waiter.startedAtMs))
    }
    this.#armTimer()
  }

  #reject(key: number, error: RpcError): void {
    if (error.code !== Status.INVALID_ARGUMENT) this.failedCount++
    const waiter = this.#waiters.get(key)!
    waiter.reject(error)
    this.#remove(key, waiter)
  }

  #remove(key: number, waiter: Waiter): void {
    this.#release(waiter)
    this.#parked.delete(key)
    this.#waiters.delete(key)
    // Old tables of the map refer to the waiter until a full garbage collection.
    waiter.resolve = waiter.reject = ignore
  }
}

function ignore(): void {}
