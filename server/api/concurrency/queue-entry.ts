/**
 * A waiter in the queue of a lock or an election. It watches only its predecessor, so a release
 * wakes one waiter.
 */

import type { KeyValue } from '../../../client/wire/generated/kv.js'
import {
  FilterType,
  SortOrder,
  SortTarget,
  type TxnResponse,
} from '../../../client/wire/generated/rpc.js'
import { decodeKey, toInterval, toPointInterval } from '../../mvcc/interval.js'
import type { Effect } from '../../state/auth/effects.js'
import type { CallerStore } from './caller-store.js'
import { toQueueRange, toRemoval } from './queue-keys.js'

/** The key of one Lock or Campaign call. */
export class QueueEntry {
  readonly createRevision: number
  /** The key as an earlier call with the same lease has left it. Undefined if the key is new. */
  readonly existing: KeyValue | undefined
  readonly #store: CallerStore
  readonly #name: Uint8Array
  readonly #key: Uint8Array
  #hasWaited = false

  /** @param enqueued response to a transaction that puts the key or, if it exists, reads it. */
  constructor(store: CallerStore, name: Uint8Array, key: Uint8Array, enqueued: TxnResponse) {
    this.#store = store
    this.#name = name
    this.#key = key
    this.existing = enqueued.responses[0]!.responseRange?.kvs[0]
    this.createRevision = this.existing?.createRevision ?? enqueued.header!.revision
  }

  /**
   * Waits until all older keys are deleted.
   *
   * @throws the errors of Range and of the authorizer; stopped; CANCELLED
   */
  async waitForPredecessors(): Promise<void> {
    const store = this.#store
    const range = toQueueRange(this.#name)
    const effects: Effect[] = [
      { access: 'read', keys: toInterval(range.key, range.rangeEnd) },
      { access: 'write', keys: toPointInterval(decodeKey(this.#key)) },
    ]
    for (;;) {
      const { header, kvs } = await store.scan({
        ...range,
        maxCreateRevision: this.createRevision - 1,
        sortTarget: SortTarget.CREATE,
        sortOrder: SortOrder.DESCEND,
        limit: 1,
        keysOnly: true,
        // This member has applied the creation of the key, so it cannot miss an older one.
        serializable: true,
      })
      if (kvs.length === 0) return
      this.#hasWaited = true
      const startRevision = header!.revision + 1
      const deletion = { key: kvs[0]!.key, startRevision, filters: [FilterType.NOPUT] }
      await store.whileIdle(store.watch(deletion, effects))
    }
  }

  /** Deletes the key after a failure, unless an earlier call may hold the lock or lead with it. */
  async withdraw(): Promise<void> {
    if (this.existing === undefined || this.#hasWaited)
      await this.#store.cleanUp(toRemoval(this.#key, this.createRevision))
  }
}
