/** Describes the keys of a queue, for errors and lists of participants. */

import type { Holder, KeyValue } from '../../client/index.js'

/** Describes the client that a key in a queue belongs to. */
export function toHolder(kv: KeyValue, owner = kv.text()): Holder {
  return { owner, fencingToken: kv.createRevision, leaseId: kv.lease, key: kv.keyString }
}

/** Returns a clause that names a blocking key, with a warning if that key never expires. */
export function describeKeyInFront({ keyString, lease }: KeyValue): string {
  const text = `the key '${keyString}' is in front`
  return lease === 0n ? `${text} and has no lease, so it blocks until it is deleted` : text
}
