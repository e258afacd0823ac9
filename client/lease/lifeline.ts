/** One lifeline: a silent stream to a member, on a connection of its own. */

import type { Connection } from '../connection/connection.js'
import type { MessageStream } from '../host/calls/stream.js'
import type { Channel } from '../host/transport.js'
import type { Init } from '../wire/codec.js'
import { findEtcdErrorName } from '../wire/etcd-errors.js'
import type { LifelineRequest, LifelineResponse } from '../wire/generated/lifeline.js'
import { Lifeline } from '../wire/methods.js'
import { Status } from '../wire/status.js'

/** Time that a member has to respond, in milliseconds. */
const RESPONSE_TIMEOUT_MS = 2_000

/** The client's end of a lifeline. */
export class ClientLifeline {
  /** Resolves when the stream has ended, with whether the member may have seen a hang-up. */
  readonly ended: Promise<boolean>
  /** Whether the server does not offer lifelines. */
  isUnsupported = false
  onResponse: (response: LifelineResponse) => void = () => {}
  readonly #connection: Connection
  readonly #channel: Channel
  readonly #stream: MessageStream<LifelineResponse, Init<LifelineRequest>>
  /** Both ends of each connection that the channel has opened. */
  readonly #sockets = new Set<string>()

  constructor(connection: Connection, address: string) {
    this.#connection = connection
    this.#channel = connection.openLifelineChannel(address, (ends) => this.#sockets.add(ends))
    // A member without a leader cannot revoke anything, so it ends the stream.
    this.#stream = this.#channel.stream(Lifeline.hold, { metadata: { hasleader: 'true' } })
    this.ended = new Promise((resolve) =>
      this.#stream.receive({
        message: (response) => this.onResponse(response),
        close: (error) => {
          this.#channel.close()
          this.isUnsupported = error?.code === Status.UNIMPLEMENTED
          // Only the member sends etcd's errors.
          resolve(error !== undefined && findEtcdErrorName(error.details) === undefined)
        },
      }),
    )
  }

  /** Compares the addresses and ports that the member sees with those that this process sees. */
  compareEnds({ addresses }: LifelineResponse): 'same' | 'other-source-port' | 'other' {
    if (addresses === '') return 'other'
    if (this.#sockets.has(addresses)) return 'same'
    const omitPort = (ends: string) => ends.replace(/:\d+>/, '>')
    const isSimilar = [...this.#sockets].map(omitPort).includes(omitPort(addresses))
    return isSimilar ? 'other-source-port' : 'other'
  }

  send(request: Init<LifelineRequest>): void {
    this.#stream.send(request)
  }

  /** Returns the next response; undefined if the stream ends first or the member is too slow. */
  receive(timeoutMs: number = RESPONSE_TIMEOUT_MS): Promise<LifelineResponse | undefined> {
    const response = new Promise<LifelineResponse>((resolve) => {
      this.onResponse = resolve
    })
    return this.#limit(Promise.race([response, this.ended.then(() => undefined)]), timeoutMs)
  }

  /** Says goodbye and waits for the confirmation. Returns the same as {@link ended}. */
  sayGoodbye(): Promise<boolean> {
    this.#stream.end()
    return this.#limit(this.ended)
  }

  /** Says goodbye and closes the connection at once. */
  close(): void {
    this.#stream.end()
    this.#channel.close()
  }

  #limit<T>(wait: Promise<T>, timeoutMs = RESPONSE_TIMEOUT_MS): Promise<T> {
    const timer = this.#connection.runningClock.after(timeoutMs, () => this.close())
    return wait.finally(() => timer.cancel())
  }
}
