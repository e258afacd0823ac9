/** Canaries in linearizable reads: bugs that make a read miss an acknowledged write. */

import type { Canary } from './canary.js'
import { BUSY_WORK, faultEvery } from './focus.js'

/** Canaries in linearizable reads. */
export const READ_CANARIES: readonly Canary[] = [
  {
    name: 'read-without-quorum',
    description:
      'etcd #741, found by Jepsen in 2014: the leader served reads from its own state without confirming its leadership.',
    patches: [
      {
        file: 'server/raft/read-index.js',
        find: 'if (core.reads.openRound(index))\n        broadcastHeartbeat(core);',
        replace:
          'core.reads.openRound(index);\n    for (const { index, requests } of core.reads.takeConfirmedRounds(Infinity))\n        for (const request of requests)\n            answerReadRequest(core, request, index);',
      },
    ],
    focus: {
      members: 3,
      member: { heartbeatIntervalMs: 100, electionTimeoutMs: 1_000 },
      work: BUSY_WORK,
      weights: { registers: 1 },
      faults: { partition: faultEvery(3_000, 2_500), pause: faultEvery(2_000, 2_500) },
    },
    seedsMax: 200,
  },
  {
    name: 'forwarded-read-without-quorum',
    description:
      "The leader responds to a follower's read without heartbeats, although the two are not a majority.",
    patches: [
      {
        file: 'server/raft/read-index.js',
        find: ' && core.tracker.isMajority([core.id, from])',
        replace: '',
      },
    ],
    focus: {
      members: 5,
      member: { heartbeatIntervalMs: 100, electionTimeoutMs: 1_000 },
      work: BUSY_WORK,
      weights: { registers: 1 },
      faults: { partition: faultEvery(3_000, 2_500) },
    },
    seedsMax: 200,
  },
  {
    name: 'read-before-own-commit',
    description:
      'etcd #7331: a new leader served reads before an entry of its own term was committed, with an older commit index than its predecessor.',
    patches: [
      {
        file: 'server/raft/read-index.js',
        find: 'const index = Math.max(core.commit, core.firstIndexInTerm);',
        replace: 'const index = core.commit;',
      },
      {
        file: 'server/raft/read-index.js',
        find: 'if (!core.committedInTerm)\n        return;',
        replace: '',
      },
    ],
    focus: {
      members: 3,
      disks: { callMsMean: 0.1, syncMsMean: 30 },
      work: BUSY_WORK,
      weights: { registers: 1 },
      faults: { kill: faultEvery(1_500, 300), moveLeader: faultEvery(1_000) },
    },
    seedsMax: 200,
  },
  {
    name: 'read-context-reused',
    description:
      'etcd #20418, found by Antithesis: a retried read keeps its id, so the response to the first attempt also confirms reads that were requested later.',
    patches: [
      {
        file: 'server/member/linearizable-reads.js',
        find: 'const context = this.#nextContext++;',
        replace: 'const context = this.#round?.context ?? this.#nextContext++;',
      },
    ],
    focus: {
      members: 5,
      member: { heartbeatIntervalMs: 100, electionTimeoutMs: 2_000 },
      work: { ...BUSY_WORK, stepsPerSecond: 60, timeoutMsMin: 5_000, timeoutMsMax: 5_000 },
      weights: { registers: 1 },
      faults: {
        clog: faultEvery(500, 1_000),
        reorder: faultEvery(1_000, 1_000, 0.3),
        loss: faultEvery(1_000, 1_000, 0.3),
      },
    },
    seedsMax: 200,
  },
  {
    name: 'read-before-apply',
    description:
      'A read is served as soon as its read index is known, before the member has applied that index (Raft dissertation, section 6.4, step 3).',
    patches: [
      {
        file: 'server/member/linearizable-reads.js',
        find: 'this.#confirmed[0].index <= applied',
        replace: 'applied >= 0',
      },
    ],
    seedsMax: 300,
  },
]
