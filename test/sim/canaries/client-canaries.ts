/** Canaries in the client and its recipes. */

import type { Canary } from './canary.js'
import { faultEvery, SHORT_LEASES } from './focus.js'

const RESUMING = {
  safetyMs: 10_000,
  faults: {},
  work: SHORT_LEASES,
  weights: { resumedSessions: 10, registers: 1 },
}

/** Canaries in the client and its recipes. */
export const CLIENT_CANARIES: readonly Canary[] = [
  {
    name: 'writes-retried',
    description:
      'etcd #14890 and #18424, jetcd 0.8.2: the client retried writes after UNAVAILABLE, so some were applied twice or after their caller had given up.',
    patches: [
      {
        file: 'client/connection/retry.js',
        find: "return intent === 'read' && isEndpointFailure(error);",
        replace: 'return isEndpointFailure(error);',
      },
    ],
    seedsMax: 100,
  },
  {
    name: 'lock-of-a-dead-lease',
    description:
      'etcd #11456, found by Jepsen: a lock was granted after a wait without checking that its own key, and therefore its lease, still existed.',
    patches: [
      {
        file: 'recipes/locks/lock-protocol.js',
        find: 'const position = await readPosition(attempt, token);',
        replace: 'const position = { responses: [], revision: 0 };',
      },
    ],
    focus: {
      work: { ...SHORT_LEASES, clients: 8, locks: 1 },
      weights: { mutex: 10, registers: 1 },
      faults: { cutClients: faultEvery(1_500, 3_000), pause: faultEvery(3_000, 2_000) },
    },
    seedsMax: 50,
  },
  {
    name: 'free-lock-not-checked',
    description: 'A join grants its key although the queue is not empty.',
    patches: [
      {
        file: 'recipes/locks/lock-protocol.js',
        find: 'responses: reads,',
        replace: 'responses: [],',
      },
    ],
    focus: { safetyMs: 10_000, faults: {}, weights: { mutex: 10, registers: 1 } },
    seedsMax: 10,
  },
  {
    name: 'direct-permits-undercounted',
    description: 'The short path to permits has the leader take one token, however many it grants.',
    patches: [
      {
        file: 'recipes/rate-limiter/direct-withdrawal.js',
        find: 'createWithdrawal(rate, take, atMs)',
        replace: 'createWithdrawal(rate, 1, atMs)',
      },
    ],
    focus: { safetyMs: 10_000, faults: {}, weights: { crowds: 10, registers: 1 } },
    seedsMax: 20,
  },
  {
    name: 'limit-is-an-average',
    description: 'A limiter without a burst is a token bucket, which refills while it is emptied.',
    patches: [
      { file: 'recipes/rate-limiter/rate.js', find: ', windowLimit: limit }', replace: ' }' },
    ],
    focus: { safetyMs: 10_000, faults: {}, weights: { crowds: 10, registers: 1 } },
    seedsMax: 20,
  },
  {
    name: 'resume-without-write',
    description:
      'A resumed key is not written again, so the late release of the dead process deletes it.',
    patches: [
      {
        file: 'recipes/locks/lock-protocol.js',
        find: 'own.takeOver(accepts, waiting.signal)',
        replace: 'own.refresh().then((kvs) => kvs.length > 0)',
      },
    ],
    focus: RESUMING,
    seedsMax: 10,
  },
  {
    name: 'resume-keeps-waiter',
    description: 'The key of a dead waiter stays on the resumed lease, and blocks the lock.',
    patches: [
      {
        file: 'recipes/locks/left-keys.js',
        find: 'await localLock.delete(localLock.toOwnKey(createRevision));',
        replace: '',
      },
    ],
    focus: RESUMING,
    seedsMax: 10,
  },
  {
    name: 'client-watch-skips',
    description: 'A watch that is resumed after a broken connection starts one revision too late.',
    patches: [
      {
        file: 'client/watch/feed.js',
        find: 'this.nextRevision = Math.max(this.nextRevision, this.#deliveredRevision + 1);',
        replace: 'this.nextRevision = Math.max(this.nextRevision, this.#deliveredRevision + 2);',
      },
    ],
    focus: {
      weights: { registers: 10, clientWatch: 5 },
      faults: { breakConnections: faultEvery(300) },
    },
    seedsMax: 50,
  },
  {
    name: 'dropped-tick-unrecorded',
    description: 'A node skips or misses a tick, and the history does not say so.',
    patches: [
      { file: 'recipes/cron/worker/claim.js', find: 'open, step.drops,', replace: 'open, [],' },
    ],
    focus: { weights: { cron: 10 }, faults: {} },
    seedsMax: 10,
  },
]
