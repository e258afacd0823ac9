/** Lets the v2 operations use a client. */

import { nodeClock } from '../../../client/host/clock-node.js'
import type { Client } from '../../../client/index.js'
import type { TxnRequest } from '../../../client/wire/generated/rpc.js'
import { KV } from '../../../client/wire/methods.js'
import type { V3Store } from '../../../server/v2/v3-store.js'

/** Returns the store that a client is connected to. */
export function toClientStore(client: Client): V3Store {
  return {
    clock: nodeClock,
    call(method, request) {
      const { success } = request as Partial<TxnRequest>
      const isRead = method.path === KV.range.path || success?.every((op) => op.requestRange)
      return client.rpc(method, request, { intent: isRead ? 'read' : 'write' })
    },
    async *watch({ key, rangeEnd }, startRevision) {
      for await (const { kv } of client.watch({ from: key, to: rangeEnd }, { startRevision }))
        yield kv
    },
  }
}
