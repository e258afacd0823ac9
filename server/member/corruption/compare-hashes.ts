/** Compares this member's HashKV with those of its peers, and finds the members that differ. */

import type { Log } from '../../../client/host/log.js'
import type { Channel } from '../../../client/host/transport.js'
import type { MemberRecord } from '../../../client/wire/generated/command.js'
import type { PeerHashRequest, PeerHashResponse } from '../../../client/wire/generated/peer.js'
import { Peer } from '../../../client/wire/methods.js'
import { REQUEST_TIMEOUT_BASE_MS } from '../../config/limits.js'
import type { Host } from '../../host/host.js'
import type { BootResult } from '../boot.js'

/** The timeout for a peer's hash grows by one millisecond for this many bytes of data. */
const HASHED_BYTES_PER_MS = 10_000

/** Options for {@link compareHashes}. */
export interface CompareOptions {
  readonly host: Pick<Host, 'transport'>
  readonly booted: Pick<BootResult, 'clusterId' | 'memberId' | 'state'>
  readonly log: Log
  /**
   * Waits until this member has applied all committed entries. If it is given, the peers wait in
   * the same way, so a different revision cannot be caused by lag and counts as a difference.
   */
  readonly readBarrier?: () => Promise<void>
  readonly signal?: AbortSignal
}

/** The result of {@link compareHashes}. */
export interface Comparison {
  /**
   * Ids of the members that differ from a majority of the voters. `[0n]` if members differ and
   * there is no such majority, as in etcd.
   */
  readonly corruptIds: readonly bigint[]
  /** Whether no member was skipped. */
  readonly isComplete: boolean
  /** Number of other members that were compared with this one. */
  readonly peerCount: number
  /** Name, id and hash of each compared member, for messages. */
  readonly summary: string
}

/** A member, and a description of its data that is the same on all intact members. */
interface MemberDigest {
  readonly member: MemberRecord
  readonly digest: string
}

/**
 * Compares the history up to a revision. Skips peers that do not respond, lag or have another
 * compact revision. Rejects if this member cannot compute its hash, or `readBarrier` rejects.
 */
export async function compareHashes(
  options: CompareOptions,
  revision: number,
): Promise<Comparison> {
  const { booted, readBarrier } = options
  const { store } = booted.state.machine
  const members = booted.state.machine.members.list()
  const { revision: newest, compactRevision } = store
  const request = {
    clusterId: booted.clusterId,
    revision,
    compactRevision,
    linearizable: !!readBarrier,
  }
  const responses = await Promise.all(
    members.map(async (member) =>
      member.ID === booted.memberId
        ? { hash: (await store.hash(revision)).hash, revision: newest }
        : fetchHash(options, member, { ...request, memberId: member.ID }),
    ),
  )
  await readBarrier?.()
  // Without a write during the comparison, all members must have had the same newest revision.
  const wasIdle = readBarrier !== undefined && booted.state.machine.store.revision === newest
  const digests = members.flatMap((member, i): MemberDigest[] => {
    const response = responses[i]
    if (response === undefined) return []
    if (response.revision < revision) return [{ member, digest: `no revision ${revision}` }]
    const suffix = wasIdle ? `, newest revision ${response.revision}` : ''
    return [{ member, digest: `hash ${response.hash}${suffix}` }]
  })
  return {
    corruptIds: findCorruptIds(digests, members),
    isComplete: digests.length === members.length,
    peerCount: digests.filter(({ member }) => member.ID !== booted.memberId).length,
    summary: digests
      .map(({ member, digest }) => `${member.name} (${member.ID.toString(16)}): ${digest}`)
      .join('; '),
  }
}

function findCorruptIds(
  digests: readonly MemberDigest[],
  members: readonly MemberRecord[],
): bigint[] {
  if (new Set(digests.map(({ digest }) => digest)).size <= 1) return []
  const countVoters = (some: readonly MemberRecord[]) => some.filter((one) => !one.isLearner).length
  const intact = digests.find(({ digest }) => {
    const same = digests.filter((other) => other.digest === digest).map(({ member }) => member)
    // A single voter is a majority, but is as likely to be corrupt as its learner.
    return same.length > 1 && countVoters(same) > countVoters(members) / 2
  })
  if (intact === undefined) return [0n]
  return digests.filter(({ digest }) => digest !== intact.digest).map(({ member }) => member.ID)
}

/** Tries each URL of a peer. Logs a warning and returns undefined if none responds with a hash. */
async function fetchHash(
  { host, booted, log, signal }: CompareOptions,
  { name, ID, peerUrls }: MemberRecord,
  request: PeerHashRequest,
): Promise<PeerHashResponse | undefined> {
  const timeoutMs =
    REQUEST_TIMEOUT_BASE_MS + Math.ceil(booted.state.sizes.usedBytes / HASHED_BYTES_PER_MS)
  const reasons: string[] = []
  for (const url of peerUrls) {
    let channel: Channel | undefined
    try {
      channel = host.transport.connect(url)
      return await channel.call(Peer.hash, request, { timeoutMs, ...(signal && { signal }) })
    } catch (error) {
      if (signal?.aborted) return undefined
      reasons.push(`${url}: ${(error as Error).message}`)
    } finally {
      channel?.close()
    }
  }
  log.warn('the corruption check skipped a member', {
    peer: ID.toString(16),
    peerName: name,
    reason: reasons.join('; '),
  })
  return undefined
}
