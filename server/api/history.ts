/** The History service: when revisions were written, and which one was current at a time. */

import type { ServiceTable } from '../../client/host/calls/service.js'
import { History } from '../../client/wire/methods.js'
import { RpcError, Status } from '../../client/wire/status.js'
import type { Member } from '../member/member.js'
import { createCheckedUnaryRoute } from './checked-routes.js'

/** Upper bound on the revisions in one request. */
const REVISIONS_MAX = 10_000

/** Creates the routes for the History service. */
export function createHistoryService(member: Member): ServiceTable {
  const readMap = () => {
    member.assertReadable()
    member.revisionSampler.sample()
    return member.revisionSampler.map
  }
  return [
    createCheckedUnaryRoute(member, History.revisionTimes, async ({ revisions }) => {
      if (revisions.length > REVISIONS_MAX)
        throw new RpcError(
          Status.INVALID_ARGUMENT,
          `conclave: a request may have ${REVISIONS_MAX} revisions, not ${revisions.length}`,
        )
      // The caller may have read a revision from a member that is ahead of this one.
      const current = member.machine.store.revision
      if (revisions.some((revision) => revision > current)) await member.readBarrier()
      const map = readMap()
      return { header: member.header(), timesMs: revisions.map((each) => map.timeOf(each) ?? 0) }
    }),
    createCheckedUnaryRoute(member, History.revisionAt, async ({ timeMs }) => {
      await member.readBarrier()
      const map = readMap()
      const { revision, compactRevision } = member.machine.store
      return {
        header: member.header(),
        revision: map.revisionAt(timeMs, revision) ?? 0,
        compactRevision: Math.max(0, compactRevision),
        earliestMs: map.earliestTimeFrom(compactRevision) ?? 0,
      }
    }),
  ]
}
