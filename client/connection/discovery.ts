/** Looks up a client's endpoints in DNS SRV records when the client is first used. */

import { computeBackoffMs } from '../backoff.js'
import { ConclaveError } from '../errors.js'
import { failedStream } from '../host/calls/failed-stream.js'
import { type FoundRecords, type ServiceRecords, ServiceRecordsError } from '../host/dns.js'
import type { Log } from '../host/log.js'
import type { Random } from '../host/random.js'
import type { Channel, Transport } from '../host/transport.js'
import { RpcError, Status } from '../wire/status.js'
import type { Endpoints } from './endpoints.js'
import { RETRY_DEFAULT } from './retry.js'
import type { Closable } from './waits.js'

/** Which SRV records to look up. */
export interface DiscoveryOptions {
  /** Domain of the records `_etcd-client-ssl._tcp.<domain>` and `_etcd-client._tcp.<domain>`. */
  readonly domain: string
  /**
   * Suffix for the service names, if the domain has several clusters: `one` looks up
   * `_etcd-client-ssl-one._tcp`.
   */
  readonly name?: string | undefined
}

/** The connection whose endpoints are discovered. */
export interface DiscoveryClient {
  readonly endpoints: Pick<Endpoints, 'replace'>
  readonly log: Log
  readonly random: Random
  assertOpen(): void
  sleep(ms: number): Promise<void>
  registerClosable(closable: Closable): () => void
}

/**
 * Finds a client's endpoints. Until they are found, the client has a placeholder endpoint, which
 * rejects all calls. A lookup that fails temporarily is retried with back-off; if there are no
 * records, it fails at once.
 */
export class Discovery {
  readonly #records: ServiceRecords
  readonly #options: DiscoveryOptions & { readonly tlsOnly: boolean }
  #connection: DiscoveryClient | undefined
  #pendingLookup: Promise<void> | undefined
  #isPending = true
  /** Error of the last lookup. */
  #lastError: ServiceRecordsError | undefined

  /** @param options.tlsOnly whether to ignore members without TLS, even if there are no others. */
  constructor(records: ServiceRecords, options: DiscoveryOptions & { readonly tlsOnly: boolean }) {
    this.#records = records
    this.#options = options
  }

  /** Address of the placeholder endpoint. */
  get address(): string {
    return `srv:${this.#options.domain}`
  }

  /** Whether the endpoints are still unknown. */
  get isPending(): boolean {
    return this.#isPending
  }

  /** Sets the connection that receives the endpoints. */
  attach(connection: DiscoveryClient): void {
    this.#connection = connection
    connection.registerClosable({ close: () => this.#records.close() })
  }

  /**
   * Resolves when the endpoints are known.
   * @throws {ConclaveError} `unavailable`: the domain has no SRV records for etcd.
   */
  find(): Promise<void> {
    if (!this.#isPending) return Promise.resolve()
    this.#pendingLookup ??= this.#find().finally(() => {
      this.#pendingLookup = undefined
    })
    return this.#pendingLookup
  }

  /** Creates the error for a caller that cannot wait any longer. */
  createLookupError(): ConclaveError {
    const reason = this.#lastError?.message ?? 'the lookup timed out'
    const text = `Could not find the members in DNS. Check the discovery domain. (${reason})`
    return new ConclaveError('unavailable', text, { cause: this.#lastError })
  }

  /** Wraps a transport so that the placeholder endpoint rejects calls. */
  wrapTransport(inner: Transport): Transport {
    return {
      connect: (address, options) =>
        address === this.address
          ? this.#createPlaceholderChannel()
          : inner.connect(address, options),
    }
  }

  async #find(): Promise<void> {
    const connection = this.#connection!
    for (let failures = 1; ; failures++) {
      connection.assertOpen()
      try {
        const found = await lookUpEndpoints(this.#records, this.#options)
        connection.endpoints.replace(found)
        connection.log.debug('discovered endpoints', { endpoints: found })
        this.#isPending = false
        return
      } catch (error) {
        if (!(error instanceof ServiceRecordsError)) throw error
        this.#lastError = error
        if (error.isLasting) throw this.createLookupError()
        connection.log.debug('SRV lookup failed', {
          domain: this.#options.domain,
          error: error.message,
        })
        await connection.sleep(
          computeBackoffMs(RETRY_DEFAULT, failures - 1, 'half', connection.random),
        )
      }
    }
  }

  #createPlaceholderChannel(): Channel {
    const createError = () => {
      this.find().catch(() => {})
      const reason = this.#lastError?.message ?? 'the endpoints are not known yet'
      return new RpcError(Status.UNAVAILABLE, reason, true, { cause: this.#lastError })
    }
    return {
      call: async () => {
        throw createError()
      },
      stream: () => failedStream(createError()),
      close() {},
    }
  }
}

/**
 * Returns the endpoints that a domain's SRV records name.
 *
 * Members without TLS are used only if none has TLS, since credentials would be sent to them
 * unencrypted.
 */
export async function lookUpEndpoints(
  records: ServiceRecords,
  { domain, name, tlsOnly }: DiscoveryOptions & { readonly tlsOnly: boolean },
): Promise<string[]> {
  const suffix = name === undefined || name === '' ? '' : `-${name}`
  const find = async (service: string) =>
    await findRecords(records, `_${service}${suffix}._tcp.${domain}`)
  const secure = await find('etcd-client-ssl')
  if (secure.length > 0) return toAddresses('https', secure)
  const plain = tlsOnly ? [] : await find('etcd-client')
  if (plain.length > 0) return toAddresses('http', plain)
  const names = tlsOnly ? '_etcd-client-ssl' : '_etcd-client-ssl or _etcd-client'
  throw new ServiceRecordsError(`${domain} has no SRV records ${names}`, true)
}

/**
 * Returns the SRV records of a name; empty if it has none.
 * @throws {ServiceRecordsError} the lookup failed temporarily.
 */
async function findRecords(records: ServiceRecords, name: string): Promise<FoundRecords> {
  try {
    return await records.find(name)
  } catch (error) {
    if (error instanceof ServiceRecordsError && error.isLasting) return []
    throw error
  }
}

function toAddresses(scheme: string, records: FoundRecords): string[] {
  const sorted = [...records].sort((a, b) => a.priority - b.priority || b.weight - a.weight)
  return sorted.map(({ host, port }) => `${scheme}://${host.replace(/\.$/, '')}:${port}`)
}
