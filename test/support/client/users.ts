/** Creates users for tests that run with authentication. */

import type { Access, Client, Range } from '../../../client/index.js'

/** Credentials of the user that {@link enableAuth} creates. */
export const ROOT = { username: 'root', password: 'secret' }

/** Creates the user root, and enables authentication. */
export async function enableAuth({ auth }: Client): Promise<void> {
  await auth.users.add(ROOT.username, ROOT.password)
  await auth.roles.add('root')
  await auth.users.grantRole(ROOT.username, 'root')
  await auth.enable()
}

/** Disables authentication, and deletes all users and roles. */
export async function removeAuth({ auth }: Client): Promise<void> {
  await auth.disable()
  for (const name of await auth.users.list()) await auth.users.delete(name)
  for (const name of await auth.roles.list()) await auth.roles.delete(name)
}

/** Creates a user with the given permissions, and returns its credentials. */
export async function addUser(
  { auth }: Client,
  username: string,
  permissions: readonly (readonly [Access, string | Range])[],
): Promise<typeof ROOT> {
  await auth.users.add(username, ROOT.password)
  // A role has only one permission for each range, so each kind of access gets its own role.
  for (const access of new Set(permissions.map(([access]) => access))) {
    await auth.roles.add(`${username}-${access}`)
    await auth.users.grantRole(username, `${username}-${access}`)
  }
  for (const [access, keys] of permissions)
    await auth.roles.grant(`${username}-${access}`, access, keys)
  return { ...ROOT, username }
}
