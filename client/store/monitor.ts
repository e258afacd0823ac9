/**
 * Detects when the cluster's store has been replaced, for example by an empty or an older one.
 */

import { recognizeCopies } from '../copies.js'
import { ConclaveError } from '../errors.js'
import type { Clock } from '../host/clock.js'
import type { Log } from '../host/log.js'
import { type Listener, TypedEvents } from '../typed-events.js'
import type { ResponseHeader } from '../wire/generated/rpc.js'
import { type FingerprintDependencies, StoreFingerprint } from './store-fingerprint.js'

/** State of a store, as far as the client knows. */
export interface StoreState {
  /** Cluster id in the response headers. */
  readonly clusterId: bigint
  /** The highest revision seen so far. */
  readonly revision: number
}

/** Replacement of a store. */
export interface StoreReset {
  /** Previous store. Its revisions do not apply to the current one. */
  readonly previous: StoreState
  /** Current store, according to the response that revealed the replacement. */
  readonly current: StoreState
}

/** Events that a client emits, with their arguments. */
export interface ClientEvents {
  /**
   * The cluster's store has been replaced: an in-memory server was restarted, an older backup was
   * restored, or the addresses now lead to another cluster.
   *
   * Keys, leases and revisions of the previous store may not exist, so re-create the keys that your
   * program needs. Watches and caches have already recovered, or have failed with `compacted`.
   * Emitted once per replacement, before the call that revealed it resolves.
   *
   * To detect this, the client checks the cluster id and the revision in every response. After a
   * stream has broken, it also rereads a key that it has read, written, or seen in a watch without
   * the filter `no-delete`.
   *
   * A client with several endpoints accepts another cluster only if none of its endpoints still
   * belongs to the previous one. Servers without a cluster id, such as kine, are not checked. If a
   * restore keeps the cluster id, a client that has seen nothing newer than the backup emits no
   * event.
   */
  readonly 'store-reset': StoreReset
}

/** Fields of a response header that the monitor compares. Servers other than etcd may omit them. */
export type PartialHeader = Partial<Pick<ResponseHeader, 'clusterId' | 'revision'>>

/** State of the monitor when a request was sent. */
export interface StorePosition {
  readonly epoch: number
  readonly revision: number
}

/** Options for a {@link StoreMonitor}. */
export interface StoreMonitorOptions extends FingerprintDependencies {
  readonly clock: Clock
  readonly log: Log
}

/**
 * If a replaced cluster responds again within this time, in milliseconds, the client assumes that
 * its endpoints alternate between clusters.
 */
const ALTERNATION_WINDOW_MS = 60_000
/** Number of such alternations that are still reported as `store-reset`. Later ones are ignored. */
const ALTERNATIONS_MAX = 2
/** Maximum number of replaced clusters that are remembered. */
const REPLACED_CLUSTERS_MAX = 16

/**
 * Compares the headers of all responses on a connection.
 *
 * The revisions of a store only increase. So the store has been replaced if the cluster id differs,
 * or if a linearizable response has a lower revision than a response that had arrived before its
 * request was sent. A lower revision proves nothing if the response arrived out of order, or
 * belongs to a serializable read or to a stream from a slow member. Servers without a cluster id,
 * such as kine, are not checked.
 *
 * While no stream is open, the store may be replaced, and the new one may reach a higher revision
 * than the old one had. Revisions do not reveal such a replacement. So after reopening a stream,
 * the client checks whether a key-value pair that it has seen still exists at its revision; see
 * {@link StoreFingerprint}.
 */
export class StoreMonitor {
  readonly #options: StoreMonitorOptions
  readonly #resetHandlers = new Set<Listener<StoreReset>>()
  readonly #events = new TypedEvents<ClientEvents>({ 'store-reset': true })
  #clusterId = 0n
  #revision = 0
  #epoch = 0
  /** Replaced clusters, and when each last responded. */
  readonly #replacedClusters = new Map<bigint, number>()
  #alternationCount = 0
  /** Key-value that identifies the store. */
  readonly fingerprint: StoreFingerprint
  /**
   * Highest revision seen before a stream broke. Undefined once the client knows whether the store
   * has been replaced.
   */
  #revisionBeforeBreak: number | undefined
  #pendingCheck: Promise<void> | undefined
  /** Whether a stream has broken or been opened since the check started. */
  #shouldCheckAgain = false

  constructor(options: StoreMonitorOptions) {
    this.#options = options
    this.fingerprint = new StoreFingerprint(options)
  }

  /** How many times the store has been replaced. */
  get epoch(): number {
    return this.#epoch
  }

  /** Highest revision of the current store; 0 before the first response. */
  get revision(): number {
    return this.#revision
  }

  /**
   * Adds an internal handler. Handlers run before the program's listeners, in the order in which
   * they were added.
   *
   * @returns a function that removes it.
   */
  onReset(recover: Listener<StoreReset>): () => void {
    this.#resetHandlers.add(recover)
    return () => this.#resetHandlers.delete(recover)
  }

  /** Adds one of the program's listeners. @throws {ConclaveError} `invalid-argument`. */
  on<K extends keyof ClientEvents>(name: K, listener: Listener<ClientEvents[K]>): void {
    this.#events.on(name, listener)
  }

  /** Removes one of the program's listeners. */
  off<K extends keyof ClientEvents>(name: K, listener: Listener<ClientEvents[K]>): void {
    this.#events.off(name, listener)
  }

  /** Checks the header of a stream, or of a response that may come from a slow member. */
  checkHeader({ clusterId = 0n, revision = 0 }: PartialHeader = {}): void {
    if (clusterId === 0n) return
    if (clusterId !== this.#clusterId && this.#clusterId !== 0n) {
      if (!this.#isAlternating(clusterId)) this.#reset({ clusterId, revision })
      return
    }
    this.#clusterId = clusterId
    if (revision > this.#revision) this.#revision = revision
  }

  /**
   * Checks the header of a linearizable response.
   *
   * @param before the state when its request was sent.
   */
  checkLinearizableHeader(header: ResponseHeader | undefined, before: StorePosition): void {
    // If the request was sent before the last reset, either store may have responded.
    if (header === undefined || before.epoch !== this.#epoch) return
    const { clusterId, revision } = header
    const isSameCluster = clusterId !== 0n && clusterId === this.#clusterId
    if (isSameCluster && revision > 0 && revision < before.revision) this.#reset(header)
    else this.checkHeader(header)
  }

  /**
   * Called when a stream has broken. Until the next check, responses may come from another store.
   */
  onStreamBroken(): void {
    this.#revisionBeforeBreak ??= this.#revision
    this.#shouldCheckAgain = true
    this.fingerprint.freeze()
  }

  /**
   * Called when a stream has been opened. If another stream broke before, or the member is behind,
   * checks in the background whether the store has been replaced.
   *
   * @param header the first header of the stream.
   */
  onStreamOpened({ revision = 0 }: PartialHeader): void {
    const isBehind = revision > 0 && revision < this.#revision
    if (this.#clusterId === 0n || !(isBehind || this.#revisionBeforeBreak !== undefined)) return
    this.#shouldCheckAgain = true
    this.#pendingCheck ??= this.#check()
  }

  /** Resolves when the client knows whether the store has been replaced. */
  async waitUntilVerified(): Promise<void> {
    if (this.#clusterId === 0n || this.#revisionBeforeBreak === undefined) return
    this.#pendingCheck ??= this.#check()
    await this.#pendingCheck
  }

  async #check(): Promise<void> {
    do {
      this.#shouldCheckAgain = false
      const before = { epoch: this.#epoch, revision: this.#revision }
      // Fails if the client is closed, or has no permission to read the key.
      const found = await this.fingerprint.check().catch(() => undefined)
      this.checkLinearizableHeader(found?.header, before)
      if (found?.isSame === false && before.epoch === this.#epoch) this.#reset(found.header)
    } while (this.#shouldCheckAgain)
    this.#pendingCheck = undefined
    this.#revisionBeforeBreak = undefined
    this.fingerprint.unfreeze()
  }

  #reset({ clusterId, revision }: StoreState): void {
    const current = { clusterId, revision }
    const previous = {
      clusterId: this.#clusterId,
      revision: this.#revisionBeforeBreak ?? this.#revision,
    }
    this.#clusterId = current.clusterId
    this.#revision = current.revision
    this.#epoch++
    this.#revisionBeforeBreak = undefined
    this.fingerprint.forget()
    if (previous.clusterId !== current.clusterId) this.#rememberReplaced(previous.clusterId)
    const reset = { previous, current }
    this.#options.log.warn(describeReset(reset), {
      previousCluster: previous.clusterId.toString(16),
      cluster: current.clusterId.toString(16),
    })
    for (const recover of [...this.#resetHandlers]) recover(reset)
    this.#events.emit('store-reset', reset)
  }

  #rememberReplaced(clusterId: bigint): void {
    this.#replacedClusters.delete(clusterId)
    this.#replacedClusters.set(clusterId, this.#options.clock.now())
    const [oldest] = this.#replacedClusters.keys()
    if (this.#replacedClusters.size > REPLACED_CLUSTERS_MAX) this.#replacedClusters.delete(oldest!)
  }

  /** Whether responses come from several clusters in turn, as they may behind a load balancer. */
  #isAlternating(clusterId: bigint): boolean {
    const nowMs = this.#options.clock.now()
    const respondedAtMs = this.#replacedClusters.get(clusterId)
    if (respondedAtMs === undefined || nowMs - respondedAtMs > ALTERNATION_WINDOW_MS) {
      this.#alternationCount = 0
      return false
    }
    this.#alternationCount++
    if (this.#alternationCount <= ALTERNATIONS_MAX) return false
    this.#rememberReplaced(clusterId)
    if (this.#alternationCount === ALTERNATIONS_MAX + 1)
      this.#options.log.warn(
        'Responses come from several clusters in turn. Check the endpoints and load balancers.',
        {
          clusters: [this.#clusterId.toString(16), clusterId.toString(16)],
        },
      )
    return true
  }
}

function describeReset({ previous, current }: StoreReset): string {
  return `The store was replaced, for example by a restart without data or a restored backup: revision ${previous.revision} before, ${current.revision} after.`
}

/**
 * Error of a watch that fails because the store has been replaced.
 *
 * The code is `compacted`, so that programs recover the same way as after a compaction: read the
 * current state, and watch from the next revision. `compactRevision` is 1.
 *
 * @example
 * client.watch('config').on('error', (error) => {
 *   if (error instanceof StoreResetError) console.warn('restored at', error.current.revision)
 * })
 */
export class StoreResetError extends ConclaveError implements StoreReset {
  override readonly name = 'StoreResetError'
  readonly previous: StoreState
  readonly current: StoreState

  /** @internal */
  constructor(reset: StoreReset) {
    const message = `${describeReset(reset)} Read the current state and continue from its revision.`
    super('compacted', message, { compactRevision: 1 })
    this.previous = reset.previous
    this.current = reset.current
  }
}
recognizeCopies({ StoreResetError })
