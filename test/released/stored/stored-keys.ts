/** Reads all keys as plain JSON, to check that a later version reads what an earlier one wrote. */

import type { Client } from '../../../client/index.js'

/** A key, with bytes in base64, revisions as numbers, and the lease id as a decimal string. */
export interface StoredKey {
  readonly key: string
  readonly value: string
  readonly createRevision: number
  readonly modRevision: number
  readonly version: number
  readonly lease: string
}

/** Returns all keys in the store, in order, at the current revision. */
export async function storedKeys(client: Client): Promise<StoredKey[]> {
  const keys: StoredKey[] = []
  for await (const kv of client.kv.stream({ prefix: '' }))
    keys.push({
      key: Buffer.from(kv.key).toString('base64'),
      value: Buffer.from(kv.value).toString('base64'),
      createRevision: kv.createRevision,
      modRevision: kv.modRevision,
      version: kv.version,
      lease: String(kv.lease),
    })
  return keys
}
