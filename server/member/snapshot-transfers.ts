/**
 * Sends and receives snapshots.
 *
 * The sender puts the index of the committed database into Raft's message and streams the data. The
 * receiver writes the data to a file. When the file is complete, verified and durable, it passes
 * the message to Raft, which starts the install. A member receives one snapshot at a time: a new
 * one replaces the previous one, unless the previous one is from a later term.
 */

import { type Clock, nextTurn } from '../../client/host/clock.js'
import type { Log } from '../../client/host/log.js'
import { messageOf } from '../../client/thrown-value.js'
import { etcdErrors } from '../../client/wire/etcd-errors.js'
import type { SnapshotHeader } from '../../client/wire/generated/peer.js'
import type { Message, SnapshotMetadata } from '../../client/wire/generated/raft.js'
import { RpcError, Status } from '../../client/wire/status.js'
import type { IncomingSnapshot } from '../cluster/peer-service.js'
import type { Peers } from '../cluster/peers.js'
import { sendSnapshot } from '../cluster/snapshot-send.js'
import { SNAPSHOTS_SENDING_MAX } from '../config/limits.js'
import type { DatabaseSnapshot } from '../host/database/database.js'
import type { Disk } from '../host/disk/disk.js'
import { SnapshotReceiver } from '../storage/snapshot-receiver.js'
import { streamSnapshot } from '../storage/snapshot-stream.js'
import { TABLES } from '../storage/tables.js'
import type { SnapshotPreparation } from './snapshot-installer.js'

/** Options for {@link SnapshotTransfers}. */
export interface SnapshotTransfersOptions {
  readonly clock: Clock
  readonly disk: Disk
  readonly log: Log
  readonly peers: Peers
  readonly clusterId: bigint
  readonly selfId: bigint
  readonly directory: string
  /** Returns a snapshot of the database and its last applied entry. */
  readonly freeze: () => Promise<{ snapshot: DatabaseSnapshot; metadata: SnapshotMetadata }>
  /** Starts to load a snapshot while it is being received, if the member can. */
  readonly prepareInstall: () => SnapshotPreparation | undefined
  /** Reports to Raft whether the peer has received its snapshot. */
  readonly report: (peer: bigint, ok: boolean) => void
  readonly step: (message: Message) => void
  /** Starts measuring a transfer. The returned function ends it. */
  readonly measure?: (
    peer: bigint,
    direction: 'sentSnapshots' | 'receivedSnapshots',
  ) => ((isDelivered: boolean) => void) | undefined
  /** Whether Raft has accepted a snapshot that has not been installed yet. */
  readonly installing: () => boolean
}

/** A snapshot that is being received. */
interface Incoming {
  readonly term: number
  readonly receiver: SnapshotReceiver
}

/** The snapshots that one member sends and receives. */
export class SnapshotTransfers {
  readonly #options: SnapshotTransfersOptions
  readonly #sending = new Set<bigint>()
  readonly #abortController = new AbortController()
  #incoming: Incoming | undefined
  #isStopped = false
  /**
   * Files of received snapshots, by snapshot index. They are removed after an install or when the
   * next snapshot arrives.
   */
  readonly #received = new Map<number, string>()

  constructor(options: SnapshotTransfersOptions) {
    this.#options = options
  }

  /**
   * Sends Raft's SNAPSHOT message together with a snapshot of the database and the metadata of that
   * snapshot.
   */
  send(message: Message): void {
    const { peers, report } = this.#options
    const channel = peers.channel(message.to)
    if (
      channel === undefined ||
      this.#sending.has(message.to) ||
      this.#sending.size >= SNAPSHOTS_SENDING_MAX
    ) {
      report(message.to, false)
      return
    }
    this.#sending.add(message.to)
    void this.#send(message).finally(() => this.#sending.delete(message.to))
  }

  async #send(message: Message): Promise<void> {
    const { clock, log, peers, clusterId, selfId, freeze, report } = this.#options
    const startedAtMs = clock.now()
    const endMeasure = this.#options.measure?.(message.to, 'sentSnapshots')
    let frozen: DatabaseSnapshot | undefined
    try {
      const { snapshot, metadata } = await freeze()
      frozen = snapshot
      const channel = peers.channel(message.to)
      if (channel === undefined) throw new Error('the member was removed')
      const header = { clusterId, from: selfId, message: { ...message, snapshot: metadata } }
      await sendSnapshot(
        channel,
        header,
        streamSnapshot(snapshot, TABLES, metadata, clock),
        this.#abortController.signal,
      )
      const tookMs = Math.round(clock.now() - startedAtMs)
      log.info('sent a snapshot', { to: message.to.toString(16), index: metadata.index, tookMs })
      endMeasure?.(true)
      report(message.to, true)
    } catch (error) {
      log.warn('could not send a snapshot, Raft will request it again', {
        to: message.to.toString(16),
        error: messageOf(error),
      })
      endMeasure?.(false)
      report(message.to, false)
    } finally {
      frozen?.close()
    }
  }

  /** Whether a snapshot is being received. */
  get isReceiving(): boolean {
    return this.#incoming !== undefined
  }

  /**
   * Starts to receive a snapshot.
   *
   * @throws {RpcError} `requestTooManyRequests` while a snapshot of a later term is being received
   *   or any snapshot is being installed; `stopped`.
   */
  async receive(header: SnapshotHeader): Promise<IncomingSnapshot> {
    const { disk, directory, log, clock, step, installing } = this.#options
    const { message } = header
    const metadata = message?.snapshot
    if (message === undefined || metadata === undefined)
      throw new RpcError(Status.INVALID_ARGUMENT, 'the snapshot header has no Raft message')
    this.#assertRunning()
    const previous = this.#incoming
    if (previous !== undefined && previous.term > message.term)
      throw etcdErrors.requestTooManyRequests.error()
    const receiver = new SnapshotReceiver({ disk, directory, metadata })
    const own = { term: message.term, receiver }
    this.#incoming = own
    try {
      await previous?.receiver.abort()
      // Waits until Raft has handled the messages of this turn, because one may start an install.
      await nextTurn(clock)
      if (installing() || this.#incoming !== own) throw etcdErrors.requestTooManyRequests.error()
      await this.#discardReceived()
      this.#assertRunning()
    } catch (error) {
      this.#clearIncoming(own)
      throw error
    }
    const endMeasure = this.#options.measure?.(header.from, 'receivedSnapshots')
    const preparation = this.#options.prepareInstall()
    return {
      write: async (data) => {
        await receiver.write(data)
        await preparation?.write(data)
      },
      finish: async () => {
        this.#received.set(metadata.index, await receiver.finish())
        this.#clearIncoming(own)
        this.#assertRunning()
        log.info('received a snapshot', { from: header.from.toString(16), index: metadata.index })
        endMeasure?.(true)
        step(message)
        // Raft ignores a snapshot that has become outdated.
        if (preparation) clock.soon(() => installing() || void preparation.discard())
      },
      abort: async () => {
        endMeasure?.(false)
        this.#clearIncoming(own)
        await Promise.all([receiver.abort(), preparation?.discard()])
      },
    }
  }

  #clearIncoming(incoming: Incoming): void {
    if (this.#incoming === incoming) this.#incoming = undefined
  }

  /** Returns the path of the file for a snapshot that Raft installs. */
  findReceivedFile(metadata: SnapshotMetadata): string {
    const path = this.#received.get(metadata.index)
    if (path === undefined)
      throw new Error(`no file for the snapshot at index ${metadata.index} that Raft installs`)
    return path
  }

  /** Removes received files after an install. */
  onInstalled(): Promise<void> {
    return this.#discardReceived()
  }

  async #discardReceived(): Promise<void> {
    for (const [index, path] of this.#received) {
      this.#received.delete(index)
      await this.#options.disk.remove(path)
    }
  }

  /** Aborts all transfers. Resolves when nothing more is written to the disk. */
  async stop(): Promise<void> {
    this.#isStopped = true
    this.#abortController.abort()
    await this.#incoming?.receiver.abort()
  }

  #assertRunning(): void {
    if (this.#isStopped) throw etcdErrors.stopped.error()
  }
}
