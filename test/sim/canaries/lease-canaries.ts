/** Canaries in leases: bugs that make leases expire too early. */

import type { Canary } from './canary.js'
import { type Focus, faultEvery, SHORT_LEASES } from './focus.js'

/** Canaries in leases. */
export const LEASE_CANARIES: readonly Canary[] = [
  {
    name: 'old-leader-revokes',
    description:
      'etcd #15247 and #12528: a leader that was blocked by a sync did not notice its successor, and revoked leases that clients kept alive there.',
    patches: [
      {
        file: 'server/state/leases/apply-lease.js',
        find: 'if (leaderTerm !== 0 && leaderTerm !== term)',
        replace: 'if (false)',
      },
      {
        file: 'server/member/components.js',
        find: 'if (this.isLeader)',
        replace: 'if (true)',
      },
      { file: 'server/member/leader/leader-tracker.js', find: 'this.#endDuty();', replace: '' },
    ],
    focus: {
      work: SHORT_LEASES,
      weights: { lease: 1 },
      faults: { moveLeader: faultEvery(1_500), partition: faultEvery(4_000, 2_000) },
    },
    seedsMax: 50,
  },
  {
    name: 'revoked-lease-kept-alive',
    description:
      'etcd PR #20615: a lease was checked and renewed in separate steps, so a keep-alive succeeded even though the revocation of the lease had already been proposed.',
    patches: [
      {
        file: 'server/state/leases/lessor.js',
        find: 'if (lease === undefined || lease.revoking)',
        replace: 'if (lease === undefined)',
      },
    ],
    focus: {
      disks: { callMsMean: 0.1, syncMsMean: 100 },
      work: SHORT_LEASES,
      weights: { lease: 1 },
      faults: {},
    },
    seedsMax: 50,
  },
  {
    name: 'renewal-keeps-checkpoint',
    description:
      'A risk of lease checkpoints: a renewal does not clear the remaining time that an earlier checkpoint stored, so the next leader gives the lease only that time.',
    patches: [
      {
        file: 'server/state/leases/lessor.js',
        find: 'return lease !== undefined && (lease.remainingSeconds > 0 || lease.proposedCheckpoint > 0);',
        replace: 'return false;',
      },
    ],
    focus: {
      tuning: { leaseCheckpointIntervalMs: 1_000 },
      work: { ...SHORT_LEASES, leaseTtlSecondsMin: 4, leaseTtlSecondsMax: 8 },
      weights: { lease: 1 },
      faults: { moveLeader: faultEvery(2_000) },
    },
    seedsMax: 50,
  },
  {
    name: 'keep-alive-without-quorum',
    description:
      'A leader that was deposed while it was paused responds to keep-alives from its own state, and extends a lease that its successor has revoked.',
    patches: [
      {
        file: 'server/member/leader/lease-calls.js',
        find: 'await readBarrier();',
        replace: 'await undefined;',
      },
    ],
    focus: {
      work: SHORT_LEASES,
      weights: { lease: 1 },
      faults: { pause: faultEvery(2_000, 6_000), cutOneWay: faultEvery(3_000, 2_000) },
    },
    seedsMax: 50,
  },
  {
    name: 'reset-is-hang-up',
    description: 'A member takes a RST, which any firewall can send, for the end of a process.',
    patches: [
      {
        file: 'server/api/lifeline.js',
        find: "context.hangUp === 'connection'",
        replace: "context.hangUp !== 'stream'",
      },
    ],
    focus: focusOnHangUps(0),
    seedsMax: 20,
  },
  {
    name: 'one-hang-up-of-two',
    description: 'A member revokes the leases of a proxied client without asking its partner.',
    patches: [
      {
        file: 'server/member/lifelines.js',
        find: 'response?.isHungUp === true',
        replace: 'true',
      },
    ],
    focus: focusOnHangUps(1),
    seedsMax: 20,
  },
]

function focusOnHangUps(proxiedShare: number): Focus {
  const hangUps = { holders: 2, proxiedShare, everyMs: 700 }
  return { members: 3, safetyMs: 20_000, hangUps, weights: { registers: 1 }, faults: {} }
}
