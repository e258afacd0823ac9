/** Canaries in the queue. */

import type { Canary } from './canary.js'

function createCanary(
  name: string,
  description: string,
  file: string,
  find: string,
  replace: string,
): Canary {
  const patches = [{ file: `recipes/queue/${file}.js`, find, replace }]
  return { name, description, patches, workload: 'queue', seedsMax: 100 }
}

/** In this order, they break the rules Q1, Q4 and Q7 to Q14 of `queue-rules.ts`, and progress. */
export const QUEUE_CANARIES: readonly Canary[] = [
  createCanary(
    'queue-orphan-deleted',
    'The dispatcher deletes the items of a crashed worker.',
    'dispatcher/orphans',
    'createReturnOps(keys, item, returned)',
    '[op.delete(item.key)]',
  ),
  createCanary(
    'queue-two-holders',
    'The dispatcher takes the items of live workers for those of crashed ones, and offers them again.',
    'dispatcher/orphans',
    '>= item.createRevision',
    '!== item.createRevision',
  ),
  createCanary(
    'queue-group-overtakes',
    'An item that goes back to the queue frees its group.',
    'store/moves',
    "ops.push(op.delete(keys.in('progress', id)))",
    "ops.push(op.delete(getActiveKey(keys, record.group ?? '', id)))",
  ),

  createCanary(
    'queue-concurrency-forgotten',
    'The limit on concurrency leaves out the items that are on offer.',
    'dispatcher/assigner',
    'Math.min(free, ',
    'Math.min(free + this.#offers.count, ',
  ),
  createCanary(
    'queue-rate-forgotten',
    'A new dispatcher ignores the claims that the one before it has counted.',
    'dispatcher/rate-log',
    'stored === undefined',
    'true',
  ),
  createCanary(
    'queue-result-outdated',
    'The result of a dead letter has the failure of the attempt before the last.',
    'worker/item-claim',
    "state: 'dead', failure: stored",
    "state: 'dead', failure: { message: this.record.error ?? stored.message }",
  ),
  createCanary(
    'queue-cancel-retried',
    'A cancelled item goes back to the queue as if it had been released.',
    'worker/item-claim',
    "this.#createEndOps('cancelled', lease)",
    'this.#createReturnOps({ ...toUncountedRecord(this.attempt), isCancelled: undefined })',
  ),
  createCanary(
    'queue-upsert-acknowledged',
    'The worker of an upserted item acknowledges the new value with the old.',
    'lookup/changes',
    'isReplaced: true',
    'isReplaced: false',
  ),
  {
    name: 'queue-pause-missed',
    description: 'Only the workers that start during a pause respect it.',
    patches: [
      {
        file: 'recipes/queue/worker/claim-txn.js',
        find: '[...offerConditions, isRunning]',
        replace: 'offerConditions',
      },
      {
        file: 'recipes/queue/worker/membership.js',
        find: "events.at(-1).type === 'put'",
        replace: 'false',
      },
    ],
    workload: 'queue',
    seedsMax: 100,
  },
  createCanary(
    'queue-newest-trimmed',
    'The dispatcher deletes the newest finished items instead of the oldest.',
    'dispatcher/retention',
    '.toArray().reverse()',
    '.toArray()',
  ),
  createCanary(
    'queue-page-skipped',
    'A window that has dropped items does not read them again.',
    'dispatcher/key-window',
    'this.#cursor = dropped[0]',
    'void dropped[0]',
  ),
  createCanary(
    'queue-recall-forgotten',
    'The dispatcher forgets the items of an offer that it has recalled.',
    'dispatcher/offers',
    'this.#ready.add(item)',
    'void item',
  ),
]
