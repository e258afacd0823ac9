/** Commits of a client that have no response yet, on which its next transactions build. */

import type { Keyspace, KeyValue } from '../../client/index.js'

/**
 * Largest value that is compared by its content, in bytes. Transactions that read a larger one wait
 * for the response to the commit that writes it.
 */
const COMPARED_VALUE_BYTES_MAX = 1_024

/** State of a key after a commit. */
export interface KeyState {
  /** Undefined if the key does not exist. Its revisions are 0 if a pending commit writes it. */
  readonly kv: KeyValue | undefined
}

/** A commit that has been sent. */
export interface PendingCommit {
  /** Number of the commit in the order in which the client sent them. */
  readonly position: number
  /** A revision that the store had before the commit; 0 if none is known. */
  readonly baseRevision: number
  /** Returns the state of a key if the commit succeeds; undefined if it is not known. */
  find(key: string): KeyState | undefined
}

const instances = new WeakMap<Keyspace, PendingCommits>()

/**
 * Prevents conflicts between the transactions of one client.
 *
 * On the pipeline, commits are applied in the order in which they were sent. A transaction can
 * therefore run on the state that an earlier commit will leave, and be committed in the same round
 * trip. Its own commit checks the values that it has read, so it fails if the earlier one did not
 * succeed or another client wrote in between.
 */
export class PendingCommits {
  readonly #client: Keyspace
  /** The last pending commit that writes each key. */
  readonly #lastWriters = new Map<string, PendingCommit>()
  #position = 0
  #lastRerun: Promise<void> = Promise.resolve()

  private constructor(client: Keyspace) {
    this.#client = client
  }

  /** Returns the instance for a client. Undefined if its calls may be applied in any order. */
  static forClient(client: Keyspace): PendingCommits | undefined {
    if (client.guarantees.order !== 'as issued') return undefined
    let commits = instances.get(client)
    if (commits === undefined) {
      commits = new PendingCommits(client)
      instances.set(client, commits)
    }
    return commits
  }

  /** Number of the last commit. Reads sent now see all commits up to it. */
  get position(): number {
    return this.#position
  }

  /**
   * Adds a commit that has just been sent.
   *
   * @param written keys that it writes.
   * @returns a function to call when the commit has settled.
   */
  add(written: Iterable<string>, baseRevision: number, find: PendingCommit['find']): () => void {
    const keys = [...written]
    const commit = { position: ++this.#position, baseRevision, find }
    for (const key of keys) this.#lastWriters.set(key, commit)
    return () => {
      for (const key of keys)
        if (this.#lastWriters.get(key) === commit) this.#lastWriters.delete(key)
    }
  }

  /**
   * Returns the last pending commit that writes one of the keys. Undefined if there is none, or if
   * it does not determine the state of all of them.
   */
  findLast(keys: Iterable<string>): PendingCommit | undefined {
    if (this.#lastWriters.size === 0) return undefined
    const all = [...keys]
    let last: PendingCommit | undefined
    for (const key of all) {
      const writer = this.#lastWriters.get(key)
      if (writer !== undefined && writer.position > (last?.position ?? 0)) last = writer
    }
    return last !== undefined && all.every((key) => isComparable(last.find(key))) ? last : undefined
  }

  /**
   * Waits until this transaction is the next to run again. Otherwise, transactions that have met
   * the same commit would all run on its result, and only one of them could succeed.
   *
   * @returns a function that lets the next one run. So does the end of this turn of the event loop,
   *   so that a slow body does not delay the others.
   */
  async waitToRerun(): Promise<() => void> {
    const previous = this.#lastRerun
    let end = () => {}
    this.#lastRerun = new Promise((resolve) => {
      end = resolve
    })
    await previous
    this.#client.clock.soon(end)
    return end
  }
}

/** Whether a commit can check that a key has this state. */
export function isComparable(state: KeyState | undefined): boolean {
  if (state === undefined) return false
  const { kv } = state
  return kv === undefined || kv.modRevision > 0 || kv.value.length <= COMPARED_VALUE_BYTES_MAX
}
