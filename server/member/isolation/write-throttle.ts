/**
 * Slows down heavy writers while history fills the store, until the leader has compacted it.
 * Without this, a user could raise the NOSPACE alarm for all by writing one key again and again.
 */

import { etcdErrors } from '../../../client/wire/etcd-errors.js'
import type { SpaceManager } from '../space/space-manager.js'
import type { AccountWrite, CheckContext } from './limit-check.js'
import { type Amount, WriteMeter } from './write-meter.js'

/** Share of a quota from which heavy writers wait. It is below the one for all producers. */
const WAIT_SHARE = 0.8
/** Share of a quota that recent puts in a range may take without being heavy. */
const LIGHT_SHARE = 0.005
/** Share of a quota that may be on its way into one account through the other members. */
const UNSEEN_SHARE = 0.1

/** The throttle of one member. */
export class WriteThrottle {
  readonly #spaceManager: SpaceManager
  readonly #pending = new WriteMeter()

  constructor(spaceManager: SpaceManager) {
    this.#spaceManager = spaceManager
  }

  /** @throws {RpcError} `requestTooManyRequests` if the write must wait. */
  check({ machine, room, nowMs }: CheckContext, write: AccountWrite): void {
    const { quota, members } = machine
    const own = room.weighKeys(write)
    const isHeavy = write.ranges.some(({ recent }) => {
      const { database, heap } = room.weighKeys(recent.at(nowMs))
      return Math.max(database + own.database, heap + own.heap) > LIGHT_SHARE
    })
    if (!isHeavy) return
    // A member does not know what the others have admitted, and assumes that it is as much.
    const pending = room.weighKeys(this.#pending.at(nowMs))
    const databaseShare = WAIT_SHARE - own.database - members.size * pending.database
    const heapShare = WAIT_SHARE - own.heap - members.size * pending.heap
    const isFull = !quota.isBelow(databaseShare) || room.usedHeapShare > heapShare
    if (isFull) this.#spaceManager.requestCompaction()
    const { database, heap } = room.weighKeys(write.account.pending)
    if (isFull || (members.size - 1) * Math.max(database, heap) > UNSEEN_SHARE)
      throw etcdErrors.requestTooManyRequests.error()
  }

  /** Counts an admitted write. Returns the sum from which to subtract it when it has a result. */
  add(write: AccountWrite, nowMs: number): Amount {
    for (const { recent } of write.ranges) recent.at(nowMs).add(write)
    return this.#pending.at(nowMs).add(write)
  }
}
