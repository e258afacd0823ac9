/** The endpoint `/debug/vars`: the state of the process and of Raft, with etcd's names. */

import type { Member } from '../../member/member.js'
import type { RaftStatus } from '../../raft/raft.js'
import { send } from '../responses.js'
import type { HttpRoute } from '../router.js'

/** Creates the route. As in etcd, it needs no token. */
export function createDebugVarsRoute(member: Member): HttpRoute {
  return {
    path: '/debug/vars',
    async handle({ response }) {
      const { describeProcess } = await import('../../host/process/diagnostics.js')
      const vars = { ...describeProcess(), 'raft.status': describeRaft(member.raft) }
      const headers = { 'Content-Type': 'application/json; charset=utf-8' }
      send(response, 200, headers, `${JSON.stringify(vars, undefined, 2)}\n`)
    },
  }
}

function describeRaft(raft: RaftStatus): object {
  const progress = [...raft.progress].map(([id, { match, next, state }]) => [
    id.toString(16),
    { match, next, state: formatState(state) },
  ])
  return {
    id: raft.id.toString(16),
    term: raft.term,
    vote: raft.vote.toString(16),
    commit: raft.commit,
    lead: raft.leader.toString(16),
    raftState: formatState(raft.role),
    applied: raft.applied,
    progress: Object.fromEntries(progress),
    leadtransferee: raft.transferee.toString(16),
  }
}

function formatState(name: string): string {
  return `State${name[0]!.toUpperCase()}${name.slice(1)}`
}
