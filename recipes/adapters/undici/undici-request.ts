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
import { InstancePicker } from '../../registry/instance-picker.js'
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

/**
 * Sends a request to a service once its instances are loaded.
 *
 * @param host for the `Host` header.
 * @returns same as `Dispatcher.dispatch`.
 */
export function dispatchToService(
  rules: RequestRules,
  name: RequestedName,
  host: string | undefined,
  options: Options,
  handler: Dispatcher.DispatchHandler,
): boolean {
  const given = readProperty(options, 'signal')
  const signal = given instanceof AbortSignal ? given : undefined
  let attempt: HttpAttempt | undefined
  let retriesLeft = rules.retries
  let hasRoom = true
  const run = async () => {
    const key = rules.key(options)
    const request = copyOptions(options)
    const picker = new InstancePicker(rules.services, { ...name, signal, getKey: () => key })
    await sendWithRetries(picker, {
      send({ service, instance }, end) {
        const mayRepeat = retriesLeft > 0 && request.idempotent !== false
        const target = { service, instance, tried: picker.tried, mayRepeat }
        let status: number | undefined
        attempt = new HttpAttempt(target, {
          host,
          agent: rules.getAgent(service, instance),
          request,
          handler,
          onResponse: (received) => {
            status = received
          },
          onEnd: () => end({ status }),
          onFailure: (failure) =>
            end({ status, failure, abort: findAbort(attempt!, failure, given) }),
        })
        hasRoom = attempt.send()
      },
      isFailure: rules.isFailure,
      shouldRetry: (failure) => canRetry(request, failure) && retriesLeft-- > 0,
    })
  }
  run().catch((error) => {
    const controller = attempt?.controller as Controller | undefined
    // The reason of an abort is passed on as it is, even if it is not an error.
    const isAbort = attempt !== undefined || signal?.aborted
    handler.onResponseError?.(controller ?? NOOP_CONTROLLER, isAbort ? error : toError(error))
  })
  return hasRoom
}

function findAbort(
  { controller, isWaiting }: HttpAttempt,
  { error, isAbandoned, isOwn }: AttemptFailure,
  signal: unknown,
): AttemptResult['abort'] {
  const isAborted = controller?.aborted || (!isOwn && isCallerError(error))
  if (isAbandoned || !isAborted) return undefined
  // undici's request() hides the reason of its signal once the response has started.
  return { reason: readProperty(signal, 'reason') ?? error, wasWaiting: isWaiting }
}

function canRetry(request: Options, failure: AttemptFailure): boolean {
  const { idempotent = IDEMPOTENT_METHODS.includes(request.method) } = request
  const { error, stage, isAbandoned, isOwn, isRepeatable } = failure
  if (isAbandoned) return isRepeatable && (stage === 'connecting' || idempotent)
  if (stage !== 'connecting' || isOwn || isCallerError(error)) return false
  return idempotent || isConnectError(error)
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
