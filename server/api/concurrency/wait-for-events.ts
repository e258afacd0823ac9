/** A watch inside the member that ends with its first events. */

import { cancelled } from '../../../client/host/calls/failure.js'
import type { Init } from '../../../client/wire/codec.js'
import { type EtcdStatus, etcdErrors } from '../../../client/wire/etcd-errors.js'
import { WatchCreateRequest, WatchResponse } from '../../../client/wire/generated/rpc.js'
import type { Member } from '../../member/member.js'
import { type Interval, toInterval } from '../../mvcc/interval.js'

/**
 * Resolves with the first response that has events, or with undefined if the start revision has
 * been compacted.
 *
 * @param findRejection called at the start, when permissions change, and when events arrive.
 * @throws the rejection; stopped; CANCELLED if the signal is aborted
 */
export function waitForEvents(
  member: Member,
  init: Init<WatchCreateRequest>,
  signal: AbortSignal,
  findRejection: (keys: Interval) => EtcdStatus | undefined,
): Promise<WatchResponse | undefined> {
  const request = WatchCreateRequest.create(init)
  let release = () => {}
  return new Promise<WatchResponse | undefined>((resolve, reject) => {
    member.assertRunning()
    if (signal.aborted) throw cancelled()
    const authorize = () => {
      const rejection = findRejection(toInterval(request.key, request.rangeEnd))
      if (rejection !== undefined) reject(rejection.error())
      return rejection?.text
    }
    const watches = member.watchHub.open({
      send(response) {
        if (response.canceled) resolve(undefined)
        else if (response.events?.length && authorize() === undefined)
          resolve(WatchResponse.create(response))
        return true
      },
      header: (revision) => member.header(revision),
      findRejection: authorize,
      closed: () => reject(etcdErrors.stopped.error()),
    })
    const onAbort = () => reject(cancelled())
    signal.addEventListener('abort', onAbort)
    release = () => {
      signal.removeEventListener('abort', onAbort)
      watches.close()
    }
    watches.create(request)
  }).finally(() => release())
}
