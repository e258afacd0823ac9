/**
 * Holds back the writes of clients while history fills a quota, until the leader has compacted it.
 * It takes the place of the NOSPACE alarm for history that grows faster than compactions remove it.
 */

import type { Clock, Timer } from '../../../client/host/clock.js'
import { AlarmType } from '../../../client/wire/generated/rpc.js'
import type { StateMachine } from '../../state/machine.js'
import { type CostlyRequest, cost } from '../../state/space/quota.js'
import type { SpaceManager } from './space-manager.js'

const POLL_INTERVAL_MS = 50

/**
 * Time without a compaction after which the writes go on, in milliseconds. The leader may have a
 * retention, and then raises the alarm itself.
 */
const STALLED_MS = 10_000

/** Dependencies of {@link CompactionWait}. */
export interface CompactionWaitOptions {
  readonly clock: Clock
  readonly machine: () => StateMachine
  /** False while a snapshot replaces the database. */
  readonly isReadable: () => boolean
  readonly usedBytes: () => number
  readonly spaceManager: SpaceManager
  /** Proposes the writes that have waited. */
  readonly onEnd: () => void
}

/** The wait of one member. */
export class CompactionWait {
  readonly #options: CompactionWaitOptions
  #timer: Timer | undefined

  constructor(options: CompactionWaitOptions) {
    this.#options = options
  }

  /** Whether writes must not be proposed now. */
  get isOn(): boolean {
    return this.#timer !== undefined
  }

  /** Starts the wait if a request fits only after a compaction. */
  check(request: CostlyRequest): void {
    const bytes = this.isOn ? 0 : cost(request)
    if (bytes === 0 || !this.#needsCompaction(bytes)) return
    const { clock, machine, spaceManager, onEnd } = this.#options
    let last = { revision: machine().store.compactRevision, atMs: clock.now() }
    const wait = () => {
      spaceManager.requestCompaction()
      this.#timer = clock.after(POLL_INTERVAL_MS, () => {
        const revision = machine().store.compactRevision
        if (revision !== last.revision) last = { revision, atMs: clock.now() }
        if (clock.now() - last.atMs < STALLED_MS && this.#needsCompaction(bytes)) return wait()
        this.#timer = undefined
        onEnd()
      })
    }
    wait()
  }

  stop(): void {
    this.#timer?.cancel()
  }

  #needsCompaction(bytes: number): boolean {
    const { machine, isReadable, usedBytes, spaceManager } = this.#options
    if (!isReadable()) return false
    const state = machine()
    const { quotaBytes, heapQuotaBytes } = spaceManager.smallestQuotas
    const excess = usedBytes() + bytes - quotaBytes
    const heapExcess = state.heapQuota.usedBytes - heapQuotaBytes
    if ((excess < 0 && heapExcess < 0) || state.alarms.isActive(AlarmType.NOSPACE)) return false
    return excess < state.freeableBytes && heapExcess < state.freeableHeapBytes
  }
}
