/** Reads the limits of a queue, its workers and their throughput. */

import type { Client } from '../../../client/index.js'
import { sleep } from '../../../client/internal.js'
import { hasCode } from '../../core/errors.js'
import { getEnding, type QueueKeys } from '../../queue/store/keys.js'
import { parseLimits } from '../../queue/store/limits.js'
import { parseWorkerReport } from '../../queue/store/messages.js'
import { findRevisionAt } from '../kept-history.js'
import { Reader } from '../reader.js'
import type { QueueStats } from '../summaries.js'
import { computeThroughput } from './throughput.js'

const WORKERS_MAX = 2_000
/** The time over which the throughput is taken from the history, or else measured. */
const SPAN_MS = { history: 10_000, measured: 1_000 }

/** Returns the stored limits, and the reports of the workers. */
export async function readStatus(
  reader: Reader,
  keys: QueueKeys,
): Promise<Omit<QueueStats, 'throughput'>> {
  const [limits, reports] = await reader.readMany([
    [keys.one('status/limits')],
    [keys.all('status/worker'), { limit: WORKERS_MAX }],
  ])
  const workers = reports!.kvs.map((kv) => {
    const { owner = '', slots = 0, held = 0, acked = 0, failed = 0 } = parseWorkerReport(kv) ?? {}
    return { id: getEnding(kv.keyString), owner, slots, inflight: held, acked, failed }
  })
  return { limits: parseLimits(limits!.kvs[0]), workers }
}

/** Adds the throughput to {@link readStatus}. */
export async function readStats(reader: Reader, keys: QueueKeys): Promise<QueueStats> {
  const read = async () => ({ ...(await readStatus(reader, keys)), atMs: await reader.readNowMs() })
  let now = await read()
  let before = await readEarlier(reader, keys, now.atMs - SPAN_MS.history)
  if (before === undefined && reader.pastRevision === undefined) {
    await sleep(reader.client.clock, SPAN_MS.measured, reader.request.signal)
    before = now
    now = await read()
  }
  return {
    limits: now.limits,
    workers: now.workers,
    throughput: before && computeThroughput(before, now),
  }
}

/** Returns undefined if the history lacks that time. */
async function readEarlier(reader: Reader, keys: QueueKeys, atMs: number) {
  const { client, prefix, request } = reader
  if (!('maintenance' in client) || (await reader.findNowMs()) === undefined) return undefined
  try {
    const revision = await findRevisionAt(client as Client, atMs, request)
    return {
      ...(await readStatus(new Reader(client, prefix, { ...request, revision }), keys)),
      atMs,
    }
  } catch (error) {
    if (hasCode(error, 'compacted') || hasCode(error, 'unimplemented')) return undefined
    throw error
  }
}
