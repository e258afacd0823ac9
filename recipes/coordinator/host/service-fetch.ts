/** Sends requests with the global `fetch` to the instances of the service that a URL names. */

import { finished } from 'node:stream/promises'
import { ConclaveError, type Keyspace } from '../../../client/index.js'
import {
  checkNotNegative,
  checkObject,
  describeValue,
  invalidArgument,
  nextTurn,
  readProperty,
  sleep,
} from '../../../client/internal.js'
import { hasCode, isTransient } from '../../errors.js'
import { HttpServices } from '../../registry/http-services.js'
import type { PickedInstance } from '../../registry/picked.js'
import type { Registry } from '../../registry/registry.js'
import type { Service } from '../../registry/service.js'
import { withProtocols } from '../../registry/service-options.js'
import { RunningHandlers } from '../running-handlers.js'

/** Options for `Coordinator.fetch`: those of the global `fetch`, and one more. */
export interface FetchOptions extends RequestInit {
  /** How long to wait for an instance that accepts the connection, in milliseconds. Default: 10,000. */
  readonly waitMs?: number
}

const WAIT_MS = 10_000
/** Time limit for one attempt to load the instances, in milliseconds. */
const LOAD_MS = 2_000
/** Delay before the instances are tried again, in milliseconds. */
const RETRY_MS = 100
/** Upper bound on the times that a request is repeated after its connection broke. */
const REPEATS_MAX = 2

/** Codes of failures that occur before any byte of a request is sent. */
const NEVER_SENT = /^(ECONNREFUSED|E(HOST|NET)UNREACH|ENOTFOUND|EAI_AGAIN|UND_ERR_CONNECT_TIMEOUT)$/
const BROKEN = /^(ECONNRESET|EPIPE|UND_ERR_SOCKET)$/
const SAFE_METHOD = /^(GET|HEAD|OPTIONS)$/i

/** The `fetch` of one coordinator. */
export class ServiceFetch {
  /** The requests that `close()` waits for, labelled with their services. */
  readonly pending = new RunningHandlers()
  readonly #client: Keyspace
  readonly #services: HttpServices

  constructor(registry: Registry) {
    this.#client = registry.client
    this.#services = new HttpServices(registry, withProtocols({}, ['http', 'https']), LOAD_MS)
  }

  /** See `Coordinator.fetch`. */
  async fetch(target: string | URL, options: FetchOptions): Promise<Response> {
    const url = parseUrl(target)
    const response = this.#request(url, options)
    // The caller gets the errors, from the response or from its body.
    this.pending.run(`'${url.hostname}'`, () => this.#waitUntilRead(response)).catch(() => {})
    return response
  }

  close(): void {
    this.#services.close()
  }

  /** Does not wait for a body that the caller leaves unread, since that may never end. */
  async #waitUntilRead(response: Promise<Response>): Promise<void> {
    const { body } = await response
    await nextTurn(this.#client.clock)
    // Node accepts web streams here, but its types do not.
    if (body?.locked) await finished(body as never)
  }

  async #request(url: URL, options: FetchOptions): Promise<Response> {
    checkObject(options, 'The options of fetch()', "{ method: 'POST' }")
    const { waitMs = WAIT_MS, ...init } = options
    checkNotNegative(waitMs, 'waitMs')
    const { clock } = this.#client
    const signal = init.signal ?? undefined
    const endMs = clock.now() + waitMs
    let [tried, repeats, cause]: [string[], number, unknown] = [[], 0, undefined]
    for (;;) {
      signal?.throwIfAborted()
      const picked = await this.#pick(url.hostname, tried).catch((error) => {
        if (!isTransient(error)) throw error
        if (tried.length === 0) cause = error
      })
      if (picked === undefined) {
        if (clock.now() >= endMs) throw createUnavailableError(url.hostname, waitMs, cause)
        await sleep(clock, RETRY_MS, signal)
        tried = []
        continue
      }
      try {
        return await send(picked, url, init)
      } catch (error) {
        const code = String(readProperty(readProperty(error, 'cause'), 'code'))
        const isSafe = BROKEN.test(code) && SAFE_METHOD.test(init.method ?? 'GET')
        const mayRepeat = NEVER_SENT.test(code) || (isSafe && repeats++ < REPEATS_MAX)
        if (!mayRepeat || isStream(init.body)) throw error
        cause = error
        tried.push(picked.instance.id)
      }
    }
  }

  async #pick(name: string, exclude: readonly string[]): Promise<PickedInstance | undefined> {
    const requested = { name, isHost: true }
    let picked: PickedInstance | undefined
    const pick = (service: Service) => {
      picked = service.pick({ exclude })
    }
    const service = this.#services.find(requested)
    if (service === undefined) await this.#services.load(requested, pick)
    else pick(service)
    if (!exclude.includes(picked!.instance.id)) return picked
    picked![Symbol.dispose]()
    return undefined
  }
}

async function send(picked: PickedInstance, url: URL, init: RequestInit): Promise<Response> {
  const { protocol } = picked.instance
  const isSecure = url.protocol === 'https:' || protocol.toLowerCase() === 'https'
  const origin = `${isSecure ? 'https' : 'http'}://${picked.hostPort}`
  try {
    // After a redirect, a refused connection would not mean that the request had no effect.
    const response = await fetch(`${origin}${url.pathname}${url.search}`, {
      ...(!SAFE_METHOD.test(init.method ?? 'GET') && { redirect: 'manual' }),
      ...init,
    })
    const { status } = response
    const isDown = status >= 502 && status <= 504
    picked.done(isDown ? new ConclaveError('unavailable', `status ${status}`) : undefined)
    return response
  } catch (error) {
    // Without a cause, a TypeError means that the arguments were wrong.
    if (readProperty(error, 'name') === 'TypeError' && readProperty(error, 'cause') === undefined)
      picked[Symbol.dispose]()
    picked.done(error)
    throw error
  }
}

function parseUrl(target: string | URL): URL {
  const url = URL.canParse(String(target)) ? new URL(target) : undefined
  if (url !== undefined && /^https?:$/.test(url.protocol) && url.port === '') return url
  throw invalidArgument(
    `The URL must have the name of a service as its host, and no port, like 'http://billing/invoices', not ${describeValue(target)}.`,
  )
}

/** Whether a body can be sent only once. */
function isStream(body: unknown): boolean {
  return typeof body === 'object' && body !== null && Symbol.asyncIterator in body
}

function createUnavailableError(name: string, waitMs: number, cause: unknown): ConclaveError {
  const reason = hasCode(cause, 'deadline-exceeded')
    ? 'the cluster did not respond. Check the endpoints and the cluster.'
    : 'no instance accepted a connection. List the instances with `conclave services`.'
  const message = `Could not reach the service '${name}' within ${waitMs} ms: ${reason}`
  return new ConclaveError('unavailable', message, { cause })
}
