/** A separate client for workloads that close or kill clients during calls. */

import type { Client } from '../../../client/index.js'
import type { RecordedClient } from '../../checkers/recorder.js'

/** A client that can be closed or killed. */
export class DisposableClient implements RecordedClient {
  readonly process: string
  readonly client: Client
  /** Resolves once the client has been closed or killed. */
  readonly ended: Promise<void>
  readonly #kill: () => void
  #resolveEnded: () => void = () => {}

  /** @param kill ends the process with all pending calls. */
  constructor(process: string, client: Client, kill: () => void) {
    this.process = process
    this.client = client
    this.#kill = kill
    this.ended = new Promise((resolve) => {
      this.#resolveEnded = resolve
    })
  }

  /** Closes the client, as in a graceful shutdown. */
  close(): void {
    this.client.close()
    this.#resolveEnded()
  }

  /** Ends the process, like SIGKILL. Its calls never settle. */
  kill(): void {
    this.#kill()
    this.#resolveEnded()
  }
}
