/** Runs a v2 write: reads the path, plans one transaction, and repeats both after a conflict. */

import { KV } from '../../client/wire/methods.js'
import { RpcError } from '../../client/wire/status.js'
import { readUserRefusal } from '../../client/wire/user-limits.js'
import { WriteLeases } from './expiry.js'
import { ROOT, type V2Event } from './layout.js'
import { type PathScope, PathView, withPathScope } from './path-view.js'
import { V2Error } from './v2-error.js'
import { findFailureName, type V3Store } from './v3-store.js'
import { planDelete, planPut } from './write-plan.js'
import { toAction, type WriteRequest } from './write-request.js'

/** Time after which a write starts no further attempt. */
const CONFLICTS_MS_MAX = 15_000
/** etcd keeps a key forever if its expiration does not fit into 63 bits of nanoseconds. */
const EXPIRATION_MS_MAX = 2 ** 63 / 1e6

/**
 * Writes or deletes a node, atomically and in one revision.
 *
 * @param startedAtMs monotonic time at which the request arrived. Default: now.
 * @throws {V2Error}, also after 15 s of conflicts; the errors of Txn, Range and LeaseGrant
 */
export function writeNode(
  store: V3Store,
  request: WriteRequest,
  startedAtMs = store.clock.now(),
): Promise<V2Event> {
  return withPathScope(store, request.path, async (scope) => {
    for (;;) {
      const leases = new WriteLeases(store)
      try {
        return await commit(scope, request, leases, startedAtMs + CONFLICTS_MS_MAX)
      } catch (error) {
        const name = findFailureName(error)
        const mayRepeat = name === 'leaseNotFound' || name === 'compacted'
        // After other errors, such as a timeout, the write may have been applied.
        if (
          mayRepeat ||
          name === 'permissionDenied' ||
          name === 'requestTooLarge' ||
          (error instanceof RpcError && readUserRefusal(error.details) !== undefined) ||
          error instanceof V2Error
        )
          leases.markUnused()
        if (!mayRepeat) throw error
      } finally {
        await leases.revokeUnused()
      }
    }
  })
}

async function commit(
  scope: PathScope,
  request: WriteRequest,
  leases: WriteLeases,
  deadlineMs: number,
): Promise<V2Event> {
  const { store, path } = scope
  const endMs = Math.floor(store.clock.wall()) + (request.ttl ?? Infinity) * 1000
  const expiresAtMs = endMs < EXPIRATION_MS_MAX ? endMs : undefined
  // A writer that has lost a conflict needs no further read, which lets it overtake new writers.
  const failure = scope.keys.map((key) => ({ requestRange: { key } }))
  let view: PathView | undefined
  while (store.clock.now() < deadlineMs) {
    view ??= await PathView.read(scope)
    if (path === ROOT && request.method !== 'POST' && toAction(request) !== 'compareAndDelete')
      throw new V2Error('rootReadOnly', '/', view.revision)
    const { compare, success, finish } =
      request.method === 'DELETE'
        ? await planDelete(view, request)
        : await planPut(view, request, expiresAtMs, leases)
    const response = await store.call(KV.txn, { compare, success, failure })
    if (response.succeeded) {
      const { event, obsoleteLeases } = finish(response)
      for (const lease of obsoleteLeases) await leases.revoke(lease)
      return event
    }
    leases.markUnused()
    const { revision } = view
    view = await PathView.from(scope, response)
    // Nothing has changed, so a client has chosen the next in-order name for a key of its own.
    if (view.revision === revision) throw new V2Error('keyExists', path, revision)
  }
  const text = `${path || '/'} was not written: other writes to it came first for ${CONFLICTS_MS_MAX / 1000} s; try again`
  throw new V2Error('internal', text, view?.revision)
}
