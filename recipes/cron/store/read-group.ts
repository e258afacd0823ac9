/** Reads the records of a whole group, of its nodes, or of one job. */

import {
  ConclaveError,
  type Keyspace,
  type Op,
  op,
  type Range,
  type RequestOptions,
} from '../../../client/index.js'
import { pickRequestOptions } from '../../../client/internal.js'
import { hasCode } from '../../core/errors.js'
import { decodeName } from '../../core/name.js'
import { Slices } from '../../core/slices.js'
import type { CronKeys } from './keys.js'
import { type IndexedJob, LiveIndex } from './live-index.js'

/** Upper bound on the keys of a group, without its history. A job that has run has two. */
const KEYS_MAX = 1_000_000
/** Number of keys in the first response. */
const FIRST_PAGE_KEYS = 256

/**
 * Reads all records that members watch, as of one revision, in slices.
 *
 * @param createIndex creates the index to fill. Called again if the revision is compacted.
 * @throws {ConclaveError} `too-many-keys`, `unavailable`, ….
 */
export async function readGroup(
  client: Keyspace,
  keys: CronKeys,
  options: RequestOptions,
  createIndex = () => new LiveIndex(keys),
): Promise<{ readonly index: LiveIndex; readonly revision: number }> {
  const request = pickRequestOptions(options)
  const slices = new Slices(client.clock)
  for (;;) {
    const first = await client.kv.getAll(keys.live, { ...request, limit: FIRST_PAGE_KEYS })
    if (first.count > KEYS_MAX)
      throw new ConclaveError(
        'too-many-keys',
        `The group has more than ${KEYS_MAX} keys. Split its jobs into several groups.`,
      )
    const { revision } = first
    const index = createIndex()
    const kvs = first.more ? client.kv.stream(keys.live, { ...request, revision }) : first.kvs
    try {
      for await (const kv of kvs) {
        index.put(kv)
        if (slices.count()) await slices.next()
      }
      return { index, revision }
    } catch (error) {
      if (!hasCode(error, 'compacted')) throw error
    }
  }
}

/** Returns the ranges with the records of all nodes, members or not. */
export function listNodeRanges(keys: CronKeys): Range[] {
  return [{ prefix: keys.member('') }, keys.standbys]
}

/** Reads the records of all nodes, and with them the given keys, in one request. */
export async function readNodes(
  client: Keyspace,
  keys: CronKeys,
  ...more: string[]
): Promise<LiveIndex> {
  return (await readRanges(client, keys, [...listNodeRanges(keys), ...more], {})).index
}

/**
 * Reads a job, and with it the given keys, in one request.
 *
 * @throws {ConclaveError} `not-found`, `unavailable`, ….
 */
export async function readJob(
  client: Keyspace,
  keys: CronKeys,
  name: string,
  options: RequestOptions,
  more: readonly (string | Range)[] = [],
): Promise<{ readonly job: IndexedJob; readonly index: LiveIndex; readonly revision: number }> {
  const { index, revision } = await readRanges(client, keys, [keys.job(name), ...more], options)
  const job = index.jobs.get(name)
  if (job === undefined) throw createNoJobError(name)
  return { job, index, revision }
}

/** Reads the counters of all lanes of a job. */
export async function readCounters(
  client: Keyspace,
  keys: CronKeys,
  name: string,
  options: RequestOptions,
) {
  const { index } = await readRanges(client, keys, keys.statesOf(name), options)
  return index.lanesOf(name).flatMap(({ state }) => state ?? [])
}

async function readRanges(
  client: Keyspace,
  keys: CronKeys,
  ranges: readonly (string | Range)[],
  options: RequestOptions,
) {
  const reads: Op[] = ranges.map((range) => op.get(range))
  const { responses, revision } = await client
    .txn()
    .then(...reads)
    .commit(pickRequestOptions(options))
  const index = new LiveIndex(keys)
  for (const response of responses)
    if (response.type === 'get') for (const kv of response.kvs) index.put(kv)
  return { index, revision }
}

/** Creates the error for a job that does not exist. */
export function createNoJobError(name: string): ConclaveError {
  return new ConclaveError('not-found', `There is no job '${decodeName(name)}' in the group.`)
}
