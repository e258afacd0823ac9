/** The corruption check at the start, before the member serves clients or takes part in Raft. */

import type { Host } from '../../host/host.js'
import { BootError, type BootResult } from '../boot.js'
import { compareHashes } from './compare-hashes.js'

/**
 * Compares the data with that of the running peers. Closes the data directory if it fails.
 *
 * @throws {BootError} if a peer has other data, unless a majority has the data of this member.
 */
export async function runInitialCheck(host: Host, booted: BootResult): Promise<void> {
  if (booted.isFirstStart) return
  try {
    await assertSameData(host, booted)
  } catch (error) {
    await Promise.allSettled([booted.state.abandon(), booted.wal.close()])
    await booted.directory.close()
    throw error
  }
}

async function assertSameData(host: Host, booted: BootResult): Promise<void> {
  const { log } = host
  const { memberId, directory } = booted
  const { revision } = booted.state.machine.store
  const { corruptIds, peerCount, summary } = await compareHashes({ host, booted, log }, revision)
  const finding = `${memberId.toString(16)} found data inconsistency with peers at revision ${revision} [${summary}]`
  if (corruptIds.includes(memberId))
    throw new BootError(
      `${finding}. This member is corrupt: remove it from the cluster, move ${directory.path} away, and add it again`,
    )
  if (corruptIds.includes(0n))
    throw new BootError(
      `${finding}. No majority shows which member is corrupt: start all members without the feature gate InitialCorruptCheck, and compare them with "endpoint hashkv --cluster"`,
    )
  const fields = { revision, hashes: summary }
  if (corruptIds.length > 0) log.error('the data of another member is corrupt', fields)
  else if (peerCount === 0)
    log.info('the initial corruption check had no other member to compare with', fields)
  else log.info('the initial corruption check found no difference', fields)
}
