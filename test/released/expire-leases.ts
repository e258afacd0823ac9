/** Imitates the expiry of a queue's consumers. */

import type { Client } from '../../client/index.js'

/** Ends the sessions and roles of a queue's consumers, as their expiry would. */
export async function expireLeases(client: Client, name: string): Promise<void> {
  for (const folder of ['control', 'status/worker', 'live/claim', 'live/consumer'])
    for (const { lease } of (await client.kv.getAll(`${name}/${folder}/`)).kvs)
      await client.lease.revoke(lease).catch(() => {})
}
