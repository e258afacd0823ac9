/**
 * Canaries in the pipeline, the stream that applies each of a client's writes once and in order:
 * bugs that duplicate, reorder or lose writes.
 */

import type { Canary } from './canary.js'
import { BUSY_WORK, type Focus, faultEvery } from './focus.js'

/** Many concurrent calls in sessions that outlive broken connections. */
const BURSTS = {
  members: 3,
  work: {
    clients: 4,
    pipelineShare: 1,
    sessionTtlSeconds: 60,
    stepsPerSecond: 20,
    stepsUnderWayMax: 4,
    timeoutMsMin: 5_000,
    timeoutMsMax: 5_000,
  },
  weights: { bursts: 10, registers: 3 },
} satisfies Focus

/** Canaries in the pipeline. */
export const PIPELINE_CANARIES: readonly Canary[] = [
  {
    name: 'sessions-not-restored',
    description:
      'Similar to etcd #14571: a member that restarts or installs a snapshot forgets the sessions and which of their writes have been applied, so it treats a resent write as a gap.',
    patches: [
      {
        file: 'server/state/pipeline/sessions.js',
        find: 'of backend.entries(TABLE)',
        replace: 'of []',
      },
    ],
    focus: { ...BURSTS, faults: { kill: faultEvery(2_000, 500) } },
    seedsMax: 50,
  },
  {
    name: 'repeated-write-applied',
    description:
      'Raft dissertation, 6.3: a batch that is proposed or sent a second time is also applied a second time.',
    patches: [
      {
        file: 'server/state/pipeline/apply-pipeline.js',
        find: 'const next = open.session.applied + 1 - first;',
        replace: 'const next = Math.min(0, open.session.applied + 1 - first);',
      },
    ],
    focus: {
      ...BURSTS,
      faults: { breakConnections: faultEvery(500), moveLeader: faultEvery(2_000) },
    },
    seedsMax: 50,
  },
  {
    name: 'gap-applied',
    description:
      'A batch is applied even though the batch before it was lost on the way to the leader. The earlier batch is applied after it, once it has been resent.',
    patches: [
      {
        file: 'server/state/pipeline/apply-pipeline.js',
        find: 'const next = open.session.applied + 1 - first;',
        replace: 'const next = Math.max(0, open.session.applied + 1 - first);',
      },
    ],
    focus: {
      ...BURSTS,
      faults: { loss: faultEvery(1_000, 1_000, 0.3), moveLeader: faultEvery(2_000) },
    },
    seedsMax: 50,
  },
  {
    name: 'answers-forgotten-early',
    description:
      'The stored responses of a session are dropped when its next batch is applied, even if the client has not acknowledged them.',
    patches: [
      {
        file: 'server/state/pipeline/sessions.js',
        find: 'Math.min(acknowledged, session.applied)',
        replace: 'session.applied',
      },
    ],
    focus: { ...BURSTS, faults: { breakConnections: faultEvery(500) } },
    seedsMax: 50,
  },
  {
    name: 'batch-of-an-old-session',
    description:
      'Similar to etcd #15247: a batch that was in flight when its lease expired is applied for a new lease with the same id.',
    patches: [
      {
        file: 'server/state/pipeline/sessions.js',
        find: 'if (this.#lessor.grantedIndex(id) !== grantedIndex)',
        replace: 'if (this.#lessor.grantedIndex(id) === undefined)',
      },
    ],
    focus: {
      ...BURSTS,
      weights: { rawSessions: 10 },
      faults: {
        reorder: faultEvery(1_000, 1_000, 0.5),
        pause: faultEvery(1_000, 300),
        clog: faultEvery(2_000, 300),
      },
    },
    seedsMax: 50,
  },
  {
    name: 'writes-numbered-anew',
    description:
      'A client that reconnects gives new numbers to writes that got no response, even though some of them have been applied.',
    patches: [
      {
        file: 'client/pipeline/call-queue.js',
        find: 'const requeued = [...this].filter((call) => !call.isDroppable);',
        replace:
          'const requeued = [...this].filter((call) => !call.isDroppable).map((call) => Object.assign(call, { sequence: 0 }));',
      },
    ],
    focus: {
      ...BURSTS,
      faults: { breakConnections: faultEvery(300), kill: faultEvery(3_000, 500) },
    },
    seedsMax: 50,
  },
  {
    name: 'writes-moved-to-a-new-session',
    description:
      'A client whose session is lost resends writes that got no response in a new session, even though some of them have been applied.',
    patches: [
      {
        file: 'client/pipeline/client-pipeline-stream.js',
        find: 'for (const call of this.#queue.remove(({ sequence }) => sequence !== 0))\n            call.failUnanswered(why);',
        replace: 'for (const call of this.#queue) call.sequence = 0;',
      },
    ],
    focus: {
      ...BURSTS,
      work: { ...BURSTS.work, sessionTtlSeconds: 1, timeoutMsMin: 10_000, timeoutMsMax: 10_000 },
      faults: { cutClients: faultEvery(1_000, 4_000), pauseClient: faultEvery(1_000, 4_000) },
    },
    seedsMax: 100,
  },
  {
    name: 'reads-resent-first',
    description:
      'A client that reconnects resends its reads before its writes, so a read misses an earlier write.',
    patches: [
      {
        file: 'client/pipeline/call-queue.js',
        find: 'const requeued = [...this].filter((call) => !call.isDroppable);',
        replace:
          "const requeued = [...this].filter((call) => !call.isDroppable).sort((a, b) => Number(b.intent === 'read') - Number(a.intent === 'read'));",
      },
    ],
    focus: {
      ...BURSTS,
      faults: { breakConnections: faultEvery(300), kill: faultEvery(3_000, 500) },
    },
    seedsMax: 50,
  },
  {
    name: 'pipelined-read-on-arrival',
    description:
      'A member serves a read as soon as it arrives, not after the writes that precede it.',
    patches: [
      {
        file: 'server/member/pipeline/server-pipeline-stream.js',
        find: 'else if (call.read !== undefined && !call.isLocal)\n                needsBarrier = true;',
        replace:
          'else if (call.read !== undefined) call.answer = this.#options.client.read(call.read);',
      },
    ],
    focus: BURSTS,
    seedsMax: 50,
  },
  {
    name: 'pipelined-read-without-barrier',
    description:
      'Similar to etcd #741: a read without earlier writes is served without confirmation from the leader.',
    patches: [
      {
        file: 'server/member/pipeline/server-pipeline-stream.js',
        find: 'if (!open.isLocal && open.number > this.#readableUpTo)',
        replace: 'if (false)',
      },
    ],
    focus: {
      ...BURSTS,
      work: { ...BURSTS.work, ...BUSY_WORK },
      weights: { registers: 1 },
      faults: { clog: faultEvery(2_000, 1_000), breakConnections: faultEvery(3_000) },
    },
    seedsMax: 50,
  },
  {
    name: 'answered-when-proposed',
    description:
      'A member acknowledges a write once it is proposed, not once it is applied. The write may be lost, and its response is wrong.',
    patches: [
      {
        file: 'server/member/pipeline/server-pipeline-stream.js',
        find: 'writes.add(sequence, call.data);',
        replace: `{
            writes.add(sequence, call.data);
            const revision = this.#options.session.view() ? 2 : 1;
            call.answer = Uint8Array.of(0x08, revision, 0x5a, 0);
        }`,
      },
      {
        file: 'server/member/pipeline/server-pipeline-stream.js',
        find: 'if (open?.sequence !== sequence)',
        replace: 'if (open?.sequence !== sequence) return;\n        if (false)',
      },
    ],
    focus: BURSTS,
    seedsMax: 50,
  },
]
