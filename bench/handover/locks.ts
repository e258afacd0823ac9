/** A lock of conclave, PostgreSQL or redlock behind one interface, for holders and waiters. */

import type { ReleaseOn } from '../../recipes/index.js'

/** Where a server listens. */
export interface Address {
  readonly host: string
  readonly port: number
}

/** The kind of a lock and its servers. */
export type LockSpec =
  | { readonly kind: 'conclave'; readonly endpoints: string[]; readonly releaseOn: ReleaseOn }
  | { readonly kind: 'postgres'; readonly server: Address }
  | { readonly kind: 'redlock'; readonly servers: readonly Address[] }

/** A client of one lock. */
export interface LockClient {
  /** Resolves with a function that releases the lock. */
  acquire(): Promise<() => Promise<unknown>>
  close(): unknown
}

const NAME = 'handover'
/** The default TTL of a session. */
const TTL_MS = 10_000

/** Connects to a lock. Loads only the library that it needs, since a larger process dies slower. */
export async function openLock(spec: LockSpec): Promise<LockClient> {
  if (spec.kind === 'conclave') {
    const { connect } = await import('../../client/index.js')
    const { Mutex } = await import('../../recipes/index.js')
    const client = connect({ endpoints: spec.endpoints })
    const mutex = new Mutex(client, NAME, { releaseOn: spec.releaseOn })
    return {
      acquire: () => mutex.acquire().then((lock) => () => lock.release()),
      close: () => client.close(),
    }
  }
  if (spec.kind === 'postgres') {
    const { default: pg } = await import('pg')
    const client = new pg.Client({ ...spec.server, user: 'postgres' })
    await client.connect()
    const unlock = () => client.query('select pg_advisory_unlock(1)')
    return {
      acquire: () => client.query('select pg_advisory_lock(1)').then(() => unlock),
      close: () => client.end(),
    }
  }
  const { Redis } = await import('ioredis')
  const { createRedlock } = await import('../peers/redlock.js')
  const clients = spec.servers.map(({ host, port }) => new Redis(port, host))
  const redlock = createRedlock(clients)
  return {
    acquire: () => redlock.acquire([NAME], TTL_MS).then((lock) => () => lock.release()),
    close: () => clients.map((client) => client.disconnect()),
  }
}
