/**
 * A line of clients in the store. Each has a key under the line's prefix, and the oldest key has the
 * turn. A turn guarantees no exclusion, so any client may remove a key that holds up the others.
 *
 * A client watches the two keys in front of its own: one deletion starts the time limit of its
 * predecessor, and the other one its own turn. The cost is thus the same for any length.
 */

import {
  compare,
  type Keyspace,
  type KeyValue,
  type Op,
  type OpResult,
  op,
} from '../../../client/index.js'
import { LeasePool, randomId } from '../../../client/internal.js'
import { hasCode } from '../errors.js'
import { WaitContext } from '../waiting/wait-context.js'
import { waitForChange } from '../waiting/wait-for-change.js'

/** What a client needs its turn for. */
export interface TurnRequest {
  /** How long the turn is expected to take, in milliseconds. Default: 0. */
  readonly holdMs?: number
  /** Upper bound on {@link getKeepMs}. A client whose key expires joins again. Default: none. */
  readonly keepMsMax?: number
  /** Reads to make in the request that finds that the turn has come. */
  readonly reads?: readonly Op[]
  /** Tells from their results and its `holdMs` how long the first client still has to wait, in milliseconds. */
  readonly getDueMs?: (results: readonly OpResult[], holdMs: number) => number
  /** Whether the write is a relative change. Other such changes then need not wait for it. */
  readonly isRelative?: boolean
}

/** Time by which a turn may exceed its `holdMs`, in milliseconds. */
export const GRACE_MS = 1_000
/** Time that a turn is assumed to take at least, in milliseconds. */
const TURN_MS_MIN = 25
const CHECK_MS_MAX = 60_000
/** Start of the keys of clients whose writes are not relative. */
export const EXACT = 'exact-'

/** Each client keeps its key's name, so that deleted keys do not pile up in the server's index. */
const ids = new WeakMap<Keyspace, string>()

/** Returns how long a key must last in a line of a thousand clients, in milliseconds. */
export function getKeepMs(holdMs: number): number {
  return Math.min(86_400_000, Math.max(60_000, 1_000 * holdMs))
}

/** One client's place in a line. */
export class Line {
  readonly prefix: string
  /** The client's key, while it may exist. */
  key: string | undefined
  /** Whether another client was in front when this one last joined. */
  hadOthers = false
  readonly #client: Keyspace
  readonly #leaseGroup: string
  /** The key that was last seen first in line, and the end of its turn. It outlasts a wait that ends. */
  #first: { readonly place: number; readonly untilMs: number } | undefined

  constructor(client: Keyspace, prefix: string, leaseGroup: string) {
    this.#client = client
    this.#leaseGroup = leaseGroup
    this.prefix = prefix
  }

  /** Joins, and waits until no key is in front. Returns the results of `request.reads`. */
  async wait(request: TurnRequest, signal: AbortSignal): Promise<readonly OpResult[]> {
    this.hadOthers = false
    for (let place: number | undefined; ;) {
      signal.throwIfAborted()
      const found = await this.#read(request, place)
      place = found?.place
      if (found === undefined) continue
      const { first, inFront, count, revision, results } = found
      if (inFront.length === 0) return results
      this.hadOthers = true
      const statedMs = Number(first.text()) || 0
      const dueMs = request.getDueMs?.(results, statedMs)
      this.#noteFirst(
        first,
        dueMs === undefined ? statedMs : Math.max(dueMs, Math.min(statedMs, dueMs + GRACE_MS)),
      )
      // The second in line removes the first. If it has not, more than one client is gone.
      const isSecond = inFront.length === 1
      if (this.#getLeftMs() + (isSecond ? 0 : GRACE_MS) <= 0) await this.#remove(first, !isSecond)
      else {
        const holdMs = dueMs === 0 ? 0 : (request.holdMs ?? 0)
        const lineMs = count * Math.max(TURN_MS_MIN, 1.5 * holdMs)
        const laterMs = isSecond ? 0 : Math.min(CHECK_MS_MAX, Math.max(GRACE_MS, lineMs))
        await this.#waitForPredecessor(inFront, revision, this.#getLeftMs() + laterMs, signal)
      }
    }
  }

  /** Deletes the client's key, if it has one. Never rejects. */
  async leave(): Promise<void> {
    const { key } = this
    this.key = undefined
    if (key !== undefined) await this.#client.kv.delete(key).catch(() => {})
  }

  /**
   * Reads the line. Returns undefined if the client has to join again.
   *
   * @param place create revision of the client's key. Without it, the client joins.
   */
  async #read(request: TurnRequest, place: number | undefined) {
    const { holdMs = 0, keepMsMax = Number.POSITIVE_INFINITY, reads = [], isRelative } = request
    const [client, range] = [this.#client, { prefix: this.prefix }]
    const id = ids.getOrInsertComputed(client, () => randomId(client.random).toString(36))
    const key = `${this.prefix}${isRelative ? 'relative-' : EXACT}${id}`
    const keepMs = Math.min(keepMsMax, getKeepMs(holdMs))
    const leases = LeasePool.keeping(client, this.#leaseGroup, keepMs)
    const txn = client.txn()
    if (place !== undefined) txn.if(compare(key).createRevision('=', place))
    else txn.if(compare(key).missing())
    const sort = 'createRevision'
    const maxCreateRevision = place === undefined ? 0 : place - 1
    const reading = txn
      .then(op.get(range, { sort, order: 'ascending', limit: 1 }))
      .then(op.get(range, { sort, order: 'descending', limit: 2, maxCreateRevision }), ...reads)
    if (place === undefined) {
      const lease = await leases.get(key)
      txn.then(op.put(key, String(Math.ceil(holdMs)), { lease })).else(op.delete(key))
    }
    this.key = key
    const { succeeded, responses, revision } = await reading.commit().catch((error: unknown) => {
      if (hasCode(error, 'lease-not-found')) leases.reset()
      throw error
    })
    const [oldest, newest, ...results] = responses
    if (!succeeded || oldest?.type !== 'get' || newest?.type !== 'get') return undefined
    const [first, inFront, count] = [oldest.kvs[0]!, newest.kvs, oldest.count]
    return { place: place ?? revision, first, inFront, count, revision, results }
  }

  async #waitForPredecessor(
    [predecessor, earlier]: readonly KeyValue[],
    revision: number,
    timeoutMs: number,
    signal: AbortSignal,
  ): Promise<void> {
    const waiting = new WaitContext(this.#client, { label: 'A turn' }, { signal })
    const startTimer = (ms: number) => this.#client.clock.after(ms, () => waiting.timeOut(ms))
    let timer = startTimer(timeoutMs)
    const onPredecessorsTurn = () => {
      this.#noteFirst(predecessor!)
      timer.cancel()
      timer = startTimer(this.#getLeftMs())
      return false
    }
    const filters = ['no-put'] as const
    const watched = [
      { keyOrRange: predecessor!.key, filters },
      ...(earlier ? [{ keyOrRange: earlier.key, filters, matters: onPredecessorsTurn }] : []),
    ]
    try {
      await waitForChange(waiting, watched, revision)
    } catch (error) {
      if (!waiting.hasEnded) throw error
    } finally {
      timer.cancel()
      waiting.close()
    }
  }

  #noteFirst(kv: KeyValue, holdMs = Number(kv.text()) || 0): void {
    const [place, untilMs] = [kv.createRevision, this.#client.clock.now() + holdMs + GRACE_MS]
    if (place !== this.#first?.place || untilMs < this.#first.untilMs)
      this.#first = { place, untilMs }
  }

  /** Returns how long the first client may keep its turn, in milliseconds. */
  #getLeftMs(): number {
    return Math.floor(this.#first!.untilMs - this.#client.clock.now())
  }

  /** Removes the first key, or all keys. Clients that still wait join again. */
  async #remove({ key, createRevision }: KeyValue, removesAll: boolean): Promise<void> {
    await this.#client
      .txn()
      .if(compare(key).createRevision('=', createRevision))
      .then(op.delete(removesAll ? { prefix: this.prefix } : key))
      .commit()
  }
}
