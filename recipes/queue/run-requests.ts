/** The time limit and the order of calls on a queue that wait only for the cluster. */

import type { Keyspace } from '../../client/index.js'
import { SharedBatches } from '../core/merging/shared-batches.js'
import { onAbort } from '../core/retry/abort.js'
import { type OperationInfo, runOperation } from '../core/waiting/operation.js'
import type { WaitContext, WaitOptions } from '../core/waiting/wait-context.js'

/** When each client last got a response to such a call, on its monotonic clock. */
const respondedAtMs = new WeakMap<Keyspace, number>()

/** Records that the cluster has responded to a request, which extends the default time limit. */
export function noteResponse(client: Keyspace): void {
  respondedAtMs.set(client, client.clock.now())
}

/**
 * Runs an operation. Without `timeoutMs`, it times out when the cluster has not responded for the
 * client's `timeoutMs`. A call with many requests, or behind many other calls, may thus take longer.
 */
export function runRequests<T>(
  client: Keyspace,
  info: OperationInfo,
  options: WaitOptions,
  run: (waiting: WaitContext) => Promise<T>,
): Promise<T> {
  const { clock, timeoutMs: limitMs = Number.POSITIVE_INFINITY } = client
  if (options.timeoutMs !== undefined || limitMs === Number.POSITIVE_INFINITY)
    return runOperation(client, info, options, run)
  return runOperation(client, info, options, (waiting) => {
    const calledAtMs = clock.now()
    const getStartMs = () => Math.max(calledAtMs, respondedAtMs.get(client) ?? calledAtMs)
    waiting.timeOutWhenDue(limitMs, () => getStartMs() + limitMs - clock.now())
    return run(waiting)
  })
}

const changesByItem = new SharedBatches<() => Promise<void>, void>(async (changes) => {
  for (const change of changes) await change()
})

/**
 * Calls `run` once the client's earlier calls for the same item have ended, so that they do not
 * conflict and the last one wins. Unlike a `Turn`, this keeps the order however long a call takes.
 *
 * @throws the error that ended the wait, if it ends first.
 */
export function runAfterEarlierChanges<T>(
  waiting: WaitContext,
  itemKey: string,
  run: () => Promise<T>,
): Promise<T> {
  return new Promise((resolve, reject) => {
    const removeListener = onAbort(waiting.signal, () => reject(waiting.endError))
    void changesByItem.add(waiting.client, itemKey, async () => {
      removeListener()
      if (!waiting.hasEnded) await run().then(resolve, reject)
    })
  })
}
