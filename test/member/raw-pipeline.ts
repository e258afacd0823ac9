/** A pipeline stream at the wire level, for tests that control every message. */

import type { MessageStream } from '../../client/host/calls/stream.js'
import type { Channel } from '../../client/host/transport.js'
import { encodeBytes, type Init } from '../../client/wire/codec.js'
import {
  PipelineAnswer,
  PipelineCall,
  type PipelineRequest,
  type PipelineResponse,
  type PipelineWelcome,
} from '../../client/wire/generated/pipeline.js'
import { Pipeline } from '../../client/wire/methods.js'
import type { RpcError } from '../../client/wire/status.js'

/** Opens a stream and sends the hello message at once. */
export class RawPipeline {
  welcome: PipelineWelcome | undefined
  /** In order of arrival. */
  readonly answers: PipelineAnswer[] = []
  /** Set once the stream is closed. `error` is undefined if it was closed normally. */
  closed: { readonly error: RpcError | undefined } | undefined
  readonly stream: MessageStream<PipelineResponse, Init<PipelineRequest>>

  constructor(
    channel: Channel,
    session = 0n,
    hello: Init<PipelineRequest> = { hello: { session } },
  ) {
    this.stream = channel.stream(Pipeline.open)
    this.stream.receive({
      message: ({ welcome, answers }) => {
        this.welcome ??= welcome
        for (const bytes of answers) this.answers.push(PipelineAnswer.decode(bytes))
      },
      close: (error) => {
        this.closed = { error }
      },
    })
    this.stream.send(hello)
  }

  /** Sends calls in one message. */
  send(calls: readonly Init<PipelineCall>[], acknowledged = 0): void {
    const encoded = calls.map((call) => encodeBytes(PipelineCall, call))
    this.stream.send({ calls: encoded, acknowledged })
  }

  /** The answers in short form: a value, a kind, or the text of an error. */
  get summaries(): string[] {
    return this.answers.map(summarizeAnswer)
  }
}

function summarizeAnswer({ range, error, txn, ...others }: PipelineAnswer): string {
  if (error !== undefined) return error.text
  if (range !== undefined) return formatValue(range.kvs[0]?.value)
  if (txn !== undefined)
    return txn.responses
      .map(({ responseRange }) => formatValue(responseRange?.kvs[0]?.value))
      .join()
  const { revision: _, ...kinds } = others
  return Object.entries(kinds).find(([, value]) => value !== undefined)?.[0] ?? 'nothing'
}

function formatValue(value: Uint8Array | undefined): string {
  return value === undefined ? '-' : Buffer.from(value).toString()
}

/** Creates a put with this sequence number. */
export function put(sequence: number, key: string, value = `${sequence}`): Init<PipelineCall> {
  return { sequence, put: { key: Buffer.from(key), value: Buffer.from(value) } }
}

/** Creates a linearizable read of one key. */
export function get(key: string): Init<PipelineCall> {
  return { range: { key: Buffer.from(key) } }
}
