/** Reads and prunes the history of jobs. */

import type { Keyspace, RequestOptions } from '../../../client/index.js'
import { DEFAULTS, type JobRecord } from './job.js'
import { type CronKeys, runName } from './keys.js'
import { type RunRecord, runCodec } from './records.js'

/** Returns the latest runs, newest first. */
export async function readHistory(
  client: Keyspace,
  keys: CronKeys,
  job: string,
  { limit, ...options }: RequestOptions & { readonly limit: number },
): Promise<RunRecord[]> {
  const newest = { sort: 'key', order: 'descending', limit } as const
  const { kvs } = await client.kv.getAll(keys.historyPrefix(job), { ...options, ...newest })
  return kvs.map((kv) => kv.decode(runCodec))
}

/** Deletes runs that exceed the job's limits. Can safely be interrupted and called again. */
export async function pruneHistory(
  client: Keyspace,
  keys: CronKeys,
  job: JobRecord,
): Promise<void> {
  const { historyMax = DEFAULTS.historyMax, historyAgeMs = DEFAULTS.historyAgeMs } = job
  const from = keys.historyPrefix(job.name)
  const newest = { sort: 'key', order: 'descending', keysOnly: true } as const
  const { kvs } = await client.kv.getAll(from, { ...newest, limit: historyMax + 1 })
  const newestExcessKey = kvs[historyMax]?.keyString
  if (newestExcessKey !== undefined) await client.kv.delete({ from, to: `${newestExcessKey}\0` })
  const oldestMs = client.clock.wall() - historyAgeMs
  const oldestKey = kvs.slice(0, historyMax).at(-1)?.keyString
  const oldestKeptKey = `${from}${runName(Math.max(0, oldestMs))}`
  if (oldestKey !== undefined && oldestKey < oldestKeptKey)
    await client.kv.delete({ from, to: oldestKeptKey })
}
