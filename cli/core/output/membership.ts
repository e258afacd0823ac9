/**
 * Output for membership changes, leader transfers and downgrades. As in etcdctl, the only formats
 * are `simple`, `json` and `protobuf`.
 */

import type {
  DowngradeResponse,
  Member,
  MemberAddResponse,
  MemberListResponse,
  ResponseHeader,
} from '../../../client/wire/generated/rpc.js'
import { headerJson, type Json, memberJson, omitEmptyFields, toJson } from './json.js'
import type { Line, OutputStyle } from './output.js'

/** A response that lists the members after the change. */
export type MembersResponse = Pick<MemberListResponse, 'header' | 'members'>

/** Prints membership changes, leader transfers and downgrades. */
export interface MembershipPrinter {
  memberAdd(response: MemberAddResponse): Line[]
  /** @param change the text between the member's id and `cluster`, such as `removed from`. */
  memberChange(response: MembersResponse, id: bigint, change: string): Line[]
  moveLeader(from: bigint, to: bigint): Line[]
  /** @param action name of the subcommand, such as `enable`. */
  downgrade(response: DowngradeResponse, action: string): Line[]
}

/** Printer for `-w simple`. */
export const simpleMembershipPrinter: MembershipPrinter = {
  memberAdd: ({ header, member }) => {
    const change = member?.isLearner ? 'added as learner to' : 'added to'
    return [formatMembershipChange(header, member?.ID ?? 0n, change)]
  },
  memberChange: ({ header }, id, change) => [formatMembershipChange(header, id, change)],
  moveLeader: (from, to) => [
    `Leadership transferred from ${from.toString(16)} to ${to.toString(16)}`,
  ],
  downgrade: ({ version }, action) => [`Downgrade ${action} success, cluster version ${version}`],
}

/** Creates the printer for `-w json`. */
export function createJsonMembershipPrinter(style: OutputStyle = {}): MembershipPrinter {
  return {
    memberAdd: ({ header, member, members }) => [
      toJson({
        header: headerJson(header, style),
        member: member && memberJson(member, style),
        ...membersJson(members, style),
      }),
    ],
    memberChange: ({ header, members }) => [
      toJson({ header: headerJson(header, style), ...membersJson(members, style) }),
    ],
    // etcd's response is empty.
    moveLeader: () => ['{}'],
    downgrade: ({ header, version }) => [toJson({ header: headerJson(header), version })],
  }
}

/** Formats an id in hexadecimal, padded with spaces to 16 columns. */
function formatId(id: bigint): string {
  return id.toString(16).padStart(16)
}

function formatMembershipChange(
  header: ResponseHeader | undefined,
  id: bigint,
  change: string,
): string {
  return `Member ${formatId(id)} ${change} cluster ${formatId(header?.clusterId ?? 0n)}`
}

function membersJson(members: readonly Member[], style: OutputStyle): { [name: string]: Json } {
  return omitEmptyFields({ members: members.map((member) => memberJson(member, style)) })
}
