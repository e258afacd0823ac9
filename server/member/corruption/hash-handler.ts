/** Responds to the corruption checks of other members. */

import { etcdErrors } from '../../../client/wire/etcd-errors.js'
import { RpcError, Status } from '../../../client/wire/status.js'
import type { PeerTarget } from '../../cluster/peer-service.js'
import type { MemberComponents } from '../components.js'

/** Upper bound on requests in progress. Each one reads the whole history. */
const REQUESTS_MAX = 8

/**
 * Creates the handler for `Peer.Hash`.
 *
 * @param assertReadable throws while this member cannot read its state.
 */
export function createHashHandler(
  components: MemberComponents,
  assertReadable: () => void,
): PeerTarget['hash'] {
  let requests = 0
  return async (request) => {
    if (request.clusterId !== components.clusterId) throw etcdErrors.clusterIDMismatch.error()
    if (request.memberId !== components.id) throw etcdErrors.memberNotFound.error()
    if (requests >= REQUESTS_MAX) throw etcdErrors.requestTooManyRequests.error()
    requests++
    try {
      if (request.linearizable) await components.reads.barrier()
      assertReadable()
      const { store } = components.machine
      const { revision, compactRevision } = store
      if (request.linearizable && revision < request.revision) return { revision }
      if (compactRevision !== request.compactRevision)
        throw new RpcError(
          Status.FAILED_PRECONDITION,
          `the compact revision is ${compactRevision}, not ${request.compactRevision}`,
        )
      return { revision, hash: (await store.hash(request.revision)).hash }
    } finally {
      requests--
    }
  }
}
