/** Counts every call made by a client, and traces it on the diagnostics channel `conclave:call`. */

import { ConclaveError, type Intent } from '../errors.js'
import { callChannel } from '../host/runtime/channels.js'
import { checkSignalAndMetadata } from '../kv/request-checks.js'
import type { StoreMonitor } from '../store/monitor.js'
import type { Init } from '../wire/codec.js'
import type { RangeRequest, RequestOp, ResponseHeader, TxnRequest } from '../wire/generated/rpc.js'
import type { Method } from '../wire/method.js'
import { KV, Lease } from '../wire/methods.js'
import type { CallTrace } from './call-trace.js'
import type { Calls, InternalRequestOptions } from './calls.js'
import { explainDenial } from './explain-denial.js'
import type { MethodCounter, Telemetry } from './telemetry.js'

const channel = callChannel<CallTrace>('conclave:call')

/** Counts and traces calls, and checks the headers of their responses. */
export class ObservedCalls implements Calls {
  readonly #calls: Calls
  readonly #telemetry: Telemetry
  readonly #store: StoreMonitor | undefined

  /** @param store checks response headers. Default: no checks. */
  constructor(calls: Calls, telemetry: Telemetry, store?: StoreMonitor) {
    this.#calls = calls
    this.#telemetry = telemetry
    this.#store = store
  }

  call<Request, Response>(
    method: Method<Request, Response, 'unary'>,
    request: Init<Request>,
    intent: Intent,
    options?: InternalRequestOptions,
  ): Promise<Response> {
    try {
      if (options !== undefined) checkSignalAndMetadata(options)
    } catch (error) {
      return Promise.reject(error)
    }
    const counter = this.#telemetry.counterFor(method.path)
    counter.open++
    const result = channel.hasSubscribers
      ? this.#traceCall(method, counter.name, request, intent, options)
      : this.#calls.call(method, request, intent, options)
    const fail = (error: unknown) =>
      counter.recordFailure(explainDenial(error, method.path, request))
    const store = this.#store
    // An endpoint that the caller chose may belong to another cluster.
    if (store === undefined || options?.endpoint !== undefined)
      return result.then<Response, never>(counter.recordSuccess, fail)
    const { epoch, revision } = store
    return result.then<Response, never>((response) => {
      const { header } = response as { readonly header?: ResponseHeader }
      if (header !== undefined && header.revision < revision && isLinearizable(method, request))
        store.checkLinearizableHeader(header, { epoch, revision })
      else if (epoch === store.epoch) store.checkHeader(header)
      if (epoch === store.epoch) store.fingerprint.rememberResponse(method, request, response)
      return counter.recordSuccess(response)
    }, fail)
  }

  #traceCall<Request, Response>(
    method: Method<Request, Response, 'unary'>,
    name: string,
    request: Init<Request>,
    intent: Intent,
    options?: InternalRequestOptions,
  ): Promise<Response> {
    const trace = createTrace(name, intent, 'unary')
    const call = () => this.#calls.call(method, request, intent, { ...options, trace })
    return channel.trace(call, trace)
  }
}

/**
 * Counts and traces a call that does not return a promise, such as a stream. The call counts as
 * started when this object is created.
 */
export class ObservedCall {
  /** Published trace. The code that sends the call updates it. */
  readonly trace: CallTrace
  readonly #counter: MethodCounter
  #settle: ((error: ConclaveError | undefined) => void) | undefined
  #isEnded = false

  constructor(
    telemetry: Telemetry,
    method: Pick<Method<unknown, unknown>, 'path'>,
    intent: Intent,
  ) {
    this.#counter = telemetry.counterFor(method.path)
    this.#counter.open++
    this.trace = createTrace(this.#counter.name, intent, 'stream')
    if (!channel.hasSubscribers) return
    const ended = new Promise<void>((resolve, reject) => {
      this.#settle = (error) => (error === undefined ? resolve() : reject(error))
    })
    // The traced promise exists only for the channel's events. The caller gets the error from the
    // call itself.
    channel.trace(() => ended, this.trace).catch(() => {})
  }

  /** Records an attempt to send the call or to open the stream. */
  recordAttempt(endpoint: string): void {
    this.trace.endpoint = endpoint
    this.trace.tries++
  }

  /** Records that the call has succeeded or failed. Has an effect only the first time. */
  end(error: unknown): void {
    if (this.#isEnded) return
    this.#isEnded = true
    const failure = error === undefined ? undefined : ConclaveError.from(error)
    this.#counter.recordEnd(failure?.code)
    this.#settle?.(failure)
  }
}

function createTrace(method: string, intent: Intent, transport: CallTrace['transport']): CallTrace {
  return { method, intent, transport, endpoint: undefined, tries: 0 }
}

/** Methods that are always replicated through the log. */
const REPLICATED: ReadonlySet<string> = new Set([
  KV.put.path,
  KV.deleteRange.path,
  KV.compact.path,
  Lease.leaseGrant.path,
  Lease.leaseRevoke.path,
])

/**
 * Whether the revision in the response is at least that of every write completed before the
 * request. False if the member responds from its own state, as it does to serializable reads, to
 * transactions that contain only such reads, and to status requests.
 */
function isLinearizable({ path }: Pick<Method<unknown, unknown>, 'path'>, request: object) {
  if (path === KV.range.path) return (request as Init<RangeRequest>).serializable !== true
  if (path !== KV.txn.path) return REPLICATED.has(path)
  const { success = [], failure = [] } = request as Init<TxnRequest>
  return !(success.every(isSerializable) && failure.every(isSerializable))
}

function isSerializable({ requestRange }: Init<RequestOp>): boolean {
  return requestRange?.serializable === true
}
