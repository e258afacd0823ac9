/** Keeps calls to `enqueue` and `publish` in order while they wait for the cluster. */

import type { Keyspace } from '../../../client/index.js'
import type { Limits } from '../waiting/limits.js'
import { noteResponse } from '../waiting/responses.js'
import { runWait, type WaitContext, type WaitSubject } from '../waiting/wait-context.js'
import { WaitingLimit } from './waiting-limit.js'
import { type CountRound, WriteLine } from './write-line.js'

/** A call that adds to a queue or topic. */
export interface BufferedWrite<Data> extends WaitSubject {
  readonly bytes: number
  /** The name of the queue or topic. */
  readonly line: string
  readonly data: Data
  readonly countRound: CountRound<Data>
}

/** The time limit, the order and the bound of such calls. */
export class OutageBuffer {
  readonly #client: Keyspace
  /** How long the cluster may be silent, in milliseconds. Undefined: the client's limit. */
  readonly timeoutMs: number | undefined
  readonly #limit: WaitingLimit
  readonly #lines = new Map<string, unknown>()

  /** @param outageMsMax a coordinator's option. Default: the client's `timeoutMs`. */
  constructor(client: Keyspace, outageMsMax?: number) {
    this.#client = client
    this.timeoutMs = outageMsMax && Math.max(outageMsMax, client.timeoutMs ?? 0)
    this.#limit = new WaitingLimit(client)
  }

  /**
   * Runs a write. Its limits allow the cluster {@link timeoutMs} of silence.
   *
   * @param send is called at once, and must await `turn` before it sends.
   * @throws {ConclaveError} `too-many-requests`, `deadline-exceeded`, or the error of `send`.
   */
  run<Data, T>(
    write: BufferedWrite<Data>,
    limits: Limits,
    send: (waiting: WaitContext, turn: Promise<void>) => Promise<T>,
  ): Promise<T> {
    const run = async (waiting: WaitContext) => {
      this.#limit.add(waiting, write.bytes)
      const turn = this.#getLine(write).join(write.data, waiting)
      try {
        const result = await send(waiting, turn.started)
        noteResponse(this.#client)
        turn.leave(true)
        return result
      } finally {
        turn.leave(false)
        this.#limit.remove(waiting)
      }
    }
    return runWait(this.#client, write, limits, run)
  }

  #getLine<Data>({ line: name, countRound }: BufferedWrite<Data>): WriteLine<Data> {
    const lines = this.#lines
    const create = () => new WriteLine(this.#client.clock, countRound, () => lines.delete(name))
    return lines.getOrInsertComputed(name, create) as WriteLine<Data>
  }
}

const clientBuffers = new WeakMap<Keyspace, OutageBuffer>()

/** Returns the buffer that the topics of a client share unless their coordinator has one. */
export function getClientBuffer(client: Keyspace): OutageBuffer {
  return clientBuffers.getOrInsertComputed(client, () => new OutageBuffer(client))
}
