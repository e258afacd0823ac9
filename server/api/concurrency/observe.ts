/**
 * The Observe method of the Election service. A slow client needs no queue: the next values are
 * read from history once the stream has room.
 */

import { toRpcError } from '../../../client/host/calls/failure.js'
import type { MessageStream } from '../../../client/host/calls/stream.js'
import type { Init } from '../../../client/wire/codec.js'
import type { LeaderRequest, LeaderResponse } from '../../../client/wire/generated/election.js'
import { EventType } from '../../../client/wire/generated/kv.js'
import { FilterType } from '../../../client/wire/generated/rpc.js'
import { RpcError, Status } from '../../../client/wire/status.js'
import type { CallerStore } from './caller-store.js'
import { findLeader } from './election.js'
import { toQueueRange } from './queue-keys.js'

/**
 * Sends the current leader, and then each new leader and value. As in etcd, the stream ends with
 * status OK if a read or a watch is rejected.
 */
export function serveObserve(
  store: CallerStore,
  stream: MessageStream<LeaderRequest, Init<LeaderResponse>>,
): void {
  let hasRequest = false
  let resume = () => {}
  const sendAll = async (name: Uint8Array) => {
    let last: LeaderResponse['kv']
    for await (const response of followLeaders(store, name)) {
      if (store.isCancelled) return
      const kv = response.kv!
      // After a compaction, the same value may be read again.
      if (kv.modRevision === last?.modRevision && Buffer.compare(kv.key, last.key) === 0) continue
      last = kv
      if (stream.send(response)) continue
      await new Promise<void>((resolve) => {
        resume = resolve
      })
    }
  }
  stream.receive({
    message({ name }) {
      if (hasRequest) return
      hasRequest = true
      sendAll(name).catch((error: unknown) =>
        error instanceof RpcError ? stream.end() : stream.fail(toRpcError(error)),
      )
    },
    end() {
      if (!hasRequest) stream.fail(new RpcError(Status.INTERNAL, 'Observe needs one request'))
    },
    drain: () => resume(),
    close: () => resume(),
  })
}

async function* followLeaders(store: CallerStore, name: Uint8Array): AsyncIterable<LeaderResponse> {
  await store.identify()
  // Later reads follow an event that this member has applied, so they need no quorum.
  for (let serializable = false; ; serializable = true) {
    let { header, kv } = await findLeader(store, name, { serializable })
    if (kv === undefined) {
      const startRevision = header!.revision + 1
      const filters = [FilterType.NODELETE]
      const response = await store.watch({ ...toQueueRange(name), startRevision, filters })
      if (response === undefined) continue
      kv = response.events[0]!.kv!
      header = { ...response.header!, revision: kv.modRevision }
    }
    yield { header, kv }
    yield* followValues(store, kv.key, header!.revision)
  }
}

/** Yields the values of a key after a revision, until it is deleted or its history is compacted. */
async function* followValues(
  store: CallerStore,
  key: Uint8Array,
  afterRevision: number,
): AsyncIterable<LeaderResponse> {
  for (let revision = afterRevision; ;) {
    const response = await store.watch({ key, startRevision: revision + 1 })
    if (response === undefined) return
    for (const { type, kv } of response.events) {
      if (type === EventType.DELETE) return
      revision = kv!.modRevision
      yield { header: response.header, kv }
    }
  }
}
