/**
 * Refuses transactions that add to a backlog while there is still room for all other writes; see
 * client/wire/backlog.ts. The check precedes the proposal, so it never affects how an entry is
 * applied.
 */

import type { Clock } from '../../../client/host/clock.js'
import {
  type Backlog,
  refuseBacklog,
  refuseLongBacklog,
  USED_SHARE_MAX,
  weighBacklog,
} from '../../../client/wire/backlog.js'
import { etcdErrors } from '../../../client/wire/etcd-errors.js'
import type { TxnRequest } from '../../../client/wire/generated/rpc.js'
import { decodeKey } from '../../mvcc/interval.js'
import type { StateMachine } from '../../state/machine.js'
import { cost } from '../../state/space/quota.js'
import type { MemberState } from '../member-state.js'
import { readBacklog } from './backlog-terms.js'
import type { SpaceManager } from './space-manager.js'

/** Share of a quota that live data may fill before even the smallest backlog is refused. */
const LIVE_SHARE_MAX = 0.8
/** Share of a quota at which producers wait until the leader has compacted the history. */
const WAIT_SHARE = 0.85
/** Share of a quota below which history is not worth that wait. */
const HISTORY_SHARE_MIN = 0.08
/** Share of a quota for the writes that all members together have admitted but not applied. */
const PENDING_SHARE = 0.1
/** Time after which a write without a result no longer counts, in milliseconds. */
const PENDING_MS_MAX = 3_000
/** Upper bound on such writes while a backlog is long. Each may have dozens of items. */
const LONG_BACKLOG_PENDING_MAX = 500

/** Dependencies of {@link BacklogLimit}. */
export interface BacklogLimitOptions {
  readonly clock: Clock
  readonly machine: () => StateMachine
  /** The database. */
  readonly state: Pick<MemberState, 'sizes' | 'uncommittedBytes'>
  readonly spaceManager: SpaceManager
}

/** How one quota is used, in bytes. */
interface Usage {
  readonly name: 'database' | 'heap'
  readonly quota: number
  readonly used: number
  /** The part of `used` that a compaction would leave. */
  readonly live: number
  /** The part that it would free. Partly filled pages belong to neither. */
  readonly history: number
  /** The keys of the backlog, and what it needs. */
  readonly count: number
  readonly backlog: number
  /** What is added even without producers: mainly the history that consumers write. */
  readonly growth: number
  readonly pending: number
  /** What the new write adds. */
  readonly added: number
}

interface PendingWrite {
  readonly bytes: number
  readonly heapBytes: number
  readonly atMs: number
}

/** The limit on backlogs at one member. */
export class BacklogLimit {
  readonly #options: BacklogLimitOptions
  /** Oldest first. */
  readonly #pending = new Set<PendingWrite>()
  #pendingBytes = 0
  #pendingHeapBytes = 0

  constructor(options: BacklogLimitOptions) {
    this.#options = options
  }

  /**
   * Reserves room for a transaction with a `backlogPrefix`.
   *
   * @returns a function to call when it has been applied.
   * @throws {RpcError} a refusal; `requestTooManyRequests` if there will be room soon; the errors
   *   of {@link readBacklog}.
   */
  admit(txn: TxnRequest): () => void {
    const atMs = this.#options.clock.now()
    for (const old of this.#pending) {
      if (atMs - old.atMs < PENDING_MS_MAX) break
      this.#release(old)
    }
    const bytes = cost({ txn })
    const write = { bytes, heapBytes: bytes - measureValues(txn), atMs }
    const usages = this.#measure(readBacklog(txn), write)
    for (const usage of usages) checkLiveData(usage)
    for (const usage of usages) this.#checkRoomNow(usage)
    if (!usages.some(needsCompaction)) this.#options.spaceManager.onProducerAdmitted()
    this.#pending.add(write)
    this.#pendingBytes += write.bytes
    this.#pendingHeapBytes += write.heapBytes
    return () => this.#release(write)
  }

  #release(write: PendingWrite): void {
    if (!this.#pending.delete(write)) return
    this.#pendingBytes -= write.bytes
    this.#pendingHeapBytes -= write.heapBytes
  }

  #measure(backlog: Backlog, write: PendingWrite): Usage[] {
    const { keysMax, versions, laterVersions, liveKeys } = backlog.terms
    const laterShare = laterVersions / versions
    const { machine, state, spaceManager } = this.#options
    const { store, heapQuota } = machine()
    const { quotaBytes, heapQuotaBytes } = spaceManager.smallestQuotas
    const used = state.sizes.usedBytes
    const live = Math.min(used, store.liveBytes)
    const liveHeap = heapQuota.usedBytes - heapQuota.historyBytes
    const isRoomy =
      store.keyCount < keysMax / 2 &&
      weighBacklog(store.keyCount, live, backlog) + used + write.bytes < WAIT_SHARE * quotaBytes &&
      2 * liveHeap + write.heapBytes < heapQuotaBytes
    const from = decodeKey(backlog.prefix)
    // The backlog need not be measured if it would fit with all keys of the store.
    const { count, bytes } = isRoomy
      ? { count: 0, bytes: 0 }
      : store.estimateLive({ from, to: `${from}\xff` })
    this.#checkLength(count, keysMax)
    const backlogHeap = liveHeap * Math.min(1, (liveKeys * count) / (store.keyCount || 1))
    return [
      {
        name: 'database',
        quota: quotaBytes,
        used,
        live,
        history: Math.min(used - live, store.historyBytes),
        count,
        backlog: weighBacklog(count, Math.min(live, bytes), backlog),
        // Uncommitted writes may fill only half of their pages.
        growth: laterShare * weighBacklog(count, 0, backlog) + state.uncommittedBytes,
        pending: this.#pendingBytes,
        added: write.bytes,
      },
      {
        name: 'heap',
        quota: heapQuotaBytes,
        used: heapQuota.usedBytes,
        live: liveHeap,
        history: heapQuota.historyBytes,
        count,
        backlog: backlogHeap,
        growth: laterShare * backlogHeap,
        pending: this.#pendingHeapBytes,
        added: write.heapBytes,
      },
    ]
  }

  #checkLength(count: number, keysMax: number): void {
    if (count >= keysMax) throw refuseLongBacklog(count, keysMax)
    const pending = this.#pending.size * this.#options.machine().members.size
    if (count > keysMax / 2 && pending > LONG_BACKLOG_PENDING_MAX)
      throw etcdErrors.requestTooManyRequests.error()
  }

  #checkRoomNow(usage: Usage): void {
    const { quota, used, pending, added } = usage
    const { machine, spaceManager } = this.#options
    const total = used + pending + added
    // A member does not know what the others have admitted, so each has a small part of the room.
    const isBusy = pending * machine().members.size > PENDING_SHARE * quota
    if (isBusy || (needsCompaction(usage) && spaceManager.requestCompaction()))
      throw etcdErrors.requestTooManyRequests.error()
    if (isFull(usage)) throw refuseBacklog('Data and history', { ...usage, total })
  }
}

/** Consumers never wait, so the history that they will write counts too. */
function needsCompaction(usage: Usage): boolean {
  const { quota, used, growth, pending, added } = usage
  if (!hasMuchHistory(usage)) return isFull(usage)
  return used + pending + added + growth > WAIT_SHARE * quota
}

/** Without much history, it is partly filled pages that take the room which consumers need. */
function isFull(usage: Usage): boolean {
  const { quota, used, growth, pending, added } = usage
  const total = used + pending + added
  return total > USED_SHARE_MAX * quota || (!hasMuchHistory(usage) && total + growth > quota)
}

function hasMuchHistory({ history, quota }: Usage): boolean {
  return history >= HISTORY_SHARE_MIN * quota
}

function checkLiveData(usage: Usage): void {
  const { quota, live, backlog, added } = usage
  const total = live + added
  if (backlog > quota - total || total > LIVE_SHARE_MAX * quota)
    throw refuseBacklog('Data', { ...usage, total })
}

/** Returns the size of the values that a transaction puts if it succeeds. They take no heap. */
function measureValues({ success }: TxnRequest): number {
  let bytes = 0
  for (const { requestPut, requestTxn } of success)
    bytes += requestTxn ? measureValues(requestTxn) : (requestPut?.value.length ?? 0)
  return bytes
}
