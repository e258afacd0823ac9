/**
 * Finds out whether the put of a job or of a requested run was applied, after its response was lost.
 *
 * The current record does not show that: the job may have run and been removed or replaced since,
 * and a second put would run it twice. A put requires that its key and the group's fence are
 * unchanged, so the first change to one of these two keys decides its outcome.
 */

import {
  type Compare,
  compare,
  type Keyspace,
  op,
  type RequestOptions,
} from '../../../client/index.js'
import { runWait } from '../../core/waiting/wait-context.js'

/** A conditional put of a job or a run. */
export interface JobPut {
  readonly key: string
  readonly text: string
  /** Key of the group's fence. */
  readonly fence: string
  /** Revision of the store at which the job was read. */
  readonly readRevision: number
}

/** Creates the condition that lets {@link settlePut} cancel a put. */
export function compareFence({ fence, readRevision }: JobPut): Compare {
  return compare(fence).modRevision('<', readRevision + 1)
}

/**
 * Returns the revision of the put, or undefined if it was not applied and never will be.
 *
 * @throws {ConclaveError} `compacted` if the outcome can no longer be found; `unavailable`, ….
 */
export async function settlePut(
  client: Keyspace,
  put: JobPut,
  request: RequestOptions,
): Promise<number | undefined> {
  const { key, text, fence, readRevision } = put
  const { responses, revision } = await client
    .txn()
    .if(compareFence(put))
    .then(op.get(key), op.put(fence, ''))
    .else(op.get(key))
    .commit(request)
  const [current] = responses[0].kvs
  if (current?.text() === text) return current.modRevision
  // The job is unchanged, or the store has been restored from a backup.
  if ((current?.modRevision ?? revision) <= readRevision) return undefined
  const wait = { signal: request.signal, timeoutMs: request.timeoutMs }
  return runWait(client, { label: `the changes to '${key}'` }, wait, async (waiting) => {
    const options = { startRevision: readRevision + 1, signal: waiting.signal }
    for await (const { kv } of client.watch({ from: fence, to: `${key}\0` }, options))
      if (kv.keyString === key || kv.keyString === fence)
        return kv.text() === text ? kv.modRevision : undefined
    throw waiting.endError
  })
}
