/** Fits many operations into one transaction. */

import { type Op, op } from '../../../client/index.js'

/** etcd allows 128 operations in a transaction and one nested in it together. */
const OPS_MAX = 50

/** Nests operations, so that up to 2500 of them fit into one transaction. */
export function nestOps(ops: Op[]): Op[] {
  if (ops.length <= OPS_MAX) return ops
  return Array.from({ length: Math.ceil(ops.length / OPS_MAX) }, (_, i) =>
    op.txn({ success: ops.slice(i * OPS_MAX, (i + 1) * OPS_MAX) }),
  )
}
