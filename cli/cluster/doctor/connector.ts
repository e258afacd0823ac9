/** Creates the several clients of `conclave doctor` from one reading of the TLS flags. */

import type { Client, ConnectOptions, TlsSettings } from '../../../client/index.js'
import { createClient, readTlsOptions } from '../../core/connection/create-client.js'
import type { GlobalOptions } from '../../core/flags/global-options.js'

/** Creates clients, and closes them together. */
export class Connector {
  /** A flag may name a pipe, which can be read only once. */
  readonly tls: TlsSettings | undefined
  readonly #options: GlobalOptions
  readonly #clients: Client[] = []

  /** @throws {CliError} if a file cannot be read. */
  constructor(options: GlobalOptions) {
    const { cacert: _ca, cert: _cert, key: _key, ...others } = options
    this.tls = readTlsOptions(options)
    this.#options = { ...others, insecureTransport: this.tls === undefined }
  }

  /** @throws {CliError} if an endpoint or a certificate is invalid. */
  connect(endpoints: readonly string[], overrides: ConnectOptions = {}): Client {
    const isPlain = endpoints.every((endpoint) => endpoint.startsWith('http://'))
    const tls = this.tls && !isPlain && { tls: this.tls }
    const client = createClient(this.#options, endpoints, { ...tls, ...overrides })
    this.#clients.push(client)
    return client
  }

  /** Closes the clients that exist. */
  close(): void {
    for (const client of this.#clients.splice(0)) client.close()
  }
}
