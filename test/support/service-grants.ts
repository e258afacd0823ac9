/** Changes the permissions of a service's user, without the command around it. */

import { subtract, toPermission } from '../../cli/cluster/setup/grant-set.js'
import type { Grant } from '../../cli/cluster/setup/permissions.js'
import type { ServiceUser } from '../../cli/cluster/setup/service-user.js'

/** Adds permissions. */
export async function grantTo(user: ServiceUser, grants: readonly Grant[]): Promise<void> {
  const { permissions } = await user.read()
  await user.setPermissions('service', [...permissions, ...grants.map(toPermission)])
}

/** Takes permissions away. */
export async function takeFrom(user: ServiceUser, grants: readonly Grant[]): Promise<void> {
  const { permissions } = await user.read()
  await user.setPermissions('service', subtract(permissions, grants.map(toPermission)))
}
