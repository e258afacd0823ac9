/**
 * Deletes finished items: their keys under `done/` and `result/`, which alone hold their values and
 * results. Each key is deleted on the condition that it is unchanged, so a later item with the same
 * id stays whole. The marker under `seen/` stays too, so duplicates are still dropped.
 */

import { compare, type KeyValue, op } from '../../../client/index.js'
import {
  checkList,
  checkNotNegative,
  checkOptions,
  invalidArgument,
} from '../../../client/internal.js'
import { checkSegment } from '../../core/checks/names.js'
import { limitCall, WAIT_OPTIONS, type WaitOptions } from '../../core/waiting/limits.js'
import { runWait, type WaitContext } from '../../core/waiting/wait-context.js'
import { type KeepingQueue, locateForChange } from '../lookup/cancelled-items.js'
import type { Located } from '../lookup/locate.js'
import { retryRequest } from '../store/guarded.js'
import { BATCH_KEYS, readPages, toBatches } from '../store/key-batches.js'
import { getEnding } from '../store/keys.js'
import { parseOutcomeRecord } from '../store/outcomes.js'
import { getNested } from '../store/responses.js'

/** Options for `Queue.deleteFinished`. Pass either `ids` or `olderThanMs`. */
export interface DeleteFinishedOptions extends WaitOptions {
  /** The items to delete. Ids of other items than finished ones are ignored. */
  readonly ids?: readonly string[] | undefined
  /** Deletes the items that ended at least this many milliseconds ago, by wall clocks; 0 means all. */
  readonly olderThanMs?: number | undefined
}

/** Keys to read in one request. Each may have more than 100 KiB. */
const PAGE_KEYS = 200
/** Results come first, because there are few enough of them to remember their ids. */
const FOLDERS = ['result', 'done'] as const

/** Keys that were read together, and have no other key between them. */
type Run = readonly KeyValue[]

/** Deletes finished items, and returns their number. */
export async function deleteFinished(
  queue: KeepingQueue,
  options: DeleteFinishedOptions,
): Promise<number> {
  checkOptions(options, { ...WAIT_OPTIONS, ids: true, olderThanMs: true })
  const [{ client, keys }, { ids, olderThanMs, ...wait }] = [queue, options]
  if ((ids === undefined) === (olderThanMs === undefined))
    throw invalidArgument(
      'deleteFinished() needs either ids or olderThanMs. To delete all finished items, pass olderThanMs: 0.',
    )
  if (olderThanMs !== undefined) checkNotNegative(olderThanMs, 'olderThanMs')
  if (ids !== undefined) checkList(ids, 'ids', "['order-7']")
  const chosen = ids && [...new Set(ids)]
  for (const id of chosen ?? []) checkSegment(id, 'id')
  const untilMs = olderThanMs ? client.clock.wall() - olderThanMs : Number.POSITIVE_INFINITY
  const info = { label: `the deletion of finished items in the queue '${keys.name}'` }
  return runWait(client, info, limitCall(client, wait), async (waiting) => {
    const deletion = new Deletion(queue, untilMs, waiting)
    await (chosen ? deletion.deleteIds(chosen) : deletion.deleteAll())
    return deletion.count
  })
}

/** One call to {@link deleteFinished}. */
class Deletion {
  /** Number of items of which a key was deleted. */
  count = 0
  readonly #queue: KeepingQueue
  readonly #untilMs: number
  readonly #waiting: WaitContext
  /** The ids whose results were deleted, and which therefore count already. */
  readonly #counted = new Set<string>()

  constructor(queue: KeepingQueue, untilMs: number, waiting: WaitContext) {
    this.#queue = queue
    this.#untilMs = untilMs
    this.#waiting = waiting
  }

  async deleteIds(ids: readonly string[]): Promise<void> {
    const [queue, waiting] = [this.#queue, this.#waiting]
    const listKeys = (id: string) => FOLDERS.map((folder) => queue.keys.in(folder, id))
    for (const batch of toBatches(ids, BATCH_KEYS)) {
      const found = await retryRequest(waiting, () =>
        locateForChange(queue, batch, listKeys, { signal: waiting.signal }),
      )
      const listOld = ({ dead, more }: Located) =>
        more.filter((kv): kv is KeyValue => {
          const outcome = parseOutcomeRecord(kv)
          return (
            !!outcome && outcome.endedMs <= this.#untilMs && !(dead && outcome.state === 'dead')
          )
        })
      await this.#deleteRuns(found.flatMap(listOld).map((kv) => [kv]))
    }
  }

  async deleteAll(): Promise<void> {
    const { client, keys } = this.#queue
    let startRevision: number | undefined
    for (const folder of FOLDERS) {
      for await (const page of readPages(client, keys.all(folder), this.#waiting, {
        limit: PAGE_KEYS,
      })) {
        startRevision ??= page.revision
        const runs: KeyValue[][] = [[]]
        // The result of a dead letter or of a cancelled handler needs the state of its id.
        const unclear: string[] = []
        for (const kv of page.kvs) {
          const outcome = parseOutcomeRecord(kv)
          if (outcome === undefined || outcome.state === 'dead') unclear.push(getId(kv))
          else if (outcome.endedMs <= this.#untilMs && kv.createRevision <= startRevision) {
            runs.at(-1)!.push(kv)
            continue
          }
          runs.push([])
        }
        await this.#deleteRuns(runs.filter((run) => run.length > 0))
        await this.deleteIds(unclear)
      }
    }
  }

  async #deleteRuns(runs: readonly Run[]): Promise<void> {
    const [{ client }, waiting] = [this.#queue, this.#waiting]
    for (const batch of toBatches(runs, BATCH_KEYS)) {
      let requests = 0
      const { responses } = await retryRequest(waiting, () => {
        requests++
        return client
          .txn()
          .then(...batch.map(createDeletion))
          .commit({ signal: waiting.signal })
      })
      for (const [i, run] of batch.entries()) {
        const [result] = getNested(responses[i])
        // A request without a response may have deleted the keys, which are gone in any case.
        if (result?.type === 'delete') this.#add(requests > 1 ? run : run.slice(0, result.deleted))
        else if (run.length > 1) await this.#deleteRuns(run.map((kv) => [kv]))
      }
    }
  }

  #add(deleted: Run): void {
    const results = this.#queue.keys.all('result').prefix
    for (const kv of deleted) {
      const id = getId(kv)
      if (!this.#counted.has(id)) this.count++
      if (kv.keyString.startsWith(results)) this.#counted.add(id)
    }
  }
}

function getId(kv: KeyValue): string {
  return getEnding(kv.keyString)
}

/** Whatever is written into the range after the read has a later revision than all of its keys. */
function createDeletion(run: Run) {
  const range = { from: run[0]!.keyString, to: `${run.at(-1)!.keyString}\0` }
  const revision = Math.max(...run.map((kv) => kv.modRevision))
  return op.txn({
    compare: [compare(range).modRevision('<', revision + 1)],
    success: [op.delete(range)],
  })
}
