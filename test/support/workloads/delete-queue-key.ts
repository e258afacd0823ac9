/**
 * Simulates an operator who deletes a key from a lock's queue, so that its owner loses its place.
 */

import type { RangeResponse } from '../../../client/wire/generated/rpc.js'
import { latin1 } from '../model/history.js'
import { del, range } from '../model/requests.js'
import type { SeededRandom } from '../random.js'
import type { Worker } from './worker.js'

/** Deletes a random key from the queue of a lock or election, if there is one. */
export async function deleteQueueKey(
  worker: Worker,
  random: SeededRandom,
  name: string,
): Promise<void> {
  const request = range(`${name}/`, `${name}0`, { serializable: true, keysOnly: true })
  const { answer } = await worker.perform({ kind: 'range', request })
  if (answer.kind !== 'ok') return
  const { kvs } = answer.response as RangeResponse
  if (kvs.length === 0) return
  const key = latin1(random.pick(kvs).key)
  await worker.perform({ kind: 'deleteRange', request: del(key) })
}
