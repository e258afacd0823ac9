/**
 * Queue of membership changes.
 *
 * Raft accepts a change only once the previous one has been applied, and a new leader accepts one
 * only once it has applied the entries of earlier terms (Ongaro's thesis, 4.1). Until then changes
 * wait here, including those that followers forward. A change that waits longer than the request
 * timeout is dropped, because its caller has already received a timeout error.
 */

import type { Clock } from '../../../client/host/clock.js'
import { etcdErrors } from '../../../client/wire/etcd-errors.js'
import { ConfigChange, EntryType, type Message } from '../../../client/wire/generated/raft.js'
import type { RpcError } from '../../../client/wire/status.js'
import { MEMBERSHIP_CHANGES_WAITING_MAX } from '../../config/limits.js'
import { type DropReason, ProposalDropped } from '../../raft/raft.js'

/** Options for {@link ChangeQueue}. */
export interface ChangeQueueOptions {
  readonly clock: Clock
  /** Proposes a change to Raft, which forwards it to the leader. @throws {ProposalDropped} */
  readonly propose: (change: ConfigChange) => void
  /** Maximum time in milliseconds that a change may wait. */
  readonly timeoutMs: number
}

const RETRYABLE_REASONS: ReadonlySet<DropReason> = new Set([
  'noLeader',
  'transferring',
  'pendingChange',
])

/** Proposes membership changes in order, each as soon as Raft accepts it. */
export class ChangeQueue {
  readonly #options: ChangeQueueOptions
  /** Oldest first. Has at most `MEMBERSHIP_CHANGES_WAITING_MAX` items. */
  #waiting: { readonly change: ConfigChange; readonly untilMs: number }[] = []

  constructor(options: ChangeQueueOptions) {
    this.#options = options
  }

  /** Proposes a change as soon as possible. Returns an error if Raft can never accept it. */
  submit(change: ConfigChange): RpcError | undefined {
    this.#dropExpired()
    if (this.#waiting.length >= MEMBERSHIP_CHANGES_WAITING_MAX)
      return etcdErrors.requestTooManyRequests.error()
    if (this.#waiting.length === 0) {
      const reason = this.#propose(change)
      if (reason === undefined) return undefined
      if (reason === 'illegalChange') return etcdErrors.memberNotEnoughStarted.error()
      if (!RETRYABLE_REASONS.has(reason)) return etcdErrors.requestTooManyRequests.error()
    }
    const { clock, timeoutMs } = this.#options
    this.#waiting.push({ change, untilMs: clock.now() + timeoutMs })
    return undefined
  }

  /**
   * Submits the changes among the proposals that a follower has forwarded. Returns the message
   * without them.
   */
  extractChanges(message: Message): Message {
    const isChange = ({ type }: { type: EntryType }) => type === EntryType.CONFIG_CHANGE
    const changes = message.entries.filter(isChange)
    for (const { data } of changes) this.submit(ConfigChange.decode(data))
    if (changes.length === 0) return message
    return { ...message, entries: message.entries.filter((entry) => !isChange(entry)) }
  }

  /**
   * Retries waiting changes. Call it after a leader change, after a leadership transfer, and when
   * entries have been applied.
   */
  retry(): void {
    if (this.#waiting.length === 0) return
    this.#dropExpired()
    while (this.#waiting.length > 0) {
      const reason = this.#propose(this.#waiting[0]!.change)
      if (reason !== undefined && RETRYABLE_REASONS.has(reason)) return
      this.#waiting.shift()
    }
  }

  #dropExpired(): void {
    const now = this.#options.clock.now()
    this.#waiting = this.#waiting.filter(({ untilMs }) => untilMs > now)
  }

  #propose(change: ConfigChange): DropReason | undefined {
    try {
      this.#options.propose(change)
      return undefined
    } catch (error) {
      if (!(error instanceof ProposalDropped)) throw error
      return error.reason
    }
  }
}
