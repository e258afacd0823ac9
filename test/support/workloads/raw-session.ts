/**
 * A pipeline session on raw streams: sends the same writes on several streams at once, resends them
 * on new ones, and acknowledges responses at intervals.
 *
 * To the recorder, it looks like a client. All streams must return the same response to a write;
 * the first one is recorded.
 */

import type { MessageStream } from '../../../client/host/calls/stream.js'
import { ConclaveError } from '../../../client/index.js'
import { encodeBytes, type Init } from '../../../client/wire/codec.js'
import {
  PipelineAnswer,
  PipelineCall,
  type PipelineRequest,
  type PipelineResponse,
} from '../../../client/wire/generated/pipeline.js'
import type { PutRequest, PutResponse } from '../../../client/wire/generated/rpc.js'
import { Pipeline } from '../../../client/wire/methods.js'
import { RpcError, Status } from '../../../client/wire/status.js'
import { latin1 } from '../model/history.js'
import type { DisposableClient } from './disposable-client.js'

/** A write. Write number n is at index n - 1 of the list. */
interface Write {
  readonly bytes: Uint8Array
  readonly resolve: (response: PutResponse) => void
  readonly reject: (error: ConclaveError) => void
  /** The first response, as text. */
  answer: string | undefined
}

/** A stream of the session. */
interface RawStream {
  readonly stream: MessageStream<PipelineResponse, Init<PipelineRequest>>
  /** Number of the last write sent; undefined before the welcome message. */
  sent: number | undefined
  /** Number of the last write with a response. */
  answered: number
}

/** A session on several raw streams. */
export class RawSession {
  readonly id: bigint
  readonly #onMismatch: (message: string) => void
  readonly #writes: Write[] = []
  readonly #streams = new Set<RawStream>()
  /** Number of the last write whose response has been acknowledged to the server. */
  #acknowledged = 0
  /**
   * Log index at which the lease was granted, from the first welcome message. It distinguishes this
   * session from later ones with the same id.
   */
  #grantedIndex = 0
  #isOver = false

  /** @param onMismatch called with a description if a response differs from an earlier one. */
  constructor(id: bigint, onMismatch: (message: string) => void) {
    this.id = id
    this.#onMismatch = onMismatch
  }

  /** Whether writes can be added. */
  get isOpen(): boolean {
    return !this.#isOver
  }

  /** Number of writes so far. */
  get writes(): number {
    return this.#writes.length
  }

  /** Number of streams that are open or opening. */
  get streams(): number {
    return this.#streams.size
  }

  /** Adds a put with the next number. {@link flush} sends it on all streams. */
  put(request: Init<PutRequest>): Promise<PutResponse> {
    const sequence = this.#writes.length + 1
    const bytes = encodeBytes(PipelineCall, { sequence, put: request })
    return new Promise((resolve, reject) => {
      this.#writes.push({ bytes, resolve, reject, answer: undefined })
      if (this.#isOver) this.end()
    })
  }

  /** Sends the new writes on all streams. */
  flush(): void {
    for (const raw of this.#streams) this.#send(raw)
  }

  /** Opens another stream and sends all writes whose responses have not been acknowledged. */
  open({ client }: DisposableClient): void {
    const stream = client.stream(Pipeline.open)
    const raw: RawStream = { stream, sent: undefined, answered: this.#acknowledged }
    this.#streams.add(raw)
    stream.receive({
      message: (response) => {
        if (response.welcome === undefined) this.#receive(raw, response)
        else {
          this.#grantedIndex ||= response.welcome.grantedIndex
          raw.sent = raw.answered
          this.#send(raw)
        }
      },
      close: (error) => {
        this.#streams.delete(raw)
        if (error?.details.includes('requested lease not found')) this.end()
      },
    })
    stream.send({ hello: { session: this.id, grantedIndex: this.#grantedIndex } })
  }

  /** Acknowledges responses, so that the server can drop them. */
  acknowledge(): void {
    const open = this.#writes.findIndex(({ answer }) => answer === undefined)
    this.#acknowledged = open === -1 ? this.#writes.length : open
    for (const { stream, sent } of this.#streams)
      if (sent !== undefined) stream.send({ acknowledged: this.#acknowledged })
  }

  /** Breaks the streams, as if the connection had been lost. */
  breakStreams(): void {
    for (const { stream } of [...this.#streams])
      stream.fail(new RpcError(Status.CANCELLED, 'cancelled by the client'))
  }

  /** Ends the session. Pending writes reject with an unknown outcome, but may still be applied. */
  end(): void {
    this.#isOver = true
    const error = new ConclaveError('outcome-unknown', 'the session has ended', {
      outcomeUnknown: true,
    })
    for (const { reject } of this.#writes) reject(error)
  }

  #send(raw: RawStream): void {
    // A stream with a late welcome message may belong to the next session with this id.
    if (this.#isOver || raw.sent === undefined || raw.sent === this.#writes.length) return
    raw.stream.send({ calls: this.#writes.slice(raw.sent).map(({ bytes }) => bytes) })
    raw.sent = this.#writes.length
  }

  #receive(raw: RawStream, { answers, clusterId, memberId, raftTerm }: PipelineResponse): void {
    for (const bytes of answers) {
      const write = this.#writes[raw.answered++]
      const text = latin1(bytes)
      if (write === undefined || (write.answer !== undefined && write.answer !== text)) {
        this.#onMismatch(
          `session ${this.id}, write ${raw.answered}: responses ${text} and ${write?.answer}`,
        )
        return
      }
      write.answer = text
      const { revision, error, put } = PipelineAnswer.decode(bytes)
      const header = { clusterId, memberId, revision, raftTerm }
      if (put !== undefined) write.resolve({ ...put, header })
      else {
        const status = (error?.status ?? Status.UNKNOWN) as Status
        write.reject(ConclaveError.from(new RpcError(status, error?.text ?? 'no response')))
      }
    }
  }
}
