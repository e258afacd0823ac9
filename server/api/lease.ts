/** The Lease service. */

import { toRpcError } from '../../client/host/calls/failure.js'
import type { CallContext, ServiceTable } from '../../client/host/calls/service.js'
import type { MessageStream } from '../../client/host/calls/stream.js'
import type { Clock } from '../../client/host/clock.js'
import { type Random, randomId } from '../../client/host/random.js'
import type { Init } from '../../client/wire/codec.js'
import { findEtcdErrorName } from '../../client/wire/etcd-errors.js'
import type {
  LeaseGrantRequest,
  LeaseGrantResponse,
  LeaseKeepAliveRequest,
  LeaseKeepAliveResponse,
  LeaseRevokeResponse,
  LeaseTimeToLiveRequest,
  LeaseTimeToLiveResponse,
} from '../../client/wire/generated/rpc.js'
import { Lease } from '../../client/wire/methods.js'
import { RpcError } from '../../client/wire/status.js'
import { KEEP_ALIVES_WAITING_MAX } from '../config/limits.js'
import type { Credentials } from '../member/auth/authentication.js'
import type { Holding } from '../member/isolation/client-memory.js'
import type { Member } from '../member/member.js'
import { encodeKey } from '../mvcc/interval.js'
import { USER } from '../state/auth/effects.js'
import { authorizeRead } from './authorize-read.js'
import { createCheckedStreamRoute, createCheckedUnaryRoute } from './checked-routes.js'
import { proposeCommand } from './propose-command.js'
import { validateRequest } from './validate-request.js'

/** Heap in bytes of a renewal that waits for the leader. */
const RENEWAL_BYTES = 1_500

/** Creates the routes for the Lease service. */
export function createLeaseService(member: Member, clock: Clock, random: Random): ServiceTable {
  return [
    createCheckedUnaryRoute(member, Lease.leaseGrant, (request, context) =>
      grant(member, random, request, context),
    ),
    createCheckedUnaryRoute(member, Lease.leaseRevoke, ({ ID }, context) =>
      proposeCommand<LeaseRevokeResponse>(member, { leaseRevoke: { ID } }, context),
    ),
    createCheckedStreamRoute(member, clock, Lease.leaseKeepAlive, (stream, credentials, holding) =>
      keepAlive(member, stream, credentials, holding),
    ),
    createCheckedUnaryRoute(member, Lease.leaseTimeToLive, (request) =>
      timeToLive(member, request),
    ),
    createCheckedUnaryRoute(member, Lease.leaseLeases, () => ({
      header: member.header(),
      leases: member.machine.lessor.list().map((ID) => ({ ID })),
    })),
  ]
}

function grant(
  member: Member,
  random: Random,
  request: LeaseGrantRequest,
  context: CallContext,
): Promise<Init<LeaseGrantResponse>> {
  const leaseGrant = validateRequest.leaseGrant(member, request, () => randomId(random))
  return proposeCommand(member, { leaseGrant }, context)
}

async function timeToLive(
  member: Member,
  request: LeaseTimeToLiveRequest,
): Promise<Init<LeaseTimeToLiveResponse>> {
  const { ID } = request
  const view = await member.leaseCalls.timeToLive(ID)
  if (view === undefined) return { header: member.header(), ID, TTL: -1, grantedTTL: 0 }
  if (request.keys) await member.readBarrier()
  member.assertReadable()
  if (request.keys) await member.machine.store.waitForTransactionEnd()
  return {
    header: member.header(),
    ID,
    TTL: view.remainingSeconds,
    grantedTTL: view.ttlSeconds,
    keys: request.keys ? member.machine.lessor.keys(ID).map(encodeKey) : [],
  }
}

/**
 * Renews leases. Responses keep the order of the requests, which are forwarded to the leader in
 * parallel. The stream is paused while too many requests are pending.
 */
function keepAlive(
  member: Member,
  stream: MessageStream<LeaseKeepAliveRequest, Init<LeaseKeepAliveResponse>>,
  credentials: Credentials,
  holding: Holding,
): void {
  let pendingCount = 0
  let hasEnded = false
  let tail: Promise<void> = Promise.resolve()

  const respond = async (renewal: Promise<Init<LeaseKeepAliveResponse>>) => {
    try {
      stream.send(await renewal)
    } catch (error) {
      stream.fail(toRpcError(error))
    }
    holding.add(-RENEWAL_BYTES)
    if (pendingCount-- === KEEP_ALIVES_WAITING_MAX) stream.resume()
    if (hasEnded && pendingCount === 0) stream.end()
  }

  stream.receive({
    message({ ID }) {
      const renewal = renew(member, credentials, ID)
      holding.add(RENEWAL_BYTES)
      if (++pendingCount === KEEP_ALIVES_WAITING_MAX) stream.pause()
      if (pendingCount === 1) tail = respond(renewal)
      else {
        renewal.catch(() => {})
        tail = tail.then(() => respond(renewal))
      }
    },
    end() {
      hasEnded = true
      if (pendingCount === 0) stream.end()
    },
    close() {},
  })
}

/** Renews a lease. Returns TTL 0 for a missing lease, since an error would end the stream. */
async function renew(
  member: Member,
  credentials: Credentials,
  ID: bigint,
): Promise<Init<LeaseKeepAliveResponse>> {
  const header = member.header()
  if (member.authentication.isEnabled)
    await authorizeRead(member, credentials, [...USER, { access: 'write', lease: ID }])
  try {
    return { header, ID, TTL: await member.leaseCalls.renew(ID) }
  } catch (error) {
    if (error instanceof RpcError && findEtcdErrorName(error.details) === 'leaseNotFound')
      return { header, ID, TTL: 0 }
    throw error
  }
}
