/** The Cluster service: lists and changes the members. */

import type { ServiceTable } from '../../client/host/calls/service.js'
import { Cluster } from '../../client/wire/methods.js'
import type { Member } from '../member/member.js'
import { memberToWire } from '../state/members/apply-member.js'
import { createCheckedUnaryRoute } from './checked-routes.js'

/** Creates the routes for the Cluster service. */
export function createClusterService(member: Member): ServiceTable {
  const { membership } = member
  // Responses from this service have no revision, as in etcd.
  const header = () => member.header(0)
  return [
    createCheckedUnaryRoute(member, Cluster.memberAdd, async (request) => {
      const { member: added, members } = await membership.add(request)
      return { header: header(), member: added, members }
    }),
    createCheckedUnaryRoute(member, Cluster.memberRemove, async ({ ID }) => {
      const { members } = await membership.remove(ID)
      return { header: header(), members }
    }),
    createCheckedUnaryRoute(member, Cluster.memberUpdate, async (request) => {
      const { members } = await membership.update(request)
      return { header: header(), members }
    }),
    createCheckedUnaryRoute(member, Cluster.memberPromote, async ({ ID }) => {
      const { members } = await membership.promote(ID)
      return { header: header(), members }
    }),
    createCheckedUnaryRoute(member, Cluster.memberList, async ({ linearizable }) => {
      if (linearizable) await member.readBarrier()
      const members = member.machine.members.list().map(memberToWire)
      return { header: header(), members }
    }),
  ]
}
