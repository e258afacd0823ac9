/** A fake Raft member that passes given output to an observer. */

import {
  type ConfState,
  Entry,
  EntryType,
  type Message,
  MessageType,
} from '../../client/wire/generated/raft.js'
import type { MemberObserver } from '../../server/member/observer.js'
import type { RaftStatus, Ready, Role } from '../../server/raft/raft.js'
import type { AppliedEntry } from '../../server/state/applied.js'

/** Output of a fake member. Unset fields have the values of an idle member. */
export interface FakeRaftOutput {
  readonly term?: number
  readonly role?: Role
  readonly commit?: number
  /** Index up to which the log is durable. Default: the whole log. */
  readonly durable?: number
  /** Terms of the log's entries, starting at index 1. */
  readonly log?: readonly number[]
  /** Entries to write to the disk. */
  readonly entries?: readonly Entry[]
  /** Messages to send. */
  readonly messages?: readonly Partial<Message>[]
}

/** A fake Raft member. */
export class FakeRaftMember {
  readonly id: bigint
  readonly #observer: MemberObserver
  readonly #voters: bigint[]

  constructor(id: bigint, observer: MemberObserver, voters: bigint[] = [1n, 2n, 3n]) {
    this.id = id
    this.#observer = observer
    this.#voters = voters
  }

  /** Passes this output to the observer. */
  emitReady(output: FakeRaftOutput): void {
    const { entries, messages = [] } = output
    const ready = {
      messages: messages.map((message) => ({
        type: MessageType.APPEND,
        reject: false,
        from: this.id,
        ...message,
      })),
      ...(entries && { persist: { sequence: 1, entries, mustSync: true } }),
      committed: [],
      reads: [],
    } as unknown as Ready
    this.#observer.ready!(ready, this.#status(output))
  }

  /** Applies an entry. */
  apply(entry: Entry, applied?: AppliedEntry): void {
    this.#observer.applied!(entry, applied)
  }

  /** Installs a snapshot. */
  install(index: number): void {
    this.#observer.installed!(index)
  }

  #status({
    term = 1,
    role = 'follower',
    commit = 0,
    log = [],
    durable,
  }: FakeRaftOutput): RaftStatus {
    const confState = { voters: this.#voters, votersOutgoing: [] } as unknown as ConfState
    return {
      id: this.id,
      term,
      role,
      commit,
      lastIndex: log.length,
      firstIndex: 1,
      durableIndex: durable ?? log.length,
      confState,
      log: { term: (index: number) => (index === 0 ? 0 : log[index - 1]) },
    } as unknown as RaftStatus
  }
}

/** Creates an entry with data derived from `datum`, or without data if that is 0. */
export function createEntry(index: number, term: number, datum = 0): Entry {
  const data = datum === 0 ? new Uint8Array() : Uint8Array.of(8, datum)
  return Entry.create({ index, term, type: EntryType.NORMAL, data })
}
