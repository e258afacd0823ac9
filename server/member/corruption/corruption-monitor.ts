/** The leader's corruption checks: periodic, and after compactions. They raise CORRUPT alarms. */

import { setMaxListeners } from 'node:events'
import type { Timer } from '../../../client/host/clock.js'
import { AlarmAction, AlarmType } from '../../../client/wire/generated/rpc.js'
import type { MemberComponents } from '../components.js'
import { type Comparison, compareHashes } from './compare-hashes.js'

/** Runs the checks that the flags enable, while this member is the leader. */
export class CorruptionMonitor {
  readonly #components: MemberComponents
  readonly #stopping = new AbortController()
  readonly #timers = new Map<() => Promise<unknown>, Timer>()
  /** The newest compact revision at which all members had the same hash. */
  #checkedCompactRevision = 0

  constructor(components: MemberComponents) {
    this.#components = components
    // Each check adds a listener for each peer. Node would warn about more than ten.
    setMaxListeners(0, this.#stopping.signal)
  }

  /** Starts a timer for each enabled check. */
  start(): void {
    const { config } = this.#components.deps
    if (config.corruptCheckTimeMs > 0)
      this.#repeat(config.corruptCheckTimeMs, () =>
        this.#check(this.#components.machine.store.revision),
      )
    if (config.compactHashCheck)
      this.#repeat(config.compactHashCheckTimeMs, () => this.#checkCompaction())
  }

  /** Cancels the timers and the calls to peers. */
  stop(): void {
    this.#stopping.abort()
    for (const timer of this.#timers.values()) timer.cancel()
  }

  #repeat(intervalMs: number, check: () => Promise<unknown>): void {
    const { deps, log } = this.#components
    const { signal } = this.#stopping
    const run = async () => {
      try {
        if (this.#components.isLeader) await check()
      } catch (error) {
        if (!signal.aborted)
          log.warn('could not complete the corruption check', { error: String(error) })
      }
      if (!signal.aborted) this.#repeat(intervalMs, check)
    }
    this.#timers.set(check, deps.host.clock.after(intervalMs, run))
  }

  async #checkCompaction(): Promise<void> {
    const { compactRevision } = this.#components.machine.store
    if (compactRevision > this.#checkedCompactRevision && (await this.#check(compactRevision)))
      this.#checkedCompactRevision = compactRevision
  }

  /** Raises alarms for corrupt members. Returns whether all members have the same hash. */
  async #check(revision: number): Promise<boolean> {
    const { deps, log, reads } = this.#components
    if (this.#components.machine.members.list().length === 1) return true
    const { signal } = this.#stopping
    const options = { ...deps, log, signal, readBarrier: () => reads.barrier() }
    let comparison = await compareHashes(options, revision)
    // If this member's revision is too high, intact peers reach it at different times, and seem to
    // differ from each other. A second comparison also gives skipped peers another chance to vote.
    if (comparison.corruptIds.length > 0) comparison = await compareHashes(options, revision)
    if (comparison.corruptIds.length > 0) {
      await this.#raiseAlarms(comparison, revision)
      return false
    }
    log.info('the corruption check found no difference', { revision, hashes: comparison.summary })
    return comparison.isComplete
  }

  async #raiseAlarms({ corruptIds, summary }: Comparison, revision: number): Promise<void> {
    const { log, machine, proposals } = this.#components
    const isUnknown = corruptIds.includes(0n)
    log.error('members have different data, raising the CORRUPT alarm', {
      corruptMembers: isUnknown ? 'unknown' : corruptIds.map((id) => id.toString(16)).join(),
      revision,
      hashes: summary,
      remedy: isUnknown
        ? 'start all members, so that a majority shows which one is corrupt; or restore a backup'
        : 'remove these members, move their data away, add them again, and run "alarm disarm"',
    })
    const raised = machine.alarms.get(AlarmType.CORRUPT).map(({ memberID }) => memberID)
    for (const memberID of corruptIds.filter((id) => !raised.includes(id)))
      await proposals.submitInternal({
        alarm: { action: AlarmAction.ACTIVATE, memberID, alarm: AlarmType.CORRUPT },
      })
  }
}
