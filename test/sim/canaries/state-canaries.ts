/** Canaries in the replicated state: bugs that give members different states for the same log. */

import type { Canary } from './canary.js'
import { BUSY_WORK, faultEvery } from './focus.js'

/** Canaries in the replicated state. */
export const STATE_CANARIES: readonly Canary[] = [
  {
    name: 'txn-half-applied',
    description: 'etcd PR #18799: a transaction whose second write failed kept the first one.',
    patches: [
      {
        file: 'server/state/kv/txn.js',
        find: 'checkPutState(state, requestPut);',
        replace:
          'try { checkPutState(state, requestPut); } catch (error) { if (error.details !== etcdErrors.leaseNotFound.text) throw error; }',
      },
      {
        file: 'server/state/kv/txn.js',
        find: 'if (requestPut)\n        return { responsePut',
        replace:
          'if (requestPut && requestPut.lease !== 0n && !lessor.has(requestPut.lease)) throw etcdErrors.leaseNotFound.error();\n    if (requestPut)\n        return { responsePut',
      },
      {
        file: 'server/state/kv/txn.js',
        find: 'const responses = runWhileSmall(path, running);\n    if (responses.length < path.steps.length)\n        yield* runRest(path, running, responses);',
        replace:
          'const responses = []; try { yield* runRest(path, running, responses); } catch (error) { transaction.end(); throw error; }',
      },
      {
        file: 'server/state/machine.js',
        find: 'if (this.store.revision !== before)',
        replace: 'if (false)',
      },
    ],
    seedsMax: 100,
  },
  {
    name: 'apply-depends-on-client',
    description:
      'etcd #18667: only the member whose client waited for a transaction executed its reads, so only that member got the error that stopped it.',
    patches: [
      {
        file: 'server/member/raft-events.js',
        find: ': yield* machine.applySteps(entry);',
        replace: ': yield* machine.applySteps(entry, this.#components.id);',
      },
      {
        file: 'server/state/machine.js',
        find: '*applySteps(entry) {',
        replace: '*applySteps(entry, self) {',
      },
      {
        file: 'server/state/machine.js',
        find: 'const command = Command.decode(entry.data, undefined, COMMAND_DEPTH);',
        replace: `const command = Command.decode(entry.data, undefined, COMMAND_DEPTH);
        if (command.txn && command.proposer !== self) {
            for (const branch of ['success', 'failure'])
                command.txn[branch] = command.txn[branch].filter((op) => !op.requestRange);
        }`,
      },
    ],
    seedsMax: 50,
  },
  {
    name: 'lease-keys-not-rebuilt',
    description:
      'Similar to etcd #14571: an index is not rebuilt from a snapshot. The member does not know the keys of a lease, and keeps them when the lease expires.',
    patches: [
      {
        file: 'server/state/leases/lessor.js',
        find: 'for (const { key, lease } of keys)',
        replace: 'for (const { key, lease } of [])',
      },
    ],
    seedsMax: 50,
  },
  {
    name: 'tombstone-at-boundary',
    description:
      'etcd #18089 and #19179: a compaction removed the tombstone at its own revision, and a watcher that started there missed the deletion.',
    patches: [
      {
        file: 'server/mvcc/compaction.js',
        find: 'isTombstone(key) && main < target',
        replace: 'isTombstone(key) && main <= target',
      },
    ],
    focus: {
      work: { ...BUSY_WORK, compactionIntervalMs: 200, watchersMax: 6 },
      weights: { registers: 10, watch: 10, compaction: 5 },
      faults: { breakConnections: faultEvery(500) },
    },
    seedsMax: 50,
  },
  {
    name: 'revision-from-largest-key',
    description:
      'etcd #17780: the current revision was derived from the largest key. A compaction may have removed that key before a crash, so the revision decreased.',
    patches: [
      {
        file: 'server/mvcc/compaction.js',
        find: 'isTombstone(key) && main < target',
        replace: 'isTombstone(key) && main <= target',
      },
      {
        file: 'server/mvcc/store.js',
        find: "const revision = readMark(backend, 'mvcc/revision') ?? firstRevision(backend);",
        replace:
          "let revision = 1; for (const [key] of backend.entries('kv')) revision = Math.max(revision, mainOf(key));",
      },
    ],
    focus: {
      work: { keys: 2, stepsPerSecond: 5, compactionIntervalMs: 200 },
      weights: { registers: 10, compaction: 20 },
      faults: { kill: faultEvery(1_000, 200), powerLossAll: faultEvery(3_000, 200) },
    },
    seedsMax: 50,
  },
  {
    name: 'member-update-promotes',
    description:
      "etcd PR #21736: an update to a learner's peer URLs replaced its whole record, and the defaults of the new record made it a voter.",
    patches: [
      {
        file: 'server/state/members/members.js',
        find: 'this.#store({ ...this.#known(id), peerUrls: [...peerUrls] });',
        replace: 'this.#store({ ...this.#known(id), isLearner: false, peerUrls: [...peerUrls] });',
      },
    ],
    focus: { faults: { addLearner: faultEvery(3_000), updateUrls: faultEvery(1_000) } },
    seedsMax: 50,
  },
  {
    name: 'removed-member-returns',
    description:
      'etcd #13196 and #20967: one of two copies of the membership kept a removed member, which reappeared after a restart.',
    patches: [
      {
        file: 'server/state/members/members.js',
        find: 'this.#backend.delete(TABLE, MEMBER + idKey(id));',
        replace: '',
      },
    ],
    focus: {
      faults: {
        addVoter: faultEvery(4_000),
        remove: faultEvery(4_000),
        kill: faultEvery(3_000, 200),
      },
    },
    seedsMax: 50,
  },
]
