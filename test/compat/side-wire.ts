/**
 * A server as one side of the comparison: steps become calls over a socket, with the revisions of
 * that server.
 *
 * Calls are made one at a time, and all watchers of a sequence share one stream.
 */

import type { Channel } from '../../client/host/transport.js'
import type { Init } from '../../client/wire/codec.js'
import type { StatusResponse } from '../../client/wire/generated/rpc.js'
import type { Method } from '../../client/wire/method.js'
import { KV, Lease, Maintenance } from '../../client/wire/methods.js'
import { RequestResponseStream } from './request-response-stream.js'
import type { Step } from './sequence.js'
import { shiftRevisions } from './shift-revisions.js'
import { type Answer, type Side, toErrorAnswer, type WatchHistory } from './side.js'
import { WatchRecorder } from './watch-recorder.js'

/**
 * Timeout for a call in milliseconds, longer than any call in a sequence takes on a healthy server.
 */
const TIMEOUT_MS = 20_000

const METHODS = {
  range: KV.range,
  put: KV.put,
  deleteRange: KV.deleteRange,
  txn: KV.txn,
  compaction: KV.compact,
  leaseGrant: Lease.leaseGrant,
  leaseRevoke: Lease.leaseRevoke,
  leaseTimeToLive: Lease.leaseTimeToLive,
} as const

const ALL_KEYS = { key: Uint8Array.of(0), rangeEnd: Uint8Array.of(0) }

/** Executes the steps on a server. Created by {@link WireSide.open}. */
export class WireSide implements Side {
  /** Status of the server before the sequence. */
  readonly status: StatusResponse
  readonly #channel: Channel
  /** Difference between the revisions on the server and those in the sequence. */
  readonly #baseRevision: number
  readonly #watches: WatchRecorder
  readonly #keepAlives: RequestResponseStream<
    Init<{ ID: bigint }>,
    { header: unknown; ID: bigint; TTL: number }
  >

  /**
   * Starts a sequence on a server, which is emptied first. @param fresh whether the server is new
   * and is left as it is, without a compaction.
   */
  static async open(channel: Channel, fresh: boolean): Promise<WireSide> {
    const revision = await (fresh ? currentRevision(channel) : emptyServer(channel))
    if (fresh && revision !== 1)
      throw new Error('a fresh sequence needs a new server, but this one has been used')
    const status = await channel.call(Maintenance.status, {})
    return new WireSide(channel, revision - 1, status)
  }

  private constructor(channel: Channel, base: number, status: StatusResponse) {
    this.status = status
    this.#channel = channel
    this.#baseRevision = base
    this.#watches = new WatchRecorder(channel, base)
    this.#keepAlives = new RequestResponseStream(channel.stream(Lease.leaseKeepAlive))
  }

  get histories(): readonly WatchHistory[] {
    return this.#watches.histories
  }

  async execute(step: Step, answered: boolean): Promise<Answer> {
    switch (step.kind) {
      case 'watchCreate':
        return this.#watches.create(step.request)
      case 'watchCancel':
        return this.#watches.cancel(step.watchId, answered)
      case 'watchProgress':
        return this.#watches.progress(answered)
      case 'leaseKeepAlive':
        return this.#toAnswer(await this.#keepAlives.request({ ID: step.ID }))
      case 'leaseLeases':
        return this.#toAnswer(await this.#channel.call(Lease.leaseLeases, {}))
      default:
        return this.#call(METHODS[step.kind] as Method<object, object, 'unary'>, step.request)
    }
  }

  /**
   * Waits until each watcher has the expected number of events and is canceled if expected, or
   * until a timeout.
   */
  waitForEvents(expected: readonly { readonly events: number; readonly canceled: boolean }[]) {
    return this.#watches.waitUntil((histories) =>
      expected.every(({ events, canceled }, i) => {
        const history = histories[i]
        if (history === undefined) return false
        return history.events.length >= events && (!canceled || history.canceled !== undefined)
      }),
    )
  }

  /** Waits until every watcher has caught up with a marker written at this revision. */
  waitForCatchUp(revision: number): Promise<void> {
    return this.#watches.waitForCatchUp(revision)
  }

  /** Returns a hash of everything that the server has stored. */
  async hash(): Promise<object> {
    const { hash, compactRevision } = await this.#channel.call(Maintenance.hashKV, {})
    return { hash, compactRevision }
  }

  /** Closes the streams. */
  close(): void {
    this.#watches.close()
    this.#keepAlives.close()
  }

  async #call(method: Method<object, object, 'unary'>, request: object): Promise<Answer> {
    try {
      const shiftedRequest = shiftRevisions(request, this.#baseRevision)
      const options = { timeoutMs: TIMEOUT_MS }
      return this.#toAnswer(await this.#channel.call(method, shiftedRequest, options))
    } catch (error) {
      return toErrorAnswer(error)
    }
  }

  #toAnswer(response: object): Answer {
    return { response: shiftRevisions(response, -this.#baseRevision) }
  }
}

async function currentRevision(channel: Channel): Promise<number> {
  const { header } = await channel.call(KV.range, { key: Uint8Array.of(0), countOnly: true })
  return header?.revision ?? 0
}

/** Removes all keys, leases and history. */
async function emptyServer(channel: Channel): Promise<number> {
  const options = { timeoutMs: TIMEOUT_MS }
  await channel.call(KV.deleteRange, ALL_KEYS, options)
  const { leases } = await channel.call(Lease.leaseLeases, {}, options)
  for (const { ID } of leases) await channel.call(Lease.leaseRevoke, { ID }, options)
  // Create a revision, so that there is something to compact.
  await channel.call(KV.put, { key: Uint8Array.of(0) }, options)
  const { header } = await channel.call(KV.deleteRange, ALL_KEYS, options)
  const revision = header?.revision ?? 0
  await channel.call(KV.compact, { revision, physical: true }, options)
  return revision
}
