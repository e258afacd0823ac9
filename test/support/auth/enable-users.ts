/** Fixture: two users on a real server. */

import type { ConnectOptions } from '../../../client/index.js'
import { connectPatiently } from '../client/patient.js'

/** The administrator. */
export const ROOT = { username: 'root', password: 'password-of-root' }
/** A user with few permissions. Its name is the common name of the tests' client certificate. */
export const USER = { username: 'client', password: 'password-of-client' }

/** Adds both users and enables authentication. {@link USER} may read and write one prefix. */
export async function enableUsers(options: ConnectOptions, prefix = 'app/'): Promise<void> {
  const client = connectPatiently({ env: {}, ...options })
  const { users, roles } = client.auth
  try {
    for (const { username, password } of [ROOT, USER]) {
      await users.add(username, password)
      await roles.add(username)
      await users.grantRole(username, username)
    }
    await roles.grant(USER.username, 'readwrite', { prefix })
    await client.auth.enable()
  } finally {
    client.close()
  }
}
