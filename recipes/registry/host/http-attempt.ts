/**
 * Sends an HTTP request to one instance through a dispatcher of undici, which may be Node's own.
 * Finds the name in the instance's certificate, and gives up if the instance is silent.
 */

import { ConclaveError } from '../../../client/index.js'
import { readProperty } from '../../../client/internal.js'
import type { Instance } from '../instance.js'
import { listExcluded } from '../instance-picker.js'
import type { Service } from '../service.js'
import { type DispatchOptions, listAddressings } from './http-addressing.js'
import { describeSilence, type PendingRequest, SilenceMonitor } from './silence-monitor.js'

/** The part of undici's `Dispatcher` that sends requests. */
export interface HttpAgent {
  dispatch(options: DispatchOptions, handler: object): boolean
}

/** Why and when an attempt has failed. */
export interface AttemptFailure {
  readonly error: Error
  readonly stage: 'connecting' | 'sent' | 'responding'
  /** Whether the attempt was given up because the instance has vanished or is silent. */
  readonly isAbandoned: boolean
  /** Whether the request itself has caused the error, as with a refused header or a broken upload. */
  readonly isOwn: boolean
  /** Whether sending the request again can do no harm. */
  readonly isRepeatable: boolean
}

/** The instance that an {@link HttpAttempt} goes to, and the alternatives to it. */
export interface AttemptTarget {
  readonly service: Service
  readonly instance: Instance
  /** The instances that the caller has tried, including this one. */
  readonly tried: readonly Instance[]
  /** Whether the caller has attempts left. */
  readonly mayRepeat: boolean
}

/** Options for an {@link HttpAttempt}. */
export interface AttemptOptions {
  /** See {@link listAddressings}. */
  readonly host: string | undefined
  readonly agent: HttpAgent
  /** Whether `agent` is the default of `fetch`, which is never closed. */
  readonly isGlobalAgent?: boolean
  readonly request: DispatchOptions
  /** A handler with either of undici's interfaces. It gets all events except errors. */
  readonly handler: object
  /** Called with the final status, before the handler gets it. */
  onResponse(status: number): void
  /** Called when the response is complete or the connection is upgraded, before the handler is. */
  onEnd?(): void
  onFailure(failure: AttemptFailure): void
}

/** The methods of a handler, with their events. */
const HANDLER_METHODS = Object.entries({
  onRequestStart: 'start',
  onResponseStarted: 'data',
  onResponseStart: 'headers',
  onResponseData: 'data',
  onResponseEnd: 'end',
  onRequestUpgrade: 'end',
  onResponseError: 'error',
})
/** The same for the older interface, which the calls of undici 7 use. */
const LEGACY_HANDLER_METHODS = Object.entries({
  onConnect: 'start',
  onResponseStarted: 'data',
  onHeaders: 'headers',
  onData: 'data',
  onComplete: 'end',
  onUpgrade: 'end',
  onError: 'error',
})

const CONNECT_ERROR_CODE =
  /^(ECONNREFUSED|E(HOST|NET)UNREACH|ENOTFOUND|EAI_AGAIN|EADDRNOTAVAIL|UND_ERR_CONNECT_TIMEOUT|ERR_INVALID_URL)$/

const BAD_REQUEST_CODE = /^UND_ERR_(INVALID_ARG|NOT_SUPPORTED|REQ_CONTENT_LENGTH_MISMATCH)$/
/** The code and system call of an error from an open connection. An upload can throw anything. */
const CONNECTION_ERROR =
  /^(UND_ERR_|HPE_|ERR_(HTTP2|SSL|TLS)_|E(CONNRESET|PIPE|TIMEDOUT|(HOST|NET)UNREACH) (read|write))/

/** For each instance, the index of the addressing that has last led to a connection. */
const lastAddressings = new WeakMap<Instance, number>()

type Abort = (reason: Error) => void

/** The part of undici's controller of a request that is used here. */
interface Controller {
  readonly aborted: boolean
  readonly paused: boolean
  readonly abort: Abort
}

/** One attempt to send a request. */
export class HttpAttempt implements PendingRequest {
  readonly #target: AttemptTarget
  readonly #options: AttemptOptions
  readonly #addressings: readonly DispatchOptions[]
  readonly #monitor: SilenceMonitor
  readonly #handshakeErrors: Error[] = []
  /** False for a redirect to an instance that is leaving. */
  readonly #wasUsable: boolean
  #addressing: number
  #stage: AttemptFailure['stage'] = 'connecting'
  #control: Abort | Controller | undefined
  #isWritten = false
  #error: Error | undefined

  constructor(target: AttemptTarget, options: AttemptOptions) {
    const { service, instance } = target
    const { request, host, agent, isGlobalAgent } = options
    this.#target = target
    this.#options = options
    this.#wasUsable = service.mayUse(instance)
    this.#addressings = listAddressings(request, instance, host)
    // After a wrong name, early agents of undici never free the connection's slot, and never close.
    // Those that have `stats` are recent enough.
    const byAddress = this.#addressings.findIndex(({ headers }) => headers === request.headers)
    const first = isGlobalAgent || 'stats' in agent ? 0 : Math.max(0, byAddress)
    this.#addressing = lastAddressings.get(instance) ?? first
    this.#monitor = SilenceMonitor.add(service, instance, this)
  }

  /** Undefined until there is a connection, and with the older interface. */
  get controller(): Controller | undefined {
    return typeof this.#control === 'function' ? undefined : this.#control
  }

  /** Whether the request was written, and the caller has not paused the response. */
  get isWaiting(): boolean {
    return this.#isWritten && !this.controller?.paused
  }

  /** @returns same as `Dispatcher.dispatch`. */
  send(): boolean {
    this.#addressing %= this.#addressings.length
    try {
      return this.#options.agent.dispatch(this.#addressings[this.#addressing]!, this.#wrapHandler())
    } catch (error) {
      this.#fail(error as Error, false)
      return true
    }
  }

  onVanished(): void {
    const { service, tried, mayRepeat } = this.#target
    if (!mayRepeat || !this.#isRepeatable()) return
    const excluded = listExcluded(service, tried)
    if (service.pickable().some(({ id }) => !excluded.includes(id))) this.onSilent()
  }

  onSilent(): void {
    const message = describeSilence(this.#target.instance)
    const outcomeUnknown = !this.#isRepeatable()
    this.#fail(new ConclaveError('unavailable', message, { outcomeUnknown }), true)
  }

  #wrapHandler(): object {
    const { handler } = this.#options
    const wrapped: Record<string, unknown> = {}
    const methods = 'onRequestStart' in handler ? HANDLER_METHODS : LEGACY_HANDLER_METHODS
    for (const [name, event] of methods)
      wrapped[name] = (...args: unknown[]) => {
        if (!this.#observe(event, args)) return undefined
        const result = Reflect.get(handler, name)?.apply(handler, args)
        // A caller that has given up aborts the request as soon as it has a connection.
        if (event === 'start') this.#isWritten = true
        return result
      }
    return wrapped
  }

  /** Returns whether to pass the event on. The newer interface has a controller as first argument. */
  #observe(event: string, args: readonly unknown[]): boolean {
    if (event === 'start') this.#handleStart(args[0] as Abort | Controller)
    else if (this.#error !== undefined) return false
    else if (event === 'error') this.#handleError(args.at(-1) as Error)
    else if (event === 'headers') this.#handleStatus(args.find(Number.isInteger) as number)
    else if (event === 'data') this.#monitor.reset()
    else this.#handleEnd()
    return event !== 'error' && this.#error === undefined
  }

  #handleStart(control: Abort | Controller): void {
    const { service, instance } = this.#target
    // While the attempt was connecting, the address may have passed to another program.
    if (this.#stage === 'connecting' && this.#wasUsable && !service.mayUse(instance))
      this.onSilent()
    this.#control = control
    // An attempt that was given up while it connected must send nothing.
    if (this.#error !== undefined) this.#abort(this.#error)
    if (this.#stage === 'connecting') this.#stage = 'sent'
    if (this.#addressings.length > 1) lastAddressings.set(instance, this.#addressing)
  }

  #handleStatus(status: number): void {
    if (status < 200) return
    this.#stage = 'responding'
    this.#options.onResponse(status)
  }

  #handleEnd(): void {
    this.#monitor.remove(this)
    this.#options.onEnd?.()
  }

  #abort(reason: Error): void {
    if (typeof this.#control === 'function') this.#control(reason)
    else this.#control?.abort(reason)
  }

  #handleError(error: Error): void {
    const errors = this.#handshakeErrors
    // A server can refuse an unknown name in many ways. A `RetryAgent` reports the start early.
    const mayBeHandshake =
      this.#stage === 'connecting' ? !isConnectError(error) : isWrongName(error)
    if (!mayBeHandshake || this.#stage === 'responding' || this.#isOwn(error))
      this.#fail(error, false)
    else if (errors.push(error) === this.#addressings.length)
      this.#fail(errors.find((one) => !isWrongName(one)) ?? errors[0]!, false)
    else {
      this.#addressing++
      // undici discards the failed connection only after this call.
      queueMicrotask(() => this.send())
    }
  }

  #isRepeatable(): boolean {
    const { method, body } = this.#options.request
    // undici destroys a Node stream when it aborts a request.
    if (this.#stage === 'connecting') return readProperty(body, 'pipe') === undefined
    return this.#stage === 'sent' && isSafeMethod(method) && !body
  }

  #isOwn(error: Error): boolean {
    const { body } = this.#options.request
    const code = String(readProperty(error, 'code'))
    if (BAD_REQUEST_CODE.test(code)) return true
    if (this.#stage === 'connecting') return readProperty(body, 'errored') === error
    if (!body || readProperty(error, 'name') === 'HTTPParserError') return false
    return !CONNECTION_ERROR.test(`${code} ${readProperty(error, 'syscall')}`)
  }

  #fail(error: Error, isAbandoned: boolean): void {
    if (this.#error !== undefined) return
    this.#error = error
    this.#monitor.remove(this)
    if (isAbandoned) this.#abort(error)
    const isRepeatable = this.#isRepeatable()
    const isOwn = !isAbandoned && this.#isOwn(error)
    this.#options.onFailure({ error, stage: this.#stage, isAbandoned, isOwn, isRepeatable })
  }
}

/** Whether a status counts as a failure for the circuit breaker. */
export function isGatewayFailure(status: number): boolean {
  return status >= 502 && status <= 504
}

/** Whether requests with this method have no effect. */
export function isSafeMethod(method: string): boolean {
  return /^(GET|HEAD|OPTIONS)$/.test(method)
}

/** Whether an error says that no connection was made. */
export function isConnectError(error: unknown): boolean {
  // An open connection can also fail with EHOSTUNREACH.
  const wasOpen = /^(read|write)$/.test(String(readProperty(error, 'syscall')))
  return !wasOpen && CONNECT_ERROR_CODE.test(String(readProperty(error, 'code')))
}

function isWrongName(error: unknown): boolean {
  return readProperty(error, 'code') === 'ERR_TLS_CERT_ALTNAME_INVALID'
}
