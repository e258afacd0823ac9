/** The workload `lease-keepalive`. */

import { Lease } from '../../../client/wire/methods.js'
import type { LoadFlags, Workload } from './run.js'

const TTL_SECONDS = 100

/** Measures renewals, with one lease for each client. */
export const leaseKeepAlive: Workload<LoadFlags> = async (run, flags) => {
  const leases = await Promise.all(
    run.clients.map((client) => client.rpc(Lease.leaseGrant, { TTL: TTL_SECONDS })),
  )
  const measurements = await run.measure(flags, (client, _, worker) =>
    client.lease.keepAliveOnce(leases[worker]!.ID),
  )
  run.report('lease-keepalive', measurements)
  await Promise.allSettled(run.clients.map((client, i) => client.lease.revoke(leases[i]!.ID)))
}
