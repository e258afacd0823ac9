/** `conclave auth`: enables and disables authentication. */

import { ConclaveError } from '../../../client/errors.js'
import { findEtcdErrorName } from '../../../client/wire/etcd-errors.js'
import { Auth } from '../../../client/wire/methods.js'
import type { Action } from '../../core/cli-context.js'
import { badArguments, ExitCode } from '../../core/cli-error.js'
import { printAuthRead } from './auth-call.js'

/** Runs `auth enable`. Creates and grants the role `root` if the user `root` does not have it. */
export const authEnable: Action<unknown> = async (context, args) => {
  if (args.length > 0) throw badArguments('auth enable command does not accept any arguments')
  const { auth } = context.client
  try {
    await auth.enable()
  } catch (error) {
    if (!(error instanceof ConclaveError)) throw error
    if (findEtcdErrorName(error.etcd?.text ?? '') !== 'rootRoleNotExist') throw error
    await auth.roles.add('root')
    await auth.users.grantRole('root', 'root')
    await auth.enable()
  }
  context.print(['Authentication Enabled'])
  return ExitCode.SUCCESS
}

/** Runs `auth disable`. */
export const authDisable: Action<unknown> = async (context, args) => {
  if (args.length > 0) throw badArguments('auth disable command does not accept any arguments')
  await context.client.auth.disable()
  context.print(['Authentication Disabled'])
  return ExitCode.SUCCESS
}

/** Runs `auth status`. */
export const authStatus: Action<unknown> = async (context, args) => {
  if (args.length > 0) throw badArguments('auth status command does not accept any arguments')
  return printAuthRead(
    context,
    Auth.authStatus,
    {},
    {
      simple: ({ enabled, authRevision }) => [
        `Authentication Status: ${enabled}`,
        `AuthRevision: ${authRevision}`,
      ],
      json: ({ enabled, authRevision }) => ({ enabled, authRevision }),
    },
  )
}
