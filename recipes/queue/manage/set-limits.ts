/** Stores the limits of a queue. */

import { type Keyspace, op } from '../../../client/index.js'
import { limitCall, type WaitOptions } from '../../core/waiting/limits.js'
import { runWait } from '../../core/waiting/wait-context.js'
import { retryRequest } from '../store/guarded.js'
import { changeAll } from '../store/key-batches.js'
import { getEnding, type QueueKeys } from '../store/keys.js'
import { checkLimits, parseLimits, type QueueLimits } from '../store/limits.js'
import { createGroupCheck } from '../store/moves.js'
import { encodeRecord } from '../store/records.js'
import { isUnchanged } from '../store/stored-item.js'

/** Replaces all limits. If they are the same, it writes nothing, so every process can call it. */
export function storeLimits(
  client: Keyspace,
  keys: QueueKeys,
  limits: QueueLimits,
  options: WaitOptions,
): Promise<void> {
  const [key, text] = [keys.one('status/limits'), encodeRecord(checkLimits(limits))]
  const info = { label: `the change of the limits of the queue '${keys.name}'` }
  return runWait(client, info, limitCall(client, options), async (waiting) => {
    const { signal } = waiting
    const read = async () =>
      (await retryRequest(waiting, () => client.kv.get(key, { signal }))) ?? undefined
    const first = await read()
    for (let kv = first; (kv?.text() ?? '{}') !== text; kv = await read()) {
      const txn = client.txn().if(isUnchanged({ key, modRevision: kv?.modRevision ?? 0 }))
      txn.then(text === '{}' ? op.delete(key) : op.put(key, text))
      if (limits.rate === undefined) txn.then(op.delete(keys.one('rate')))
      if ((await retryRequest(waiting, () => txn.commit({ signal }))).succeeded) break
    }
    if ((limits.groupConcurrency ?? 1) <= (parseLimits(first).groupConcurrency ?? 1)) return
    await changeAll(client, keys.all('waiting'), waiting, async (kvs) => {
      const txn = client
        .txn()
        .then(...kvs.map((kv) => createGroupCheck(keys, getEnding(kv.keyString))))
      await retryRequest(waiting, () => txn.commit({ signal }))
      return kvs.length
    })
  })
}
