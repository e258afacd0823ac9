/** Asks running members for the membership of their cluster. */

import { ConclaveError } from '../../client/errors.js'
import { sleep } from '../../client/host/clock.js'
import { messageOf } from '../../client/thrown-value.js'
import type { DescribeResponse } from '../../client/wire/generated/peer.js'
import { Peer } from '../../client/wire/methods.js'
import { PEER_CALL_TIMEOUT_MS, PEER_RETRY_MS } from '../config/limits.js'
import type { Host } from '../host/host.js'

/** Time in milliseconds that a joining member waits for a peer to respond, as in etcd. */
const JOIN_TIMEOUT_MS = 10_000

/**
 * Time in milliseconds that a joining member waits for a peer that expects it, which means that the
 * peer's member list contains it. Some peers learn of a new member a little later than others.
 */
const UNEXPECTED_JOIN_TIMEOUT_MS = 2_000

/**
 * Asks these peers in turn until one expects this member.
 *
 * @param expectsMember whether a response shows that the peer expects this member.
 * @returns the response; after two seconds, also one from a peer that does not expect this member.
 * @throws {Error} if no peer responds within ten seconds. The message contains each peer's error.
 */
export async function describeCluster(
  host: Pick<Host, 'transport' | 'clock'>,
  peerUrls: readonly string[],
  expectsMember: (response: DescribeResponse) => boolean | Promise<boolean>,
): Promise<DescribeResponse> {
  const { clock } = host
  const startedMs = clock.now()
  const failures = new Map<string, string>()
  let unexpectedResponse: DescribeResponse | undefined
  while (peerUrls.length > 0 && clock.now() < startedMs + JOIN_TIMEOUT_MS) {
    for (const url of peerUrls) {
      const response = await describePeer(host, url)
      if (typeof response === 'string') failures.set(url, response)
      else if (await expectsMember(response)) return response
      else unexpectedResponse = response
    }
    if (unexpectedResponse !== undefined && clock.now() >= startedMs + UNEXPECTED_JOIN_TIMEOUT_MS)
      return unexpectedResponse
    await sleep(clock, PEER_RETRY_MS)
  }
  const reasons = [...failures].map((each) => each.join(': ')).join('; ')
  throw new ConclaveError(
    'unavailable',
    `no member of the cluster in \`initialCluster\` could be reached (${reasons || 'it has no other member'})`,
  )
}

/**
 * Time in milliseconds that a founding member waits for the other founders' responses, as in etcd.
 */
const FOUNDING_TIMEOUT_MS = 1_000

/** Asks all of these peers once, in parallel. Returns the responses of those that are running. */
export async function describeRunningPeers(
  host: Pick<Host, 'transport'>,
  peerUrls: readonly string[],
): Promise<readonly DescribeResponse[]> {
  const responses = await Promise.all(
    peerUrls.map((url) => describePeer(host, url, FOUNDING_TIMEOUT_MS)),
  )
  return responses.filter((response) => typeof response !== 'string')
}

/** Returns the response of a peer, or the reason why there is none. */
async function describePeer(
  { transport }: Pick<Host, 'transport'>,
  url: string,
  timeoutMs = PEER_CALL_TIMEOUT_MS,
): Promise<DescribeResponse | string> {
  const channel = transport.connect(url, { connectTimeoutMs: timeoutMs })
  try {
    for (;;)
      try {
        return await channel.call(Peer.describe, {}, { timeoutMs })
      } catch (error) {
        // The time limit does not cover lookups.
        if (!channel.isConnecting) return messageOf(error)
      }
  } finally {
    channel.close()
  }
}
