/**
 * One HTTP request to a service, with retries on other instances.
 *
 * undici calls `onRequestStart` right before it writes the first byte, so if an error occurs before
 * that call, no server has received the request. Methods that are not idempotent are retried only
 * if the error also shows that there was no connection. A request that was sent is repeated only if
 * it has no effect and its instance has vanished.
 */

import type { IncomingHttpHeaders } from 'node:http'
import type { Duplex } from 'node:stream'
import type { Dispatcher } from 'undici'
import { ConclaveError } from '../../../client/index.js'
import { readProperty, toError } from '../../../client/internal.js'
import {
  type AttemptFailure,
  HttpAttempt,
  isConnectError,
  listExcluded,
} from '../../registry/host/http-attempt.js'
import type { HttpServices, RequestedName } from '../../registry/http-services.js'
import type { Instance } from '../../registry/instance.js'
import { CANCELLATION, isTimeout, type PickedInstance } from '../../registry/picked.js'
import type { Service } from '../../registry/service.js'

type Controller = Dispatcher.DispatchController
type Handler = Dispatcher.DispatchHandler
type Options = Dispatcher.DispatchOptions

/** Settings that all requests of a dispatcher share. */
export interface RequestRules {
  readonly services: HttpServices
  /** Returns the dispatcher that sends requests to an instance. */
  readonly getAgent: (service: Service, instance: Instance) => Dispatcher
  /** How many other instances to try after a failure. */
  readonly retries: number
  readonly key: (options: Options) => string | undefined
  /** Must not throw. */
  readonly isFailure: (status: number) => boolean
}

const IDEMPOTENT_METHODS: readonly string[] = ['GET', 'HEAD', 'OPTIONS', 'TRACE', 'PUT', 'DELETE']

/** Passed with errors that occur before undici provides a controller. */
const NOOP_CONTROLLER: Controller = {
  aborted: false,
  paused: false,
  reason: null,
  abort() {},
  pause() {},
  resume() {},
}

/** Handler of one request. */
export class RegistryRequest implements Handler {
  readonly #rules: RequestRules
  #options: Options
  readonly #handler: Handler
  readonly #host: string | undefined
  readonly #tried: Instance[] = []
  readonly #isIdempotent: boolean
  #retriesLeft: number
  #service: Service | undefined
  #picked: PickedInstance | undefined
  #controller: Controller | undefined
  #key: string | undefined
  /** Whether the request was written, and not aborted as soon as it had a connection. */
  #isSent = false
  /** Status of the response; 0 until it arrives. */
  #status = 0
  #isFailure = false

  /** @param host for the `Host` header. */
  constructor(rules: RequestRules, options: Options, handler: Handler, host: string | undefined) {
    this.#host = host
    this.#rules = rules
    this.#options = options
    this.#handler = handler
    const { idempotent = IDEMPOTENT_METHODS.includes(options.method) } = options
    this.#isIdempotent = idempotent
    this.#retriesLeft = rules.retries
  }

  /** Sends the request once the instances are loaded. @returns same as `Dispatcher.dispatch`. */
  start(name: RequestedName): boolean {
    const { services, key } = this.#rules
    try {
      this.#key = key(this.#options)
      this.#options = copyOptions(this.#options)
    } catch (error) {
      this.#fail(toError(error))
      return true
    }
    const send = (service: Service): boolean => {
      this.#service = service
      return this.#sendWhenPossible()
    }
    const service = services.find(name)
    if (service !== undefined) return send(service)
    services.load(name, send).catch((error) => this.#fail(error))
    return true
  }

  onRequestStart(controller: Controller, context: unknown): void {
    this.#controller = controller
    this.#handler.onRequestStart?.(controller, context)
    this.#isSent = true
  }

  onResponseStarted(): void {
    this.#handler.onResponseStarted?.()
  }

  onRequestUpgrade(
    controller: Controller,
    statusCode: number,
    headers: IncomingHttpHeaders,
    socket: Duplex,
  ): void {
    this.#picked?.done()
    this.#handler.onRequestUpgrade?.(controller, statusCode, headers, socket)
  }

  onResponseStart(
    controller: Controller,
    statusCode: number,
    headers: IncomingHttpHeaders,
    statusMessage?: string,
  ): void {
    if (statusCode >= 200) {
      this.#status = statusCode
      this.#isFailure = this.#rules.isFailure(statusCode)
    }
    this.#handler.onResponseStart?.(controller, statusCode, headers, statusMessage)
  }

  onResponseData(controller: Controller, chunk: Buffer): void {
    this.#handler.onResponseData?.(controller, chunk)
  }

  onResponseEnd(controller: Controller, trailers: IncomingHttpHeaders): void {
    this.#reportStatus()
    this.#handler.onResponseEnd?.(controller, trailers)
  }

  onResponseError(controller: Controller, error: Error): void {
    this.#handler.onResponseError?.(controller, error)
  }

  #handleFailure(failure: AttemptFailure): void {
    const { error, isAbandoned, isOwn } = failure
    if (isAbandoned) this.#picked?.done(error)
    else if (isOwn && !this.#controller?.aborted) this.#picked?.[Symbol.dispose]()
    else this.#reportError(error)
    if (this.#retriesLeft > 0 && this.#canRetry(failure)) {
      this.#retriesLeft--
      this.#controller = undefined
      this.#isSent = false
      this.#sendWhenPossible(error)
    } else this.#fail(error)
  }

  #reportStatus(): void {
    this.#picked?.done(this.#isFailure ? `status ${this.#status}` : undefined)
  }

  /** Reports the error as a failure of the instance, unless the caller is responsible for it. */
  #reportError(error: unknown): void {
    const controller = this.#controller
    // undici's request() hides the reason of its signal once the response has started.
    const reason = readProperty(readProperty(this.#options, 'signal'), 'reason') ?? error
    const isWaiting = this.#isSent && !controller?.paused
    if (!controller?.aborted && !isCallerError(error)) this.#picked?.done(toError(error))
    else if (isWaiting && isTimeout(reason)) this.#picked?.done('timeout')
    else if (this.#status > 0) this.#reportStatus()
    else if (isWaiting) this.#picked?.done(CANCELLATION)
    else this.#picked?.[Symbol.dispose]()
  }

  #canRetry({ error, stage, isAbandoned, isOwn, isRepeatable }: AttemptFailure): boolean {
    if (isAbandoned) return isRepeatable && (stage === 'connecting' || this.#isIdempotent)
    if (stage !== 'connecting' || isOwn || isCallerError(error)) return false
    return this.#isIdempotent || isConnectError(error)
  }

  /** Waits if the only instances are hidden for a moment. That may also have ended the last attempt. */
  #sendWhenPossible(previousError?: Error): boolean {
    const service = this.#service!
    if (service.pendingReturn === undefined) return this.#send(previousError)
    this.#tried.pop()
    const signal = readProperty(this.#options, 'signal')
    const limits = signal instanceof AbortSignal ? { signal } : {}
    void service.waitForReturn(limits).then(() => this.#send(previousError))
    return true
  }

  /**
   * @param previousError error of the previous attempt. It is reported if no other instance is
   *   left.
   */
  #send(previousError?: Error): boolean {
    const tried = this.#tried
    const service = this.#service!
    try {
      this.#picked = service.pick({ key: this.#key, exclude: listExcluded(service, tried) })
      const { instance } = this.#picked
      tried.push(instance)
      return new HttpAttempt({
        ...{ service, instance, tried, host: this.#host, request: this.#options, handler: this },
        agent: this.#rules.getAgent(service, instance),
        mayRepeat: this.#retriesLeft > 0 && this.#options.idempotent !== false,
        onFailure: (failure) => this.#handleFailure(failure),
      }).send()
    } catch (error) {
      this.#picked?.[Symbol.dispose]()
      this.#fail(previousError ?? toError(error))
      return true
    }
  }

  #fail(error: Error): void {
    this.onResponseError(this.#controller ?? NOOP_CONTROLLER, error)
  }
}

/** Copies what undici reads during `dispatch`, since the caller may change it afterwards. */
function copyOptions(options: Options): Options {
  const { origin, headers, query } = options
  return {
    ...options,
    origin: String(origin),
    ...(headers && { headers: copyHeaders(headers) as string[] }),
    ...(query && { query: copyFields(query) }),
  }
}

function copyHeaders(headers: object): object {
  if (Array.isArray(headers)) return headers.map(copyValue)
  if (Symbol.iterator in headers) return [...(headers as Iterable<unknown>)].flat().map(copyValue)
  return copyFields(headers)
}

function copyFields(fields: object): Record<string, unknown> {
  return Object.fromEntries(Object.entries(fields).map(([name, value]) => [name, copyValue(value)]))
}

function copyValue(value: unknown): unknown {
  return Array.isArray(value) ? [...value] : value
}

/** Whether the caller caused the error, rather than the instance. */
function isCallerError(error: unknown): boolean {
  const [name, code] = [readProperty(error, 'name'), readProperty(error, 'code')]
  if (name === 'AbortError' || error instanceof ConclaveError) return true
  return code === 'UND_ERR_ABORTED'
}
