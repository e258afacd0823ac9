/** Finds the Coordinators' locks and elections whose keys have been deleted recently. */

import { ConclaveError } from '../../client/index.js'
import { hasCode } from '../core/errors.js'
import { Catalog } from './catalog.js'
import { WINDOWS } from './lock-history.js'
import { findDeletedPath } from './lock-search.js'
import type { Reader } from './reader.js'
import { replay, skipCompacted } from './replay.js'

type Kind = 'lock' | 'leader'

const LISTED_MAX = 50

/** Lists the locks that were released or given up in the last 1,000 revisions, newest first. */
export async function listReleasedLocks(reader: Reader) {
  const released = await findReleased(reader, reader.coordinatorKeys.locks, WINDOWS[0]!)
  const catalog = createCatalog(reader, 'lock', released)
  const listed = [...released].slice(-LISTED_MAX).reverse()
  const times = await reader.readTimes(listed.map(([, revision]) => revision))
  return listed.map(([path, revision]) => ({
    name: catalog.toName(path),
    path,
    revision,
    atMs: times.get(revision),
  }))
}

/**
 * Returns the path and the shown name of a lock or election without a holder. A short name must
 * have been released in the last 20,000 revisions.
 *
 * @throws {ConclaveError} `not-found`; `invalid-argument`: the name is ambiguous.
 */
export async function resolveFreeLock(reader: Reader, kind: Kind, name: string) {
  const names = createCatalog(reader, kind, new Map())
  const describe = (path: string) => ({ name: names.toName(path), path })
  if (name.startsWith('./')) return describe(name.slice(2))
  const { locks, semaphores, leaders } = reader.coordinatorKeys
  const folders = kind === 'lock' ? [locks, semaphores] : [leaders]
  for (const window of WINDOWS) {
    const found = await Promise.all(folders.map((folder) => findReleased(reader, folder, window)))
    const released = new Map(found.flatMap((one) => [...one]))
    try {
      return describe(await createCatalog(reader, kind, released).resolve(name))
    } catch (error) {
      if (!hasCode(error, 'not-found')) throw error
    }
  }
  if (name.includes('/')) return describe(names.listPaths(name).at(-1)!)
  throw new ConclaveError(
    'not-found',
    `Found no ${kind} '${name}' in the present or the recent history. Check the name, or put its service in front: '<service>/${name}'.`,
  )
}

function createCatalog(reader: Reader, kind: Kind, released: ReadonlyMap<string, number>): Catalog {
  const paths = [...released.keys()]
  const catalog: Catalog = new Catalog(reader, {
    noun: kind,
    folder: `${kind}s`,
    recognizeScoped: ({ keyString }) => findDeletedPath(keyString),
    listScopes: async () => [...new Set(paths.map((one) => one.slice(0, one.lastIndexOf('/'))))],
    async *searchOthers() {
      yield* paths.filter((path) => !catalog.isCoordinated(path))
    },
    exists: async (path) => released.has(path),
  })
  return catalog
}

/** Returns the revision of the last deletion for each path in a folder, oldest first. */
async function findReleased(reader: Reader, folder: string, revisions: number) {
  const root = `${folder}/`
  await reader.read(root)
  const released = new Map<string, number>()
  const from = await skipCompacted(reader, root, reader.revision - revisions)
  await replay(reader, root, from, (events, revision) => {
    for (const { type, kv } of events) {
      const path = type === 'delete' ? findDeletedPath(kv.keyString) : undefined
      if (path === undefined) continue
      released.delete(path)
      released.set(path, revision)
    }
    return true
  })
  return released
}
