/** Handles requests from other members. */

import type { PeerBatch } from '../../client/wire/generated/peer.js'
import { type Message, MessageType } from '../../client/wire/generated/raft.js'
import type { PeerTarget } from '../cluster/peer-service.js'
import { CONCLAVE_VERSION } from '../config/version.js'
import { memberToWire } from '../state/members/apply-member.js'
import type { MemberComponents } from './components.js'
import { createHashHandler } from './corruption/hash-handler.js'

/**
 * Creates the handlers for requests from peers.
 *
 * @param assertReadable throws while this member cannot read its state.
 */
export function createPeerTarget(
  components: MemberComponents,
  assertReadable: () => void,
): PeerTarget {
  const { clusterId, id: memberId, leaseCalls, snapshots, reconfiguration } = components
  return {
    clusterId,
    memberId,
    step: (batch) => receive(components, batch),
    findStats: (peer) => components.peers.stats(peer),
    recordStream: (from) => components.peers.recordStream(from),
    onClusterMismatch: ({ from, peerUrls, clusterId: otherClusterId }, connection) =>
      components.mismatchWarnings.report({
        id: from,
        address: peerUrls.join() || connection,
        clusterId: otherClusterId,
      }),
    isRemovalDurable: (id) => reconfiguration.removals.isRemovalDurable(id),
    receiveSnapshot: (header) => snapshots.receive(header),
    leaseKeepAlive: async ({ ID }) => ({ ID, TTL: await leaseCalls.renewAsLeader(ID) }),
    leaseTimeToLive: async ({ ID }) => {
      const lease = await leaseCalls.timeToLiveAsLeader(ID)
      if (lease === undefined) return { ID, TTL: -1 }
      return { ID, TTL: lease.remainingSeconds, grantedTTL: lease.ttlSeconds }
    },
    memberPromote: ({ ID }) => reconfiguration.membership.promoteAsLeader(ID),
    hash: createHashHandler(components, assertReadable),
    awaitHangUp: (pair) => components.lifelines.awaitHangUp(pair),
    describe: () => {
      assertReadable()
      const members = components.machine.members.list().map(memberToWire)
      return { clusterId, memberId, version: CONCLAVE_VERSION, members }
    },
  }
}

function receive(components: MemberComponents, batch: PeerBatch): void {
  if (!components.deps.isRunning()) return
  const { messages, from, peerUrls, space } = batch
  components.peers.recordContact(from, peerUrls)
  if (space !== undefined) components.spaceManager.receiveReport(from, space)
  if (messages.length > 0) components.raft.step(extractRaftMessages(components, messages))
}

/**
 * Yields the messages one at a time, because whether this member accepts a forwarded membership
 * change depends on the messages before it.
 */
function* extractRaftMessages(
  { reconfiguration }: MemberComponents,
  messages: readonly Message[],
): Iterable<Message> {
  // A snapshot message arrives with the snapshot's data, not in a batch.
  for (const message of messages)
    if (message.type !== MessageType.SNAPSHOT) yield reconfiguration.extractChanges(message)
}
