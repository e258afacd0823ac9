/** The membership of a cluster, according to one of its members. */

import type { MemberRecord } from '../../../client/wire/generated/command.js'
import type { Member } from '../../../server/member/member.js'

/** Members and voters at an applied index. */
export interface MembershipView {
  /** Applied index of the member. */
  readonly index: number
  readonly members: readonly MemberRecord[]
  readonly voters: readonly bigint[]
}

/** Whether the state of a member can be read. */
export function isReadable(member: Member): boolean {
  try {
    member.assertReadable()
    return true
  } catch {
    return false
  }
}

/** Reads the membership from a readable member. */
export function readMembership(member: Member): MembershipView {
  const { members, confState, appliedIndex } = member.machine
  return {
    index: appliedIndex,
    members: members.list(),
    voters: [...confState.voters],
  }
}
