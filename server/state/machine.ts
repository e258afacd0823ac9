/**
 * The replicated state machine: applies log entries with the same result on every member.
 *
 *   1. Skip an entry that has already been applied.
 *   2. Decode the command. Invalid bytes are a fatal error: a member that skipped them
 *      could differ from one that can read them.
 *   3. Check alarms, permissions and state, which may reject the command, then execute it.
 *   4. Write the applied index in the same backend batch (etcd #13766).
 *
 * The result does not depend on clocks, random numbers, the proposer or this member's settings
 * (etcd #11651, #18667). The quotas are local: they can turn the proposer's result into an error and
 * request an alarm, but they do not affect the state.
 */

import type { Clock } from '../../client/host/clock.js'
import { type Log, silentLog } from '../../client/host/log.js'
import { etcdErrors } from '../../client/wire/etcd-errors.js'
import {
  Command,
  type MemberRecord,
  type PipelineBatch,
} from '../../client/wire/generated/command.js'
import {
  ConfigChange,
  type ConfState,
  type Entry,
  EntryType,
} from '../../client/wire/generated/raft.js'
import { AlarmType } from '../../client/wire/generated/rpc.js'
import { RpcError } from '../../client/wire/status.js'
import { QUOTA_BYTES_DEFAULT, VALUE_CACHE_BYTES_MAX } from '../config/limits.js'
import type { CompactionMeter } from '../host/meters.js'
import type { Heap } from '../host/process/heap.js'
import type { IndexBuilder } from '../mvcc/index-builder.js'
import { runAtOnce, type Steps } from '../mvcc/steps.js'
import { Store } from '../mvcc/store.js'
import { readMark } from '../mvcc/store-meta.js'
import type { Backend } from '../storage/backend.js'
import { ApplicationState, type ApplicationStateOptions } from './application-state.js'
import type { AppliedEntry, ApplyResult } from './applied.js'
import { AppliedState } from './applied-state.js'
import { isClientWrite, needsSpace, runCommand } from './apply.js'
import { toAppliedLogin } from './auth/apply-auth.js'
import { AuthStore } from './auth/auth-store.js'
import { authorizeWrite, type Caller, toCaller } from './auth/authorize.js'
import { commandEffects } from './auth/effects.js'
import { computeFingerprint } from './fingerprint.js'
import { CheckedTxns } from './kv/checked-txns.js'
import { Lessor } from './leases/lessor.js'
import { checkMemberChange, executeMemberChange } from './members/apply-member.js'
import { type ChangeContext, decodeChangeContext, toNoOpChange } from './members/member-change.js'
import { Members } from './members/members.js'
import { applyPipeline } from './pipeline/apply-pipeline.js'
import { Sessions } from './pipeline/sessions.js'
import { Alarms } from './space/alarms.js'
import { HeapQuota } from './space/heap-quota.js'
import { type CostlyRequest, cost, estimateHistoryBytes, Quota } from './space/quota.js'
import type { WriteObserver } from './write-observer.js'

export type { AppliedEntry, ApplyResponse, ApplyResult } from './applied.js'

/** Nesting depth at which a command is decoded, so that the request in it is at depth 0. */
const COMMAND_DEPTH = -1

/** Size of the value cache as a share of the heap quota. It takes up to twice as much heap. */
const CACHE_SHARE = 1 / 16

/** Options for {@link StateMachine}. */
export interface StateMachineOptions extends ApplicationStateOptions {
  /** Clock for background work and lease deadlines. It does not affect how entries are applied. */
  readonly clock: Clock
  /**
   * Data size in bytes at which NOSPACE is raised. 0 (default) means 2 GiB; a negative value
   * disables the quota.
   */
  readonly quotaBytes?: number
  /** Whether the leader compacts to make room, so that history raises no alarm. Default false. */
  readonly compactsForRoom?: boolean
  /** The heap that limits keys and leases. Default: no limit. */
  readonly heap?: Heap | undefined
  /** Heap bytes that the backend needs for each record. Default 0. */
  readonly recordHeapBytes?: number | undefined
  /** Longest time between checkpoints of a lease, in milliseconds. Default 5 minutes. */
  readonly leaseCheckpointIntervalMs?: number
  /** Number of records that long scans of the store process in one slice. Default 1000. */
  readonly sliceRecords?: number
  readonly compactionMeter?: CompactionMeter | undefined
  readonly log?: Log
  /**
   * Called if background work finds the state corrupt. By default, this causes an unhandled
   * rejection.
   */
  readonly onFatal?: (reason: Error) => void
}

/** Initial state of a new cluster. */
export interface BootstrapState {
  readonly clusterId: bigint
  /** The initial members; for a joining member, the members to contact until it gets a snapshot. */
  readonly members: readonly MemberRecord[]
  /** Log position that this state corresponds to. */
  readonly index: number
  readonly term: number
  readonly confState: ConfState
  /** Whether authentication starts enabled. Default false. */
  readonly hasAuth?: boolean
}

/** The replicated state of one member. */
export class StateMachine {
  readonly store: Store
  readonly lessor: Lessor
  readonly sessions: Sessions
  readonly checkedTxns = new CheckedTxns()
  readonly members: Members
  readonly alarms: Alarms
  readonly auth: AuthStore
  readonly quota: Quota
  readonly heapQuota: HeapQuota
  /** Undefined on a key-value server. */
  readonly application: ApplicationState | undefined
  writeObserver: WriteObserver | undefined
  /**
   * Called when an entry or a snapshot has changed users, roles or permissions, before watchers can
   * get later events. It must not change the state.
   */
  onPermissionsChanged: ((wasEnabled: boolean) => void) | undefined
  readonly #applied: AppliedState
  readonly #backend: Backend
  readonly #log: Log
  readonly #compactsForRoom: boolean

  private constructor(
    options: StateMachineOptions,
    store: Store,
    heapQuota: HeapQuota,
    application?: ApplicationState,
  ) {
    const { backend, clock, leaseCheckpointIntervalMs } = options
    this.store = store
    this.heapQuota = heapQuota
    this.application = application
    this.#backend = backend
    this.#compactsForRoom = options.compactsForRoom ?? false
    this.#log = options.log ?? silentLog
    this.#applied = new AppliedState(backend)
    const lessorOptions = {
      backend,
      clock,
      heapQuota,
      checkpointIntervalMs: leaseCheckpointIntervalMs,
    }
    this.lessor = new Lessor(lessorOptions, store.leaseKeys())
    this.sessions = new Sessions(backend, this.lessor, heapQuota)
    this.members = new Members(backend)
    this.alarms = new Alarms(backend)
    this.auth = new AuthStore(backend)
    const size = () => backend.sizes().usedBytes
    const freeable = () => this.freeableBytes
    this.quota = new Quota(options.quotaBytes ?? 0, QUOTA_BYTES_DEFAULT, size, freeable)
  }

  /**
   * Loads the state from the backend, on start and after a snapshot has been installed.
   *
   * @param built the key index, if it has been built already.
   * @throws {ConclaveError} `HEAP_TOO_SMALL`
   */
  static async open(options: StateMachineOptions, built?: IndexBuilder): Promise<StateMachine> {
    const application = ApplicationState.open(options)
    const heapQuota = new HeapQuota(options.heap)
    const cacheBytesMax = Math.min(VALUE_CACHE_BYTES_MAX, CACHE_SHARE * heapQuota.bytesMax)
    let store: Store | undefined
    try {
      store = await Store.open(options.backend, { ...options, cacheBytesMax, heapQuota }, built)
      return new StateMachine(options, store, heapQuota, application)
    } catch (error) {
      store?.close()
      heapQuota.close()
      throw error
    }
  }

  /** Estimated bytes of the database that the leader frees when they are needed. */
  get freeableBytes(): number {
    if (!this.#compactsForRoom) return 0
    const { usedBytes } = this.#backend.sizes()
    const history = estimateHistoryBytes(this.store, usedBytes)
    // The store forgets old versions before the commit that frees their pages.
    const committed = readMark(this.#backend.durable, 'mvcc/compact/finished') ?? -1
    const isFreeing = committed < this.store.compactRevision
    return isFreeing ? Math.max(history, usedBytes - this.store.liveBytes) : history
  }

  /** Bytes of the heap that the leader frees when they are needed. */
  get freeableHeapBytes(): number {
    return this.#compactsForRoom ? this.heapQuota.historyBytes : 0
  }

  /** Whether this member has no room in memory for more keys or leases. */
  get isMemoryFull(): boolean {
    const { heapQuota, lessor } = this
    if (lessor.isFull) return true
    return heapQuota.isFull && heapQuota.usedBytes - this.freeableHeapBytes >= heapQuota.bytesMax
  }

  /** Whether both quotas have room for a request. Requests that add nothing always fit. */
  hasRoomFor(request: CostlyRequest): boolean {
    return this.quota.available(request) && (!this.isMemoryFull || cost(request) === 0)
  }

  /** Index of the last applied entry; 0 before the first. */
  get appliedIndex(): number {
    return this.#applied.index
  }

  /** Term of the last applied entry. */
  get appliedTerm(): number {
    return this.#applied.term
  }

  /** The voters as of the applied index. */
  get confState(): ConfState {
    return this.#applied.confState
  }

  /** The version that all members support; empty until it is decided. */
  get clusterVersion(): string {
    return this.#applied.clusterVersion
  }

  /**
   * Initializes an empty state machine. All initial members pass the same arguments, so they start
   * with the same state.
   */
  bootstrap({ clusterId, members, index, term, confState, hasAuth }: BootstrapState): void {
    if (this.appliedIndex !== 0) throw new Error('Cannot bootstrap: the state is not empty')
    this.members.bootstrap(clusterId, members)
    if (hasAuth) this.auth.bootstrap()
    this.#applied.setConfState(confState)
    this.#applied.advance(index, term)
  }

  /** Takes over the observers of the state that a snapshot has replaced with this one. */
  takeOverFrom({ writeObserver, onPermissionsChanged, auth }: StateMachine): void {
    this.writeObserver = writeObserver
    this.onPermissionsChanged = onPermissionsChanged
    this.#reportPermissions(auth.isEnabled, auth.revision)
  }

  /**
   * Applies the next NORMAL entry. Returns undefined if there is no result: the entry has already
   * been applied, or is the empty entry of a new leader.
   *
   * @throws {Error} if the entry is out of order or not a command, or if the heap is about to
   *   overflow. This is a fatal error.
   */
  apply(entry: Entry): AppliedEntry | undefined {
    return runAtOnce(this.applySteps(entry))
  }

  /**
   * Applies an entry in steps; most entries take one. Between the steps, reads see only complete
   * revisions. The caller must run all steps, and must not apply anything else in the meantime.
   */
  *applySteps(entry: Entry): Steps<AppliedEntry | undefined> {
    if (!this.#isNext(entry, EntryType.NORMAL)) return undefined
    if (entry.data.length === 0) {
      this.#applied.advance(entry.index, entry.term)
      return undefined
    }
    const command = Command.decode(entry.data, undefined, COMMAND_DEPTH)
    const { isEnabled, revision } = this.auth
    this.#backend.hold()
    const outcome = command.pipeline
      ? yield* this.#applyBatch(command.pipeline, toCaller(command), entry)
      : yield* this.#applyCommand(command, entry)
    this.#applied.advance(entry.index, entry.term)
    this.#backend.release()
    this.heapQuota.assertFits()
    this.#reportPermissions(isEnabled, revision)
    const { proposer, requestId } = command
    const login =
      command.auth?.login && toAppliedLogin(command.auth.login, outcome.result, this.auth)
    const { result, raiseNoSpace } = outcome
    return { index: entry.index, proposer, requestId, result, raiseNoSpace, login }
  }

  /**
   * Applies a CONFIG_CHANGE entry. Writes the members, voters and applied index in one batch.
   *
   * @param apply applies a change in raft and returns the new voters. If the change in the entry is
   *   rejected, `apply` gets a change that has no effect instead. Not called if the entry has already
   *   been applied.
   * @returns undefined if the entry has already been applied.
   * @throws {Error} same as {@link apply}.
   */
  applyConfigChange(
    entry: Entry,
    apply: (change: ConfigChange) => ConfState,
  ): AppliedEntry | undefined {
    if (!this.#isNext(entry, EntryType.CONFIG_CHANGE)) return undefined
    const change = ConfigChange.decode(entry.data)
    const context = decodeChangeContext(change.context)
    const result = this.#changeMembers(change, context)
    this.#applied.setConfState(apply(result.ok ? change : toNoOpChange(change)))
    this.#applied.advance(entry.index, entry.term)
    const { proposer, requestId } = context
    return { index: entry.index, proposer, requestId, result, raiseNoSpace: false }
  }

  /**
   * Returns a text that is equal for two members if and only if their replicated states are equal.
   */
  fingerprint(): Promise<string> {
    return computeFingerprint(this)
  }

  /** Stops background work. Does not close the backend. */
  close(): void {
    this.lessor.demote()
    this.store.close()
    this.heapQuota.close()
  }

  /** Frees the memory of a closed state, so that a snapshot can be loaded. Reads must have ended. */
  release(): void {
    this.store.release()
    this.lessor.release()
    this.sessions.release()
  }

  #reportPermissions(wasEnabled: boolean, previousRevision: number): void {
    if (this.auth.isEnabled !== wasEnabled || this.auth.revision !== previousRevision)
      this.onPermissionsChanged?.(wasEnabled)
  }

  *#applyCommand(
    command: Command,
    entry: Entry,
  ): Steps<Pick<AppliedEntry, 'result' | 'raiseNoSpace'>> {
    const isOverQuota = !this.hasRoomFor(command)
    const result = yield* this.#executeCommand(command, entry)
    const outcome = result.ok ? result.response : result.error
    this.writeObserver?.onWrite(command, outcome, command.username, entry.index)
    if (!result.ok) return { result, raiseNoSpace: false }
    this.quota.spend(command)
    if (!isOverQuota) return { result, raiseNoSpace: false }
    return { result: { ok: false, error: etcdErrors.noSpace.error() }, raiseNoSpace: true }
  }

  /**
   * Applies a batch. The session keeps the answers, whether this member is over its quota or not.
   */
  *#applyBatch(
    batch: PipelineBatch,
    caller: Caller,
    { index }: Entry,
  ): Steps<Pick<AppliedEntry, 'result' | 'raiseNoSpace'>> {
    try {
      const { writes, costBytes, answers } = yield* applyPipeline(this, batch, caller, index)
      const fits = this.quota.spendBatch(costBytes, writes)
      const raiseNoSpace = !fits || (costBytes > 0 && this.isMemoryFull)
      return { result: { ok: true, response: { answers } }, raiseNoSpace }
    } catch (error) {
      if (!(error instanceof RpcError)) throw error
      return { result: { ok: false, error }, raiseNoSpace: false }
    }
  }

  *#executeCommand(command: Command, entry: Entry): Steps<ApplyResult> {
    const before = this.store.revision
    try {
      if (isClientWrite(command) && this.alarms.isActive(AlarmType.CORRUPT))
        throw etcdErrors.corrupt.error()
      if (needsSpace(command) && this.alarms.isActive(AlarmType.NOSPACE))
        throw etcdErrors.noSpace.error()
      if (this.auth.isEnabled && !command.isInternal)
        yield* authorizeWrite(this, toCaller(command), commandEffects(command))
      return { ok: true, response: yield* runCommand(this, this.#applied, command, entry) }
    } catch (error) {
      if (!(error instanceof RpcError)) throw error
      if (this.store.revision !== before)
        throw new Error('A rejected command changed the state', { cause: error })
      return { ok: false, error }
    }
  }

  #changeMembers(change: ConfigChange, context: ChangeContext): ApplyResult {
    try {
      checkMemberChange(this.members, this.confState, change, context)
    } catch (error) {
      if (!(error instanceof RpcError)) throw error
      this.#log.warn('membership change rejected', { reason: error.details })
      return { ok: false, error }
    }
    return { ok: true, response: executeMemberChange(this.members, change, context) }
  }

  /** Returns false if the entry has already been applied. */
  #isNext({ index, type }: Entry, expected: EntryType): boolean {
    if (index <= this.appliedIndex) return false
    if (index !== this.appliedIndex + 1)
      throw new Error(`Cannot apply entry ${index} after entry ${this.appliedIndex}`)
    if (type !== expected) throw new Error(`Entry ${index} has type ${type}, expected ${expected}`)
    return true
  }
}
