/** Holds a lock for a test that needs something to read and to act on. */

import type { Client } from '../../client/index.js'
import { Mutex, Session } from '../../recipes/index.js'
import { cleanups } from '../support/cleanups.js'

/** Holds `orders/ledger` under a Coordinator's prefix until the end of the test. */
export async function holdLock(client: Client, prefix: string) {
  const path = `${prefix}/locks/orders/ledger`
  const session = await Session.create(client, { ttlSeconds: 60 })
  cleanups.push(() => session.close())
  const { fencingToken } = await new Mutex(session, path).acquire()
  return {
    /** The parameters of the action `releaseLock`. */
    release: { path, fencingToken },
    isHeld: async () => (await client.kv.getAll({ prefix: path }, { countOnly: true })).count > 0,
  }
}
