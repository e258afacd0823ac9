/** `conclave role`: manages roles and their permissions. */

import type { Type } from '../../../client/wire/generated/auth.js'
import { Auth } from '../../../client/wire/methods.js'
import { quote } from '../../../server/config/go-values.js'
import type { Action } from '../../core/cli-context.js'
import { badArguments } from '../../core/cli-error.js'
import { encodeWord, restoreArguments } from '../../core/flags/word-bytes.js'
import { omitEmptyList } from '../../core/output/json.js'
import { printAuthChange, printAuthRead } from './auth-call.js'
import { parseKeyRange, type RangeFlags, type WireKeyRange } from './key-range.js'
import { createRoleOutput, formatRevocation, PERMISSION_NAMES } from './role-output.js'

/** Runs `role add`. */
export const roleAdd: Action<unknown> = async (context, args) => {
  const name = parseName('add', args)
  return printAuthChange(context, Auth.roleAdd, { name }, `Role ${name} created`)
}

/** Runs `role delete`. */
export const roleDelete: Action<unknown> = async (context, args) => {
  const role = parseName('delete', args)
  return printAuthChange(context, Auth.roleDelete, { role }, `Role ${role} deleted`)
}

/** Runs `role get`. */
export const roleGet: Action<unknown> = async (context, args) => {
  const role = parseName('get', args)
  return printAuthRead(context, Auth.roleGet, { role }, createRoleOutput(role))
}

/** Runs `role list`. */
export const roleList: Action<unknown> = async (context, args) => {
  if (args.length > 0) throw badArguments('role list command requires no arguments')
  return printAuthRead(
    context,
    Auth.roleList,
    {},
    {
      simple: ({ roles }) => roles,
      json: ({ roles }) => ({ roles: omitEmptyList(roles) }),
      fields: ({ roles }) => [['"Roles" :', ...roles.map((role) => quote(role))].join(' ')],
    },
  )
}

/** Runs `role grant-permission`. */
export const roleGrantPermission: Action<RangeFlags> = async (context, args, flags) => {
  const [name = '', type = ''] = args
  const [key, end] = restoreArguments(args).slice(2)
  if (key === undefined)
    throw badArguments(
      'role grant command requires role name, permission type, and key [endkey] as its argument',
    )
  const perm = { permType: parsePermissionType(type), ...parsePermissionRange(key, end, flags) }
  return printAuthChange(context, Auth.roleGrantPermission, { name, perm }, `Role ${name} updated`)
}

/** Runs `role revoke-permission`. */
export const roleRevokePermission: Action<RangeFlags> = async (context, args, flags) => {
  const [role = ''] = args
  const [key, end] = restoreArguments(args).slice(1)
  if (key === undefined)
    throw badArguments(
      'role revoke-permission command requires role name and key [endkey] as its argument',
    )
  const range = parsePermissionRange(key, end, flags)
  const confirmation = formatRevocation(role, { ...range, key: encodeWord(key) })
  return printAuthChange(context, Auth.roleRevokePermission, { role, ...range }, confirmation)
}

function parseName(command: string, args: readonly string[]): string {
  if (args.length === 1) return args[0]!
  throw badArguments(`role ${command} command requires role name as its argument`)
}

function parsePermissionType(text: string): Type {
  const type = PERMISSION_NAMES.indexOf(text.toUpperCase())
  if (type < 0) throw badArguments(`invalid permission type: ${text}`)
  return type as Type
}

/** As in etcdctl, an empty key stands for the lowest key, and an end after it is ignored. */
function parsePermissionRange(
  key: string,
  end: string | undefined,
  flags: RangeFlags,
): WireKeyRange {
  const { prefix, fromKey } = flags
  const hasEnd = key !== '' && end !== undefined
  if (!prefix && !fromKey) return parseKeyRange(hasEnd ? [key, end] : [key || '\0'], flags)
  if (hasEnd)
    throw badArguments(`unexpected endkey argument with ${prefix ? '--prefix' : '--from-key'} flag`)
  if (prefix && fromKey) throw badArguments('--from-key and --prefix flags are mutually exclusive')
  return parseKeyRange([key], flags)
}
