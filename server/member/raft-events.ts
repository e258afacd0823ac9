/** Passes Raft's output to the components of a member. */

import {
  type Entry,
  EntryType,
  type Message,
  MessageType,
  type SnapshotMetadata,
} from '../../client/wire/generated/raft.js'
import type { Steps } from '../mvcc/steps.js'
import type { MemberComponents } from './components.js'
import type { RaftEvents } from './raft-driver.js'

/** A member that has served a read within this many milliseconds probably gets more. */
const RECENT_READ_MS = 1_000

const isSnapshot = (message: Message): boolean => message.type === MessageType.SNAPSHOT

/** The {@link RaftEvents} of a running member. */
export class MemberRaftEvents implements RaftEvents {
  readonly #components: MemberComponents
  /** When a client's read was last noticed, in monotonic milliseconds. */
  #readAtMs = Number.NEGATIVE_INFINITY

  constructor(components: MemberComponents) {
    this.#components = components
  }

  /** Sends messages. A snapshot message is sent together with the snapshot's data. */
  send(messages: readonly Message[]): void {
    const { peers, snapshots, logCompactor } = this.#components
    if (!messages.some(isSnapshot)) {
      peers.send(messages)
      return
    }
    for (const message of messages.filter(isSnapshot)) {
      logCompactor.keepEntriesFor(message.to)
      snapshots.send(message)
    }
    const others = messages.filter((message) => !isSnapshot(message))
    if (others.length > 0) peers.send(others)
  }

  /**
   * Whether this member has watchers or calls in progress, or has recently served more than puts. An
   * application's state machine counts as a client.
   */
  hasClients(): boolean {
    const { watchHub, machine, calls, deps } = this.#components
    const nowMs = deps.host.clock.now()
    if (calls.takeHasRead()) this.#readAtMs = nowMs
    if (!calls.isIdle || nowMs - this.#readAtMs < RECENT_READ_MS) return true
    return machine.application !== undefined || watchHub.watcherCount > 0
  }

  /** Applies a committed entry and settles the request that proposed it. */
  *apply(entry: Entry): Steps<void> {
    const { machine, raft, deps, reconfiguration, logCompactor } = this.#components
    const { leaderTracker, proposals, monitor } = this.#components
    deps.observer?.applying?.(entry)
    const startedAtMs = monitor.now()
    const isChange = entry.type === EntryType.CONFIG_CHANGE
    const { learners } = machine.confState
    const applied = isChange
      ? machine.applyConfigChange(entry, (change) => raft.applyConfigChange(change))
      : yield* machine.applySteps(entry)
    monitor.onApplied(entry, startedAtMs)
    deps.observer?.applied?.(entry, applied)
    if (isChange) {
      if (this.#components.isLeader)
        monitor.promotions += learners.filter((id) => machine.confState.voters.includes(id)).length
      this.#components.eventLog.onMembersChanged()
      reconfiguration.onApplied()
    }
    logCompactor.onApplied(entry.index, entry.data.length)
    this.#components.revisionSampler.onApplied(entry)
    leaderTracker.onApplied(entry.term)
    proposals.onApplied(entry.term)
    if (applied === undefined) return
    if (applied.raiseNoSpace) this.#components.space.raise()
    if (applied.login !== undefined) this.#components.authentication.onLogin(applied.login)
    proposals.settle(applied)
  }

  /** Continues the reads, pipelines and membership changes that were waiting for applied entries. */
  onApplied(): void {
    this.#components.recovery.onApplied()
    this.#components.reads.onApplied()
    this.#components.pipelines.resume()
    this.#components.reconfiguration.retryChanges()
  }

  onReadConfirmed(context: number, index: number): void {
    if (context < 0) this.#components.revisionSampler.onReadConfirmed(context, index)
    else this.#components.reads.onConfirmed(context, index)
  }

  onLeadershipChanged(): void {
    const { leaderTracker, pipelines, reads, publisher } = this.#components
    this.#components.monitor.onLeader(this.#components.raft.status.leader)
    this.#components.revisionSampler.onLeadershipChanged()
    if (!leaderTracker.updateLeader()) return
    pipelines.onLeaderKnown()
    this.onTransferAborted()
    reads.onLeaderKnown()
    publisher.onLeaderKnown()
  }

  /** Proposes the requests that Raft has refused, because it accepts proposals again. */
  onTransferAborted(): void {
    this.#components.proposals.resume()
    this.#components.pipelines.resume()
    this.#components.reconfiguration.retryChanges()
  }

  /** Replaces the state with a received snapshot. Resolves when the new state is readable. */
  async install(metadata: SnapshotMetadata): Promise<void> {
    const { deps, watchHub, pipelines, snapshots, logCompactor, reconfiguration } = this.#components
    watchHub.detach()
    pipelines.detach()
    await deps.booted.state.install({ path: snapshots.findReceivedFile(metadata), metadata })
    if (!deps.isRunning()) return
    watchHub.attach(this.#components.machine.store)
    this.#components.revisionSampler.skip()
    deps.observer?.installed?.(metadata.index)
    logCompactor.reset(metadata.index)
    this.#components.eventLog.onMembersChanged()
    reconfiguration.onStateOpened()
    this.#components.authentication.onSnapshotInstalled()
    this.#components.proposals.onSnapshotInstalled(metadata.term)
    await snapshots.onInstalled()
    const { revision } = this.#components.machine.store
    this.#components.monitor.audit?.onSnapshotInstalled(metadata.index, revision)
    this.#components.log.info('installed a snapshot', { index: metadata.index, revision })
  }
}
