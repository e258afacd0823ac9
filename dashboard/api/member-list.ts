/** Keeps the last list of members. Without a quorum, a client whose token has expired gets none. */

import type { Client, Member, RequestOptions } from '../../client/index.js'

const lastByClient = new WeakMap<Client, readonly Member[]>()

/** Lists the members, and keeps the list. @throws {ConclaveError} as `cluster.list`. */
export async function listMembers(
  client: Client,
  options: RequestOptions & { readonly linearizable?: boolean },
): Promise<readonly Member[]> {
  const members = await client.cluster.list(options)
  lastByClient.set(client, members)
  return members
}

/** Returns the last result of {@link listMembers} for this client, if any. */
export function getLastMembers(client: Client): readonly Member[] | undefined {
  return lastByClient.get(client)
}
