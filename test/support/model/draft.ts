/**
 * The uncommitted changes of a write.
 *
 * All changes get the next revision. If a transaction fails, its draft is undone, which restores
 * the previous state completely.
 */

import { NO_BYTES } from '../../../client/wire/codec.js'
import { EventType } from '../../../client/wire/generated/kv.js'
import { Rejection } from './call.js'
import type { Change, Kv } from './history.js'
import type { LiveState, State } from './state.js'

/** The state that a draft is based on. */
export interface DraftBase {
  /** The current state, which the draft modifies in place. */
  readonly state: LiveState
  readonly revision: number
  readonly compactRevision: number
  /** The state after an earlier revision. */
  past(revision: number): State
}

/** Uncommitted changes. */
export class Draft {
  readonly changes: Change[] = []
  /** Previous content of all changed keys. */
  readonly #before = new Map<string, Kv | undefined>()

  constructor(readonly base: DraftBase) {}

  /** The revision that reads in the transaction return: incremented by the first change. */
  get revision(): number {
    return this.changes.length > 0 ? this.base.revision + 1 : this.base.revision
  }

  /** Existing keys, including the changes of this draft. */
  get state(): State {
    return this.base.state
  }

  /** The state at an earlier revision; 0 and negative numbers select the current one. */
  stateAt(revision: number): State {
    if (revision > this.revision) throw new Rejection('futureRev')
    const at = revision <= 0 ? this.revision : revision
    if (at < this.base.compactRevision) throw new Rejection('compacted')
    return at === this.revision ? this.base.state : this.base.past(at)
  }

  put(key: string, value: Uint8Array, lease: bigint): void {
    const modRevision = this.base.revision + 1
    const old = this.base.state.get(key)
    const kv = {
      key,
      createRevision: old?.createRevision ?? modRevision,
      modRevision,
      version: (old?.version ?? 0) + 1,
      value,
      lease,
    }
    const before = this.#remember(key)
    const created = kv.createRevision === modRevision
    this.#change({ type: EventType.PUT, kv, prev: created ? undefined : before })
  }

  delete(key: string): void {
    if (!this.base.state.has(key)) throw new Error('Only an existing key can be deleted')
    const modRevision = this.base.revision + 1
    const kv = { key, createRevision: 0, modRevision, version: 0, value: NO_BYTES, lease: 0n }
    this.#change({ type: EventType.DELETE, kv, prev: this.#remember(key) })
  }

  /** Undoes all changes. */
  undo(): void {
    for (const [key, kv] of this.#before) this.base.state.set(key, kv)
  }

  #change(change: Change): void {
    this.base.state.apply(change)
    this.changes.push(change)
  }

  /** Returns the key as it was before the draft. */
  #remember(key: string): Kv | undefined {
    if (!this.#before.has(key)) this.#before.set(key, this.base.state.get(key))
    return this.#before.get(key)
  }
}
