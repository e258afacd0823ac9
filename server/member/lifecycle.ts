/** Starts and stops the components of a member. */

import type { Timer } from '../../client/host/clock.js'
import { LinkedList } from '../../client/host/collections/linked-list.js'
import { etcdErrors } from '../../client/wire/etcd-errors.js'
import type { RpcError } from '../../client/wire/status.js'
import type { MemberComponents } from './components.js'
import { CorruptionMonitor } from './corruption/corruption-monitor.js'
import { chooseSuccessor } from './leader/leader-tracker.js'

/**
 * The lifecycle of one member.
 *
 * `stop` hands over leadership, makes all data durable and closes the data directory. `abandon`
 * stops immediately and writes nothing more. In both cases, all components stop in the same turn of
 * the event loop, and waiting calls fail with etcd's error for a stopped server.
 */
export class Lifecycle {
  readonly #components: MemberComponents
  readonly #onStop = new LinkedList<() => void>()
  #tick: Timer | undefined
  #stopError: RpcError | undefined
  #isAbandoned = false
  /** Settles when the data directory is closed. Undefined while the member runs. */
  #closing: Promise<void> | undefined

  constructor(components: MemberComponents) {
    this.#components = components
  }

  /** The error for calls after this member has stopped. Undefined while it is running. */
  get stopError(): RpcError | undefined {
    return this.#stopError
  }

  /** Calls `run` when this member stops. Returns a function that removes the callback. */
  onStop(run: () => void): () => void {
    const link = this.#onStop.add(run)
    return () => link.remove()
  }

  /** Starts Raft and all timers. */
  start(): void {
    const { machine, raft, reconfiguration, deps } = this.#components
    reconfiguration.onStateOpened()
    this.#armTick()
    this.#components.autoCompaction.start()
    this.#components.spaceManager.start()
    const corruptionMonitor = new CorruptionMonitor(this.#components)
    corruptionMonitor.start()
    this.onStop(() => corruptionMonitor.stop())
    raft.start()
    this.#components.log.info('member started', {
      cluster: this.#components.clusterId.toString(16),
      appliedIndex: machine.appliedIndex,
      revision: machine.store.revision,
      fresh: deps.booted.isFirstStart,
    })
  }

  #armTick(): void {
    const { host, config } = this.#components.deps
    this.#tick = host.clock.after(config.heartbeatIntervalMs, () => {
      this.#armTick()
      this.#components.raft.tick()
      this.#components.monitor.onTick(this.#components.raft.status)
      this.#components.leaderAbsenceWarning.check()
      this.#components.eventLog.onTick()
      this.#components.revisionSampler.onTick()
      this.#components.recovery.onTick()
      this.#components.clientMemory.measure()
    })
  }

  /** Hands over leadership, makes all data durable and closes the data directory. Idempotent. */
  stop(): Promise<void> {
    this.#closing ??= this.#transferLeadership().then(() => this.#close())
    return this.#closing
  }

  /**
   * Stops immediately. The data directory is closed in the background; {@link stop} resolves when
   * this is done.
   */
  abandon(): void {
    if (this.#stopError !== undefined) return
    this.#isAbandoned = true
    this.#halt()
    const closing = this.#closing ?? this.#close()
    this.#closing = closing
    closing.catch((error: unknown) =>
      this.#components.log.warn('could not close the data directory', { error: String(error) }),
    )
  }

  /** Transfers leadership to the voter with the longest log. Gives up after an election timeout. */
  async #transferLeadership(): Promise<void> {
    const { raft, log, peers, reconfiguration } = this.#components
    const to = this.#components.isLeader ? chooseSuccessor(raft.status, peers) : undefined
    if (to === undefined) return
    log.info('handing over leadership', { to: to.toString(16) })
    await reconfiguration.transfer.start(to, () => !this.#components.isLeader)
  }

  #halt(): void {
    const components = this.#components
    const error = etcdErrors.stopped.error()
    this.#stopError = error
    this.#tick?.cancel()
    components.raft.stop(!this.#isAbandoned)
    if (!this.#isAbandoned) components.revisionSampler.sample()
    components.logCompactor.stop()
    components.autoCompaction.stop()
    components.spaceManager.stop()
    components.compactionWait.stop()
    components.publisher.stop()
    components.leaderFailover.stop()
    components.leaderTracker.stop()
    components.proposals.stop(error)
    components.leaseCalls.stop(error)
    components.reconfiguration.stop(error)
    components.reads.stop(error)
    components.pipelines.stop(error)
    components.lifelines.stop()
    components.recovery.stop()
    components.watchHub.close()
    components.clientMemory.stop()
    components.peers.close()
    for (const run of [...this.#onStop.drain()]) run()
  }

  async #close(): Promise<void> {
    if (this.#stopError === undefined) this.#halt()
    const { wal, state, directory } = this.#components.deps.booted
    const stopping = this.#components.snapshots.stop()
    const saved = this.#components.deps.revisionMapFile?.close(!this.#isAbandoned)
    try {
      await Promise.all([stopping, this.#isAbandoned ? state.abandon() : wal.close()])
      await (this.#isAbandoned ? wal.close() : state.close())
    } finally {
      const closed = this.#components.deps.auditFile?.close()
      if (saved !== undefined) await saved
      await directory.close()
      if (closed !== undefined) await closed
    }
  }
}
