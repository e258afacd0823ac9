/** Writes many keys to a server, in transactions. */

import type { Channel } from '../client/host/transport.js'
import { KV } from '../client/wire/methods.js'

/** etcd's default limit on the number of operations in a transaction. */
const PUTS_PER_TXN = 128
const FILLERS = 8
const TIMEOUT_MS = 120_000

/** What {@link fillStore} writes. */
export interface StoreContents {
  /** Number of keys. They start with `key/`. */
  readonly keys: number
  readonly value: Uint8Array
  /** Default: no lease. */
  readonly lease?: bigint
}

/** Puts the keys in ascending order. @throws {RpcError} */
export async function fillStore(
  channels: readonly Channel[],
  { keys, value, lease = 0n }: StoreContents,
): Promise<void> {
  let next = 0
  const filler = async (channel: Channel): Promise<void> => {
    while (next < keys) {
      const from = next
      next = Math.min(keys, next + PUTS_PER_TXN)
      const success = Array.from({ length: next - from }, (_, i) => {
        const key = Buffer.from(`key/${String(from + i).padStart(9, '0')}`)
        return { requestPut: { key, value, lease } }
      })
      await channel.call(KV.txn, { success }, { timeoutMs: TIMEOUT_MS })
    }
  }
  const fillers = Array.from({ length: FILLERS }, (_, i) => channels[i % channels.length]!)
  await Promise.all(fillers.map(filler))
}
