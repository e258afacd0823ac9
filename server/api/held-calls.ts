/** Counts connections, streams and waiting calls as memory that their clients hold. */

import type { CallContext } from '../../client/host/calls/service.js'
import type { MessageStream } from '../../client/host/calls/stream.js'
import { etcdErrors } from '../../client/wire/etcd-errors.js'
import { Election, Health, Lease, Lifeline } from '../../client/wire/methods.js'
import { RpcError, Status } from '../../client/wire/status.js'
import type { Holding } from '../member/isolation/client-memory.js'
import type { Member } from '../member/member.js'

/** Heap of a connection in bytes. */
const CONNECTION_BYTES = 7_700

/** Heap of an idle stream in bytes, as measured on Node.js 20. */
const STREAM_BYTES: Readonly<Record<string, number>> = {
  [Election.observe.path]: 10_200,
  [Health.watch.path]: 2_600,
  [Lease.leaseKeepAlive.path]: 4_500,
}
const OTHER_STREAM_BYTES = 5_900

/** Heap in bytes of a call that waits for a lock or an election, with the watch that it needs. */
const WAITER_BYTES = 12_800

/** Heap in bytes of a header of a call, without its text. */
const HEADER_BYTES = 60

/** Heap in bytes of each piece of a message that waits for the client to read. */
const UNSENT_PIECE_BYTES = 270

/** Starts to count a connection for its address. See `ListenOptions.holdConnection`. */
export function holdConnection(
  { clientMemory }: Member,
  peer: string,
  close: () => void,
): RpcError | (() => void) {
  const holding = clientMemory.hold({ user: '', peer }, () => {
    holding.release()
    close()
  })
  const reason = holding.admit(CONNECTION_BYTES)
  if (reason === undefined) return () => holding.release()
  holding.release()
  return new RpcError(Status.RESOURCE_EXHAUSTED, reason)
}

/**
 * Starts to count a call for its user, or for its address if it has no valid token.
 *
 * @param end ends the call, at once if it is refused or later if it is evicted.
 * @returns undefined if the call is refused.
 */
export function holdCall(
  { authentication, clientMemory }: Member,
  context: Omit<CallContext, 'signal'>,
  bytes: number,
  end: (reason: string) => void,
): Holding | undefined {
  let user = ''
  try {
    const caller = authentication.identify(context)
    if (caller instanceof Promise)
      caller.then(
        ({ username }) => holding.setUser(username),
        () => {},
      )
    else user = caller.username
  } catch (error) {
    // The handler reports the invalid token.
    if (!(error instanceof RpcError)) throw error
  }
  const evict = (reason: string) => {
    holding.release()
    end(reason)
  }
  const holding = clientMemory.hold({ user, peer: context.peer }, evict)
  const reason = holding.admit(bytes + (context.extraHeapBytes ?? 0) + measureMetadata(context))
  if (reason === undefined) return holding
  evict(reason)
  return undefined
}

/** Starts to count a stream. Returns undefined if it is refused, and fails the stream in that case. */
export function holdStream(
  member: Member,
  path: string,
  stream: Pick<MessageStream<unknown, unknown>, 'fail'>,
  context: CallContext,
): Holding | undefined {
  const holding = holdCall(member, context, STREAM_BYTES[path] ?? OTHER_STREAM_BYTES, (reason) =>
    stream.fail(createStreamRefusal(path, reason)),
  )
  if (holding === undefined) return undefined
  let unsentCount = 0
  context.watchUnsent?.((count) => {
    holding.add((count - unsentCount) * UNSENT_PIECE_BYTES)
    unsentCount = count
  })
  return holding
}

/**
 * Runs a call that may wait for long. An eviction aborts the signal of the context that it gets.
 *
 * @param nameBytes size of the name of the lock or election.
 * @throws RESOURCE_EXHAUSTED if the call is refused or evicted
 */
export async function runWaiter<T>(
  member: Member,
  context: CallContext,
  nameBytes: number,
  run: (context: CallContext) => Promise<T>,
): Promise<T> {
  const controller = new AbortController()
  let refusal: RpcError | undefined
  // The call's key, its range and its watch each contain the name.
  const holding = holdCall(member, context, WAITER_BYTES + 4 * nameBytes, (reason) => {
    refusal = new RpcError(Status.RESOURCE_EXHAUSTED, reason)
    controller.abort()
  })
  if (holding === undefined) throw refusal
  const { metadata, peer, commonName, signal } = context
  const abort = () => controller.abort()
  if (signal.aborted) abort()
  signal.addEventListener('abort', abort)
  try {
    return await run({ metadata, peer, commonName, signal: controller.signal })
  } catch (error) {
    throw refusal ?? error
  } finally {
    signal.removeEventListener('abort', abort)
    holding.release()
  }
}

function measureMetadata({ metadata }: Pick<CallContext, 'metadata'>): number {
  let bytes = 0
  for (const name in metadata) bytes += HEADER_BYTES + name.length + metadata[name]!.length
  return bytes
}

function createStreamRefusal(path: string, reason: string): RpcError {
  // After an error that is not one of etcd's, a client assumes that its leases may be revoked.
  if (path === Lifeline.hold.path) return etcdErrors.requestTooManyRequests.error()
  return new RpcError(Status.RESOURCE_EXHAUSTED, reason)
}
