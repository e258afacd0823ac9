/** Writes queue items into the old keys, from which a dispatcher migrates them. */

import { type Keyspace, op } from '../../client/index.js'

/** Stores an item as version 0.2 does. @param fields more fields for its record. */
export function putOldItem(
  client: Keyspace,
  queue: string,
  id: string,
  value: string,
  fields = {},
) {
  const record = { priority: 0, place: 0, attempts: 0, bytes: value.length, ...fields }
  return client
    .txn()
    .then(
      op.put(`${queue}/live/item/${id}`, JSON.stringify(record)),
      op.put(`${queue}/value/${id}`, value),
    )
    .commit()
}
