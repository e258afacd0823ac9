/** Proposes commands on behalf of callers. */

import type { Init } from '../../client/wire/codec.js'
import type { Command } from '../../client/wire/generated/command.js'
import type { ResponseHeader } from '../../client/wire/generated/rpc.js'
import type { Credentials } from '../member/auth/authentication.js'
import type { Member } from '../member/member.js'
import { ANONYMOUS, type Caller } from '../state/auth/authorize.js'
import type { ClientCall } from '../state/auth/effects.js'
import { identifyUser } from './authorize-read.js'

/**
 * Proposes a command, and resolves with its response, including a complete header, once the command
 * has been applied. All members check the caller's permissions when they apply it.
 *
 * @throws invalidAuthToken, userEmpty (no token), and the errors of the admission and the command
 * @typeParam Response type of the response to the command, such as PutResponse.
 */
export function proposeCommand<Response extends { header: ResponseHeader | undefined }>(
  member: Member,
  command: Init<Command> & ClientCall,
  credentials: Credentials,
): Promise<Init<Response>> {
  // Without `await`: each garbage collection would copy the frames of all calls in progress.
  const applied = member.authentication.isEnabled
    ? identifyUser(member, credentials).then((caller) => proposeAsUser(member, command, caller))
    : proposeAsUser(member, command, ANONYMOUS)
  return applied.then((response) => withHeader(member, response) as Init<Response>)
}

function proposeAsUser(member: Member, command: Init<Command> & ClientCall, caller: Caller) {
  const onApplied = member.admission.admit(caller.username, command)
  const applied = member.propose(command, caller)
  if (onApplied) applied.then(onApplied, onApplied)
  return applied
}

function withHeader(member: Member, response: object): object {
  // A spread is slow if other properties follow it.
  const complete: { header?: Init<ResponseHeader> } = { ...response }
  complete.header = member.header(complete.header?.revision)
  return complete
}
