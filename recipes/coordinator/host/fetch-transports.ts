/** Makes the global `fetch` send the requests of a call to instances. */

import { ConclaveError } from '../../../client/index.js'
import { readProperty } from '../../../client/internal.js'
import { createOrigin, type DispatchOptions } from '../../registry/host/http-addressing.js'
import {
  type AttemptFailure,
  type HttpAgent,
  HttpAttempt,
  isSafeMethod,
} from '../../registry/host/http-attempt.js'
import { copyArguments, type FetchArguments } from './fetch-arguments.js'
import { getDirectAgent, getGlobalAgent } from './global-agent.js'
import type { ServiceCall } from './service-call.js'

/** The handler that `fetch` passes to a dispatcher. That of undici 7 has `onError`. */
interface FetchHandler {
  onError?(error: unknown): void
  onResponseError?(controller: object | null, error: unknown): void
}

/** Set where Next.js has wrapped `fetch`. Its wrapper drops a dispatcher that comes with a `Request`. */
const NEXTJS_MARK = Symbol.for('next-patch')

let readsDispatcher: boolean | undefined

/** Whether the transport reads the request itself, and so needs it as a `Request`. */
export function needsRequest(): boolean {
  return !hasDispatchers() || Boolean(Reflect.get(globalThis, NEXTJS_MARK))
}

/** Sends the call's request. */
export function fetchFromService(call: ServiceCall): Promise<Response> {
  const send = hasDispatchers() ? fetchWithDispatcher : fetchByAddress
  return call.route.shard ? fetchFromOwner(call, send) : send(call, call.request)
}

/** Sends the request until the shard's owner takes it. The call's picker delays and ends the attempts. */
async function fetchFromOwner(call: ServiceCall, send: typeof fetchByAddress): Promise<Response> {
  for (;;) {
    const response = await send(call, copyArguments(call.request))
    if (!call.isMisdirected(response)) return response
    await response.body?.cancel().catch(() => {})
  }
}

/** Calls `fetch` once, with the service's URL, so that it handles bodies and redirects itself. */
async function fetchWithDispatcher(call: ServiceCall, args: FetchArguments): Promise<Response> {
  const { input, init, signal } = args
  const given = init.dispatcher as HttpAgent | undefined
  let failure: ConclaveError | undefined
  const dispatcher = {
    // `fetch` passes the body to a `MockAgent` in another form.
    isMockActive: readProperty(given ?? getGlobalAgent(1), 'isMockActive'),
    dispatch(request: DispatchOptions, handler: FetchHandler): boolean {
      route(call, given, request, handler).catch((error) => {
        if (error instanceof ConclaveError && !signal?.aborted) failure = error
        reportError(handler, error)
      })
      return true
    },
  }
  try {
    if (!needsRequest()) return await fetch(input, { ...init, dispatcher: dispatcher as never })
    const options = await readOptions(args)
    return await fetch((input as Request).url, { ...options, dispatcher: dispatcher as never })
  } catch (error) {
    throw failure ?? error
  }
}

async function route(
  call: ServiceCall,
  given: HttpAgent | undefined,
  request: DispatchOptions,
  handler: FetchHandler,
): Promise<unknown> {
  const version = handler.onError ? 1 : 2
  const url = new URL(request.origin!)
  if (!(await call.isService(url)))
    return (given ?? getGlobalAgent(version)).dispatch(request, handler)
  const agent = given ?? getDirectAgent(version)
  return call.send(url.host, (target, end) => {
    const attempt: HttpAttempt = new HttpAttempt(target, {
      host: url.host,
      agent,
      isGlobalAgent: given === undefined,
      request,
      handler,
      onResponse: end,
      onFailure: (failure) => {
        if (failure.stage !== 'responding') return end(failure)
        // The controller tells `fetch` that it has aborted the response itself, as it does with a 421.
        reportError(handler, failure.error, failure.isAbandoned ? undefined : attempt.controller)
      },
    })
    attempt.send()
  })
}

function reportError(handler: FetchHandler, error: unknown, controller?: object): void {
  if (handler.onError) handler.onError(error)
  else handler.onResponseError?.(controller ?? null, error)
}

function hasDispatchers(): boolean {
  if (readsDispatcher !== undefined) return readsDispatcher
  readsDispatcher = false
  const get = () => {
    readsDispatcher = true
  }
  new Request('http://localhost', Object.defineProperty({}, 'dispatcher', { get }))
  return readsDispatcher
}

/** For Bun and Deno, which have no dispatchers: calls `fetch` with the URL of each instance. */
async function fetchByAddress(call: ServiceCall, args: FetchArguments): Promise<Response> {
  const { input, init, method, isStream } = args
  const { url } = input as Request
  const { host, pathname, search } = new URL(url)
  const options = await readOptions(args)
  let response!: Response
  let isOwn = false
  if (options.body instanceof ReadableStream)
    options.body = watchUpload(options.body, () => {
      isOwn = true
    })
  const attempt = async (origin: string): Promise<number | AttemptFailure> => {
    const isRepeatable = isSafeMethod(method)
    try {
      response = await fetch(`${origin}${pathname}${search}`, options)
      return response.status
    } catch (thrown) {
      // A refused connection may be that of a redirect.
      const isFinal = isStream || (!isRepeatable && init.redirect === 'follow')
      const error = (readProperty(thrown, 'cause') ?? thrown) as Error
      const stage = isFinal ? 'responding' : 'sent'
      return { error, stage, isAbandoned: false, isOwn, isRepeatable }
    }
  }
  await call.send(host, ({ instance }, end) => attempt(createOrigin(instance, url)).then(end))
  return response
}

/** Passes a body on, and calls `onError` if reading it fails. */
function watchUpload(body: ReadableStream, onError: () => void): ReadableStream {
  const reader = body.getReader()
  const pull = async (controller: ReadableStreamDefaultController) => {
    const { done, value } = await reader.read().catch((error) => {
      onError()
      throw error
    })
    if (done) controller.close()
    else controller.enqueue(value)
  }
  return new ReadableStream({ pull, cancel: (why) => reader.cancel(why) }, { highWaterMark: 0 })
}

/** Returns the options with which `fetch` sends a request when it gets a URL instead of the `Request`. */
async function readOptions({
  input,
  init,
  signal,
  isStream,
}: FetchArguments): Promise<RequestInit> {
  const request = input as Request
  const { method, headers, integrity, cache } = request
  const body = isStream ? request.body : request.body && (await request.arrayBuffer())
  return {
    ...init,
    method,
    headers,
    signal: signal ?? null,
    integrity,
    body,
    ...(cache !== 'default' && { cache }),
  }
}
