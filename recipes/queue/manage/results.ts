/** Waits for the outcome of an item. It is stored, so a caller that reconnects still gets it. */

import { ConclaveError, type WatchEvent } from '../../../client/index.js'
import { WaitContext } from '../../core/waiting/wait-context.js'
import { type WatchTarget, waitForChange } from '../../core/waiting/wait-for-change.js'
import { createCancelledError, ItemFailedError } from '../errors.js'
import { createRewriteOps } from '../lookup/changes.js'
import { createKeyReader, type Located, locateItems } from '../lookup/locate.js'
import { withRemainingDelay } from '../store/delays.js'
import { retryRequest } from '../store/guarded.js'
import type { QueueKeys } from '../store/keys.js'
import {
  fromJsonValue,
  type OutcomeRecord,
  parseOutcomeRecord,
  RESULT_KEEP_MS,
} from '../store/outcomes.js'
import { parseDeadRecord } from '../store/records.js'
import { toDeadLetter } from './dead-letters.js'
import type { ItemChanger, ItemWrites } from './item-changer.js'

/** An item can end without an outcome, as in a full database, so it is looked up this often. */
const RECHECK_MS = 60_000

/**
 * Resolves with what the handler returned.
 *
 * @throws {ItemFailedError} if the item has become a dead letter.
 * @throws {ConclaveError} `cancelled`, `invalid-value`, `not-found`, ….
 */
export async function waitForResult(
  changer: ItemChanger,
  id: string,
  waiting: WaitContext,
): Promise<unknown> {
  const [{ client, keys }, { signal }] = [changer, waiting]
  const resultKey = keys.in('result', id)
  const listMore = () => [resultKey, keys.in('done', id)]
  for (;;) {
    const [found] = await retryRequest(waiting, () =>
      locateItems(createKeyReader(client, { signal }), keys, [id], listMore),
    )
    const {
      item,
      dead,
      revision,
      more: [result, done],
    } = found!
    if (item === undefined) {
      const letter = parseDeadRecord(dead)
      if (letter)
        throw new ItemFailedError(keys.name, id, toDeadLetter(id, letter, undefined).failure)
      return readOutcome(keys, id, parseOutcomeRecord(result ?? done))
    }
    if (askForResult(changer, found!)) {
      await changer.change([id], waiting, (one) => askForResult(changer, one))
      continue
    }
    let outcome: OutcomeRecord | undefined
    const matters = ({ kv }: WatchEvent) => {
      outcome = parseOutcomeRecord(kv)
      return true
    }
    const watched: WatchTarget[] = [{ keyOrRange: resultKey, filters: ['no-delete'], matters }]
    // A legacy consumer stores no result.
    if (item.folder === 'legacy') watched.push({ keyOrRange: item.key, filters: [] })
    waiting.setObstacle('the item has not ended')
    const round = new WaitContext(client, { signal, timeoutMs: RECHECK_MS }, id)
    try {
      await waitForChange(round, watched, revision)
    } catch (error) {
      if (!round.hasEnded) throw error
    } finally {
      round.close()
    }
    if (outcome !== undefined) return readOutcome(keys, id, outcome)
  }
}

function askForResult({ client, keys }: ItemChanger, found: Located): ItemWrites | undefined {
  const { item, holder } = found
  if (item === undefined || item.record.terms?.keepsResult || (item.folder === 'legacy' && holder))
    return undefined
  const terms = { ...item.record.terms, keepsResult: true }
  return {
    ops: createRewriteOps(keys, found, { ...withRemainingDelay(client, item.record), terms }),
  }
}

function readOutcome({ name }: QueueKeys, id: string, outcome: OutcomeRecord | undefined): unknown {
  if (outcome === undefined)
    throw new ConclaveError(
      'not-found',
      `The queue '${name}' has no item ${id}, and no result of it. A result is kept for ${RESULT_KEEP_MS / 60_000} minutes after run() or enqueue() with keepResult: true, or as the option keep.done says.`,
    )
  const { state, failure = { message: '' }, result = {} } = outcome
  if (state === 'cancelled') throw createCancelledError(name, id)
  if (state === 'dead') throw new ItemFailedError(name, id, failure)
  if (result.problem)
    throw new ConclaveError(
      'invalid-value',
      `${result.problem} The item is done, and will not run again.`,
    )
  return fromJsonValue(result)
}
