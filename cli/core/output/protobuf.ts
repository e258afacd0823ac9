/** etcdctl's output format `protobuf`: each response in its wire format, without a separator. */

import type { Init } from '../../../client/wire/codec.js'
import { EventType } from '../../../client/wire/generated/kv.js'
import type { Method, MethodKind } from '../../../client/wire/method.js'
import { Cluster, KV, Lease, Maintenance, Watch } from '../../../client/wire/methods.js'
import { unsupportedFormat } from '../cli-error.js'
import type { MembershipPrinter } from './membership.js'
import { EncodedMessage, type Line, type Printer } from './output.js'

/** Printer for `-w protobuf`. The endpoint commands have no message, and fail with exit code 4. */
export const protobufPrinter: Printer & MembershipPrinter = {
  put: createEncoder(KV.put),
  get: createEncoder(KV.range),
  del: createEncoder(KV.deleteRange),
  txn: createEncoder(KV.txn),
  watch: ({ header, events }) =>
    createEncoder(Watch.watch)({
      header,
      events: events.map((event) => ({
        ...event,
        type: event.type === 'put' ? EventType.PUT : EventType.DELETE,
      })),
    }),
  grant: createEncoder(Lease.leaseGrant),
  revoke: createEncoder(Lease.leaseRevoke),
  keepAlive: createEncoder(Lease.leaseKeepAlive),
  timeToLive: createEncoder(Lease.leaseTimeToLive),
  leases: createEncoder(Lease.leaseLeases),
  alarms: createEncoder(Maintenance.alarm),
  memberList: createEncoder(Cluster.memberList),
  memberAdd: createEncoder(Cluster.memberAdd),
  // The responses to removals, updates and promotions have the same fields.
  memberChange: createEncoder(Cluster.memberUpdate),
  moveLeader: () => [],
  downgrade: createEncoder(Maintenance.downgrade),
  endpointHealth: refuse,
  endpointStatus: refuse,
  endpointHashKv: refuse,
}

function createEncoder<Request, Response>(
  method: Method<Request, Response, MethodKind>,
): (response: Init<Response>) => Line[] {
  return (response) => [new EncodedMessage(method.response.encode(response).finish())]
}

function refuse(): never {
  throw unsupportedFormat('protobuf')
}
