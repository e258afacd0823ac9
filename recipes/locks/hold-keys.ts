/**
 * The key of a hold, `<lock>/hold-<digest of its id>`, in the queue of a mutex. It waits on its
 * session's lease, and is put a second time on a lease of its own when it is granted.
 */

import { createHash } from 'node:crypto'
import type { KeyValue } from '../../client/index.js'

const HOLD_KEY = /^(.+)\/hold-[\da-f]{32}$/s

/** Returns the key of the hold with this id. The id cannot be derived from it. */
export function toHoldKey(path: string, id: string): string {
  return `${path}/hold-${createHash('sha256').update(id).digest('hex').slice(0, 32)}`
}

/** Returns the path of the lock in the key of a hold or its waiter. Undefined for other keys. */
export function findHoldPath(key: string): string | undefined {
  return HOLD_KEY.exec(key)?.[1]
}

/** Whether a key is a hold that has been granted, and so belongs to no process. */
export function isHold(kv: KeyValue | undefined): kv is KeyValue {
  return kv !== undefined && kv.version > 1 && kv.lease !== 0n && HOLD_KEY.test(kv.keyString)
}
