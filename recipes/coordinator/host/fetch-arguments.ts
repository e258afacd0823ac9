/** Reads the arguments of `Coordinator.fetch` as the global `fetch` would. */

import { isSafeMethod } from '../../registry/host/http-attempt.js'

/** The arguments for the global `fetch`, and what they say about the request. */
export interface FetchArguments {
  /** A `Request` follows the caller's signal only for as long as it is referenced. */
  readonly input: string | Request
  readonly init: RequestInit
  /** In upper case. */
  readonly method: string
  readonly signal: AbortSignal | undefined
  /** Whether the body can be sent only once. */
  readonly isStream: boolean
}

/**
 * Reads the arguments. Creates a `Request` only if a copy of the options would not do, since `fetch`
 * copies each `Request` and pipes its body, which is slow.
 *
 * @param needsRequest whether to create a `Request` in any case.
 * @throws {TypeError} the errors of `new Request`.
 */
export function readArguments(
  input: string | Request,
  options: RequestInit,
  needsRequest: boolean,
): FetchArguments {
  const isPlain = typeof input === 'string' && Object.getPrototypeOf(options) === Object.prototype
  const isStream = Symbol.asyncIterator in Object(options.body)
  // Piping starts at once, so a Node stream that fails during a wait does not end the process.
  const request = isPlain && !isStream && !needsRequest ? undefined : new Request(input, options)
  const { method: givenMethod = 'GET', signal, redirect = 'follow' } = request ?? options
  const method = String(givenMethod).toUpperCase()
  const mayFollow =
    isSafeMethod(method) || input instanceof Request || options.redirect !== undefined
  const init = request === undefined ? options : listOtherOptions(request, options)
  return {
    input: request ?? input,
    init: { ...init, redirect: mayFollow ? redirect : 'manual' },
    method,
    signal: signal ?? undefined,
    isStream,
  }
}

/** Returns arguments for one of several attempts, since `fetch` uses up the body of a `Request`. */
export function copyArguments(args: FetchArguments): FetchArguments {
  const { input, init, signal = null, isStream } = args
  if (typeof input === 'string' || input.body === null || isStream) return args
  return { ...args, input: input.clone(), init: { ...init, signal } }
}

/** Returns the options to pass beside a request, such as those of other runtimes and frameworks. */
function listOtherOptions(request: Request, options: RequestInit): RequestInit {
  const { dispatcher, body, headers, signal, ...rest } = options
  // `fetch` resets the referrer of a request that comes with options.
  const { referrer, referrerPolicy } = request
  return { ...rest, referrer, referrerPolicy, ...(dispatcher && { dispatcher }) }
}
