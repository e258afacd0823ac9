/** `conclave user`: manages users and their roles. */

import type { Credentials } from '../../../client/index.js'
import { Auth } from '../../../client/wire/methods.js'
import type { Action, CliContext } from '../../core/cli-context.js'
import { badArguments, ExitCode } from '../../core/cli-error.js'
import { splitCredentials } from '../../core/connection/credentials.js'
import { promptForPassword, readPassword } from '../../core/input/password-input.js'
import { omitEmptyList } from '../../core/output/json.js'
import { printAuthChange, printAuthRead } from './auth-call.js'
import { createRoleOutput } from './role-output.js'

interface PasswordFlags {
  readonly interactive: boolean
}

interface UserAddFlags extends PasswordFlags {
  readonly newUserPassword?: string
  readonly noPassword?: boolean
}

/** Runs `user add`. Asks for the new password before the caller's own. */
export const userAdd: Action<UserAddFlags> = async (context, args, flags) => {
  const { username, password } = await readNewUser(context, parseName('add', args), flags)
  await context.prepareConnection()
  const request = { name: username, password, options: { noPassword: flags.noPassword ?? false } }
  return printAuthChange(context, Auth.userAdd, request, `User ${username} created`)
}

/** Runs `user passwd`. Asks for the new password before the caller's own. */
export const userPasswd: Action<PasswordFlags> = async (context, args, flags) => {
  const name = parseName('passwd', args)
  const password = await readNewPassword(context, name, flags)
  await context.prepareConnection()
  return printAuthChange(context, Auth.userChangePassword, { name, password }, 'Password updated')
}

/** Runs `user delete`. */
export const userDelete: Action<unknown> = async (context, args) => {
  const name = parseName('delete', args)
  return printAuthChange(context, Auth.userDelete, { name }, `User ${name} deleted`)
}

/** Runs `user get`. */
export const userGet: Action<{ readonly detail?: boolean }> = async (context, args, { detail }) => {
  const name = parseName('get', args)
  if (!detail)
    return printAuthRead(
      context,
      Auth.userGet,
      { name },
      {
        simple: ({ roles }) => [`User: ${name}`, ['Roles:', ...roles].join(' ')],
        json: ({ roles }) => ({ roles: omitEmptyList(roles) }),
      },
    )
  const { roles } = await context.client.rpc(Auth.userGet, { name }, { intent: 'read' })
  context.print([`User: ${name}`])
  for (const role of roles) {
    context.print([''])
    await printAuthRead(context, Auth.roleGet, { role }, createRoleOutput(role))
  }
  return ExitCode.SUCCESS
}

/** Runs `user list`. */
export const userList: Action<unknown> = async (context, args) => {
  if (args.length > 0) throw badArguments('user list command requires no arguments')
  return printAuthRead(
    context,
    Auth.userList,
    {},
    {
      simple: ({ users }) => users,
      json: ({ users }) => ({ users: omitEmptyList(users) }),
    },
  )
}

/** Runs `user grant-role`. */
export const userGrantRole: Action<unknown> = async (context, args) => {
  if (args.length !== 2)
    throw badArguments('user grant command requires user name and role name as its argument')
  const [user = '', role = ''] = args
  const confirmation = `Role ${role} is granted to user ${user}`
  return printAuthChange(context, Auth.userGrantRole, { user, role }, confirmation)
}

/** Runs `user revoke-role`. */
export const userRevokeRole: Action<unknown> = async (context, args) => {
  if (args.length !== 2)
    throw badArguments('user revoke-role requires user name and role name as its argument')
  const [name = '', role = ''] = args
  const confirmation = `Role ${role} is revoked from user ${name}`
  return printAuthChange(context, Auth.userRevokeRole, { name, role }, confirmation)
}

function parseName(command: string, args: readonly string[]): string {
  if (args.length === 1) return args[0]!
  throw badArguments(`user ${command} command requires user name as its argument`)
}

async function readNewUser(
  context: CliContext,
  argument: string,
  flags: UserAddFlags,
): Promise<Credentials> {
  if (flags.noPassword) return { username: argument, password: '' }
  if (flags.newUserPassword) return { username: argument, password: flags.newUserPassword }
  const given = splitCredentials(argument)
  if (given?.username === '') throw badArguments('empty user name is not allowed')
  return given ?? { username: argument, password: await readNewPassword(context, argument, flags) }
}

async function readNewPassword(
  context: CliContext,
  name: string,
  { interactive }: PasswordFlags,
): Promise<string> {
  const { terminal } = context
  if (!interactive) {
    // etcdctl reads one word, and a script must set the same password with either tool.
    const [word = '', ...rest] = (await readPassword(terminal.stdin)).trim().split(/\s+/)
    if (rest.length > 0)
      context.printError([
        'Warning: with --interactive=false, the password ends at the first space',
      ])
    return word
  }
  const password = await promptForPassword(terminal, `Password of ${name}: `)
  if (password === '') throw badArguments('empty password')
  const prompt = `Type password of ${name} again for confirmation: `
  if (password !== (await promptForPassword(terminal, prompt)))
    throw badArguments('given passwords are different')
  return password
}
