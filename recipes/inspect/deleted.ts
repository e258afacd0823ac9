/** Finds the Coordinators' locks and services whose keys have been deleted recently. */

import type { Client } from '../../client/index.js'
import { hasCode } from '../core/errors.js'
import { Reader } from './reader.js'
import { replay, skipCompacted } from './replay.js'
import { recognizeChild, searchPaths } from './search.js'

/** Number of the last revisions that are searched. */
const REVISIONS = 1_000
const NAMES_MAX = 50
/** On a busy cluster, those revisions cover only a moment. Services are also listed this long ago. */
const AGES_MS = [1, 15, 120, 720].map((minutes) => minutes * 60_000)
const SERVICES_MAX = 1_000

/** Lists the services that have no instance, but had one in the last revisions or at one of those times. */
export async function listLostServices(reader: Reader, client: Client): Promise<string[]> {
  const root = `${reader.coordinatorKeys.services}/`
  const names = new Set((await findDeleted(reader, root)).keys())
  const nowMs = await reader.readNowMs()
  const revisions = await Promise.all(
    AGES_MS.map((ms) => findEarlierRevision(reader, client, nowMs - ms)),
  )
  for (const revision of new Set(revisions)) {
    if (!revision) continue
    const earlier = new Reader(client, reader.prefix, { ...reader.request, revision })
    for await (const path of searchPaths(earlier, root, recognizeChild(root)))
      if (names.add(path.slice(root.length)).size >= SERVICES_MAX) break
  }
  const all = [...names].sort()
  const found = await reader.readMany(
    all.map((name) => [{ prefix: `${root}${name}/` }, { countOnly: true }]),
  )
  return reader.isPartial ? [] : all.filter((_, i) => found[i]!.count === 0)
}

/** Returns the last deletion in each folder under `root`, oldest first. */
async function findDeleted(reader: Reader, root: string): Promise<Map<string, number>> {
  await reader.read(root)
  const deleted = new Map<string, number>()
  const from = await skipCompacted(reader, root, reader.revision - REVISIONS)
  await replay(reader, root, from, (events, revision) => {
    for (const { type, kv } of events) {
      const name = kv.keyString.slice(root.length, kv.keyString.lastIndexOf('/'))
      if (type !== 'delete' || name === '') continue
      deleted.delete(name)
      deleted.set(name, revision)
      if (deleted.size > NAMES_MAX) deleted.delete(deleted.keys().next().value!)
    }
    return true
  })
  return deleted
}

async function findEarlierRevision(
  reader: Reader,
  client: Client,
  timeMs: number,
): Promise<number | undefined> {
  try {
    const revision = await client.maintenance.revisionAt(timeMs, reader.request)
    return (
      revision && (await skipCompacted(reader, `${reader.coordinatorKeys.services}/`, revision))
    )
  } catch (error) {
    if (hasCode(error, 'unimplemented')) return undefined
    throw error
  }
}
