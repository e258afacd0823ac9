/**
 * Adds calls to the audit log that the Raft log does not attribute to a user: administration,
 * logins, and calls that are denied.
 */

import type { CallContext } from '../../../client/host/calls/service.js'
import { etcdErrors } from '../../../client/wire/etcd-errors.js'
import type { AuthenticateRequest } from '../../../client/wire/generated/rpc.js'
import { Auth } from '../../../client/wire/methods.js'
import { RpcError } from '../../../client/wire/status.js'
import type { Credentials } from '../../member/auth/authentication.js'
import type { Member } from '../../member/member.js'
import { getRpc } from '../rpc-table.js'

const DENIALS = [etcdErrors.userEmpty, etcdErrors.invalidAuthToken, etcdErrors.permissionDenied]

/** Called when a call starts. Returns a function that takes its response or error. */
export type CallAuditor = (request: object, context: CallContext) => (outcome: unknown) => void

/** Creates the auditor of a method; undefined if the member has no audit log. */
export function createCallAuditor(member: Member, path: string): CallAuditor | undefined {
  const { audit } = member.monitor
  if (audit === undefined) return undefined
  const operation = path.slice(path.lastIndexOf('/') + 1)
  const { isAudited } = getRpc({ path })
  const identify = async (request: object, context: CallContext): Promise<string> => {
    if (path !== Auth.authenticate.path) return findUsername(member, context)
    // An unknown name may be a password that was typed in the wrong field.
    return member.machine.auth.findUser((request as AuthenticateRequest).name)?.name ?? ''
  }
  return (request, context) => {
    // Identified first, because the token may expire during a long call.
    const caller = isAudited ? identify(request, context) : undefined
    const remote = context.peer
    return (outcome) => {
      if (!isAudited && !isDenial(outcome)) return
      void (caller ?? identify(request, context)).then((user) =>
        audit.record({ user, operation, request, outcome, remote }),
      )
    }
  }
}

/** Returns the name of a caller; empty if its credentials are missing or invalid. */
export async function findUsername(member: Member, credentials: Credentials): Promise<string> {
  try {
    return (await member.authentication.identify(credentials)).username
  } catch {
    return ''
  }
}

function isDenial(outcome: unknown): boolean {
  return outcome instanceof RpcError && DENIALS.some(({ text }) => text === outcome.details)
}
