/**
 * Delivers the messages that a client sends on a stream: reliably, as with TCP, except for batches
 * of Raft messages.
 *
 * A Raft batch may be lost, duplicated, overtaken, or replayed much later on the sender's current
 * stream, if the sender is still the same member. Proposals that a follower forwards are never
 * duplicated.
 */

import { PeerBatch } from '../../client/wire/generated/peer.js'
import { MessageType } from '../../client/wire/generated/raft.js'
import { Peer } from '../../client/wire/methods.js'
import { exponentialMs } from '../support/fork-random.js'
import type { SimConnection } from './connection.js'
import { REPLAY_MS_MAX } from './link.js'
import type { SimServerStream } from './server-calls.js'
import type { Wire } from './stream-end.js'

/** Mean additional delay of a batch that is overtaken, in milliseconds. */
const OVERTAKEN_MS_MEAN = 20

/** Carries the client's messages on one stream. */
export class StreamWire<Request, Response> implements Wire {
  readonly #connection: SimConnection
  readonly #serverStream: SimServerStream<Request, Response>
  readonly #isRaft: boolean

  constructor(
    connection: SimConnection,
    path: string,
    serverStream: SimServerStream<Request, Response>,
  ) {
    this.#connection = connection
    this.#serverStream = serverStream
    this.#isRaft = path === Peer.exchange.path
    if (this.#isRaft) connection.network.raftStreams.set(connection.up.link, serverStream.end)
  }

  post(arrive: () => void): void {
    this.#connection.sendToServer(arrive)
  }

  message(bytes: Uint8Array): void {
    const connection = this.#connection
    const { link } = connection.up
    const { end } = this.#serverStream
    const arrive = () => end.arrive(bytes)
    if (connection.isOpen && link.drawChance(link.breaks)) {
      connection.breakOff()
      return
    }
    if (!this.#isRaft || !connection.isOpen) {
      connection.sendToServer(arrive)
      return
    }
    const { network } = connection
    const { counts, clock, raftStreams } = network
    counts.add('raftBatches')
    const renewals = network.renewals(link.from)
    const deliverLater = (afterMs: number, batch: Uint8Array) =>
      clock.after(afterMs, () => {
        if (!link.cut && network.renewals(link.from) === renewals)
          raftStreams.get(link)?.arrive(batch, false)
      })
    if (link.drawChance(link.loss)) {
      counts.add('messagesLost')
      end.peer.onMessageLost(bytes.length)
      return
    }
    if (link.drawChance(link.duplicate)) {
      counts.add('messagesDuplicated')
      deliverLater(link.drawLatencyMs(), withoutProposals(bytes))
    }
    if (link.drawChance(link.replay)) {
      counts.add('messagesReplayed')
      deliverLater(link.random.next() * REPLAY_MS_MAX, withoutProposals(bytes))
    }
    if (link.drawChance(link.reorder)) {
      counts.add('messagesReordered')
      deliverLater(link.drawLatencyMs() + exponentialMs(link.random, OVERTAKEN_MS_MEAN), bytes)
      end.peer.onMessageLost(bytes.length)
      return
    }
    connection.sendToServer(arrive)
  }
}

/**
 * Removes forwarded proposals from the copy of a batch. Raft would treat a duplicate as a new
 * proposal, and members never send one twice.
 */
function withoutProposals(bytes: Uint8Array): Uint8Array {
  const batch = PeerBatch.decode(bytes)
  const messages = batch.messages.filter(({ type }) => type !== MessageType.PROPOSE)
  return PeerBatch.encode({ ...batch, messages }).finish()
}
