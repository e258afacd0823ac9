/**
 * Delays the appends that only announce a commit, if the follower has no clients that wait for it.
 * The next append carries the commit index anyway, so a follower of a busy leader wakes up once for
 * each write instead of twice. Raft tolerates delayed and lost messages.
 */

import type { Clock, Timer } from '../../client/host/clock.js'
import { type Message, MessageType } from '../../client/wire/generated/raft.js'

/** Longest delay of a notice in milliseconds. A client that writes again does so within it. */
const DELAY_MS = 3

/** Dependencies of {@link CommitNotices}. */
export interface CommitNoticesOptions {
  readonly clock: Clock
  readonly send: (messages: readonly Message[]) => void
  /** Whether clients would notice if this member learned of a commit late. */
  readonly hasClients: () => boolean
}

/** Filters the Raft messages of one member. */
export class CommitNotices {
  readonly #options: CommitNoticesOptions
  /** Followers whose last response said that they have no clients. */
  readonly #idlePeers = new Set<bigint>()
  /** The newest unsent notice to each follower. */
  readonly #delayed = new Map<bigint, Message>()
  #timer: Timer | undefined

  constructor(options: CommitNoticesOptions) {
    this.#options = options
  }

  /** Sends messages, except for the notices that can wait. */
  send(messages: readonly Message[]): void {
    const { clock, send, hasClients } = this.#options
    const urgent: Message[] = []
    for (const message of messages) {
      const { type, to } = message
      if (message.isCommitNotice && this.#idlePeers.has(to)) {
        this.#delayed.set(to, message)
        continue
      }
      if (type === MessageType.APPEND) this.#delayed.delete(to)
      else if (type === MessageType.APPEND_RESPONSE) message.hasNoClients = !hasClients()
      urgent.push(message)
    }
    if (urgent.length > 0) send(urgent)
    if (this.#delayed.size > 0) this.#timer ??= clock.after(DELAY_MS, () => this.flush())
    else this.#cancelTimer()
  }

  /** Learns from a peer's message whether its clients wait for commits. */
  onReceived({ type, from, hasNoClients }: Message): void {
    if (hasNoClients) this.#idlePeers.add(from)
    // The append of a proposal carries the commit index.
    else if (type === MessageType.PROPOSE) this.#idlePeers.delete(from)
    else if (type !== MessageType.HEARTBEAT_RESPONSE && this.#idlePeers.delete(from)) this.flush()
  }

  /** Sends all delayed notices now. */
  flush(): void {
    this.#cancelTimer()
    const notices = [...this.#delayed.values()]
    this.#delayed.clear()
    if (notices.length > 0) this.#options.send(notices)
  }

  #cancelTimer(): void {
    this.#timer?.cancel()
    this.#timer = undefined
  }
}
