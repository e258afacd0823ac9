/**
 * Sends a snapshot to a peer whose missing entries are no longer in the log.
 *
 * The stream starts with a header that contains the Raft SNAPSHOT message; the snapshot's bytes
 * follow. Flow control ensures that only one chunk is in memory. The peer responds when the file is
 * on its disk.
 */

import type { MessageStream } from '../../client/host/calls/stream.js'
import type { Channel } from '../../client/host/transport.js'
import type { Init } from '../../client/wire/codec.js'
import type {
  SnapshotChunk,
  SnapshotHeader,
  SnapshotReceipt,
} from '../../client/wire/generated/peer.js'
import { Peer } from '../../client/wire/methods.js'
import type { RpcError } from '../../client/wire/status.js'

/** Resolves when the snapshot is durable on the peer. Rejects if the stream or the source fails. */
export async function sendSnapshot(
  channel: Channel,
  header: Init<SnapshotHeader>,
  source: AsyncIterable<Uint8Array>,
  signal: AbortSignal,
): Promise<void> {
  const sender = new SnapshotSender(channel.stream(Peer.sendSnapshot, { signal }))
  await sender.send({ header })
  for await (const data of source) await sender.send({ data })
  await sender.finish()
}

/** Converts the stream's callbacks to promises. */
class SnapshotSender {
  readonly #stream: MessageStream<SnapshotReceipt, Init<SnapshotChunk>>
  readonly #closed: Promise<void>
  #onDrain: (() => void) | undefined
  #failure: RpcError | undefined
  #isClosed = false

  constructor(stream: MessageStream<SnapshotReceipt, Init<SnapshotChunk>>) {
    this.#stream = stream
    this.#closed = new Promise((resolve) => {
      stream.receive({
        message: () => {},
        drain: () => this.#onDrain?.(),
        close: (error) => {
          this.#failure = error
          this.#isClosed = true
          this.#onDrain?.()
          resolve()
        },
      })
    })
  }

  async send(chunk: Init<SnapshotChunk>): Promise<void> {
    this.#assertOpen()
    if (this.#stream.send(chunk)) return
    this.#assertOpen()
    await new Promise<void>((resolve) => {
      this.#onDrain = resolve
    })
    this.#onDrain = undefined
    this.#assertOpen()
  }

  async finish(): Promise<void> {
    this.#stream.end()
    await this.#closed
    if (this.#failure !== undefined) throw this.#failure
  }

  #assertOpen(): void {
    if (this.#failure !== undefined) throw this.#failure
    if (this.#isClosed) throw new Error('the peer closed the snapshot stream early')
  }
}
