/**
 * The retry policy of the dispatcher: tries a few instances, and does not wait for one.
 *
 * undici calls `onRequestStart` right before it writes the first byte, so if an error occurs before
 * that call, no server has received the request. Methods that are not idempotent are retried only
 * if the error also shows that there was no connection. A request that was sent is repeated only if
 * it has no effect and its instance has vanished.
 */

import type { Dispatcher } from 'undici'
import { ConclaveError } from '../../../client/index.js'
import { readProperty, toError } from '../../../client/internal.js'
import {
  type AttemptFailure,
  HttpAttempt,
  isConnectError,
} from '../../registry/host/http-attempt.js'
import { type AttemptResult, sendWithRetries } from '../../registry/host/http-retries.js'
import type { HttpServices, RequestedName } from '../../registry/http-services.js'
import type { Instance } from '../../registry/instance.js'
import { InstancePicker, type Target } from '../../registry/instance-picker.js'
import type { Service } from '../../registry/service.js'

type Controller = Dispatcher.DispatchController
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

/** One request to a service. */
export class RegistryRequest {
  readonly #rules: RequestRules
  #options: Options
  readonly #handler: Dispatcher.DispatchHandler
  readonly #host: string | undefined
  #retriesLeft: number
  #attempt: HttpAttempt | undefined
  #hasRoom = true

  /** @param host for the `Host` header. */
  constructor(
    rules: RequestRules,
    options: Options,
    handler: Dispatcher.DispatchHandler,
    host: string | undefined,
  ) {
    this.#host = host
    this.#rules = rules
    this.#options = options
    this.#handler = handler
    this.#retriesLeft = rules.retries
  }

  /** Sends the request once the instances are loaded. @returns same as `Dispatcher.dispatch`. */
  start(name: RequestedName): boolean {
    this.#run(name).catch((error) => {
      const controller = (this.#attempt?.controller as Controller | undefined) ?? NOOP_CONTROLLER
      this.#handler.onResponseError?.(controller, error)
    })
    return this.#hasRoom
  }

  async #run(name: RequestedName): Promise<void> {
    const { services, isFailure } = this.#rules
    let key: string | undefined
    try {
      key = this.#rules.key(this.#options)
      this.#options = copyOptions(this.#options)
    } catch (error) {
      throw toError(error)
    }
    const given = readProperty(this.#options, 'signal')
    const signal = given instanceof AbortSignal ? given : undefined
    const picker = new InstancePicker(services, { ...name, signal, getKey: () => key })
    await sendWithRetries(picker, {
      send: (target, end) => this.#send(target, picker.tried, end),
      isFailure,
      shouldRetry: (failure) => this.#canRetry(failure) && this.#retriesLeft-- > 0,
    })
  }

  #send(target: Target, tried: readonly Instance[], end: (result: AttemptResult) => void): void {
    const { service, instance } = target
    const mayRepeat = this.#retriesLeft > 0 && this.#options.idempotent !== false
    let status: number | undefined
    this.#attempt = new HttpAttempt(
      { service, instance, tried, mayRepeat },
      {
        host: this.#host,
        agent: this.#rules.getAgent(service, instance),
        request: this.#options,
        handler: this.#handler,
        onResponse: (received) => {
          status = received
        },
        onEnd: () => end({ status }),
        onFailure: (failure) => end({ status, failure, abort: this.#findAbort(failure) }),
      },
    )
    this.#hasRoom = this.#attempt.send()
  }

  #findAbort({ error, isAbandoned, isOwn }: AttemptFailure): AttemptResult['abort'] {
    const { controller, isWaiting } = this.#attempt!
    const isAborted = controller?.aborted || (!isOwn && isCallerError(error))
    if (isAbandoned || !isAborted) return undefined
    // undici's request() hides the reason of its signal once the response has started.
    const reason = readProperty(readProperty(this.#options, 'signal'), 'reason') ?? error
    return { reason, wasWaiting: isWaiting }
  }

  #canRetry({ error, stage, isAbandoned, isOwn, isRepeatable }: AttemptFailure): boolean {
    const { method, idempotent = IDEMPOTENT_METHODS.includes(method) } = this.#options
    if (isAbandoned) return isRepeatable && (stage === 'connecting' || idempotent)
    if (stage !== 'connecting' || isOwn || isCallerError(error)) return false
    return idempotent || isConnectError(error)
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
  if (readProperty(error, 'name') === 'AbortError' || error instanceof ConclaveError) return true
  return readProperty(error, 'code') === 'UND_ERR_ABORTED'
}
