/** The retry policy of `Coordinator.fetch`: waits for an instance, and repeats safe requests. */

import { readProperty } from '../../../client/internal.js'
import {
  type AttemptFailure,
  type AttemptTarget,
  isConnectError,
  isGatewayFailure,
  isSafeMethod,
} from '../../registry/host/http-attempt.js'
import { sendWithRetries } from '../../registry/host/http-retries.js'
import type { HttpServices } from '../../registry/http-services.js'
import { InstancePicker, type Target } from '../../registry/instance-picker.js'
import { OwnerPicker, type Route } from '../owner-picker.js'
import type { FetchArguments } from './fetch-arguments.js'

/** Upper bound on the times that a request is repeated after its connection broke. */
const REPEATS_MAX = 2
/** The same after its instance became silent. Many can do so at once, with their machine. */
const MOVES_MAX = 16

/** The status with which an instance says that it does not own the shard. */
const MISDIRECTED = 421

const BROKEN = /^(ECONNRESET|EPIPE|E(HOST|NET)UNREACH|ETIMEDOUT|UND_ERR_SOCKET)$/

/** Sends a request to an instance, and calls `end` with the status of the response or the failure. */
export type SendAttempt = (
  target: AttemptTarget,
  end: (result: number | AttemptFailure) => void,
) => void

/** One call, which has a further request for each redirect. */
export class ServiceCall {
  readonly request: FetchArguments
  readonly #services: HttpServices
  readonly route: Route
  /** The instance of each service that has responded. Only it may have what it redirects to. */
  readonly #responders = new Map<string, Target>()
  /** Set for a call to a shard. It serves all requests to the call's own service. */
  #owner: OwnerPicker | undefined

  constructor(services: HttpServices, request: FetchArguments, route: Route) {
    this.request = request
    this.#services = services
    this.route = route
  }

  /** Whether the URL of a request names a service. After a redirect, it may name any host. */
  async isService({ hostname, port }: URL): Promise<boolean> {
    if (port !== '') return false
    if (this.#responders.size === 0 || this.#responders.has(hostname)) return true
    if (/[.:]/.test(hostname)) return false
    const requested = { name: hostname, isHost: true }
    if (this.#services.find(requested) !== undefined) return true
    return this.#services.load(requested, ({ size }) => size > 0).catch(() => false)
  }

  /** Whether the call must start again, because the instance did not own the shard. */
  isMisdirected({ status, redirected }: Response): boolean {
    const { method, isStream } = this.request
    const mayRepeat = !isStream && (!redirected || isSafeMethod(method))
    return status === MISDIRECTED && mayRepeat && this.#owner?.hasFailed === true
  }

  /** Tries the instances of a service until one responds. */
  send(name: string, attempt: SendAttempt): Promise<void> {
    const { method, signal } = this.request
    const options = {
      ...this.route,
      name,
      isHost: true,
      signal,
      first: this.#responders.get(name),
      // A redirect shows that the first request was carried out.
      outcomeUnknown: this.#responders.size > 0 && !isSafeMethod(method),
    }
    if (this.route.shard) this.#owner ??= new OwnerPicker(this.#services, options)
    const owner = this.#owner?.startRequest(options)
    const picker = owner ?? new InstancePicker(this.#services, options)
    let repeats = 0
    let moves = 0
    return sendWithRetries(picker, {
      send: ({ service, instance }, end) =>
        attempt(
          { service, instance, tried: picker.tried, mayRepeat: moves < MOVES_MAX },
          (result) => {
            if (typeof result === 'number') {
              if (owner && result === MISDIRECTED) owner.recordFailure()
              else this.#responders.set(name, { service, instance })
              return end({ status: result })
            }
            const abort = signal?.aborted ? { reason: signal.reason, wasWaiting: true } : undefined
            end({ failure: result, abort })
          },
        ),
      isFailure: isGatewayFailure,
      shouldRetry({ error, stage, isAbandoned, isOwn, isRepeatable }) {
        if (isOwn || stage === 'responding') return false
        if (isAbandoned) return isRepeatable && moves++ < MOVES_MAX
        if (isConnectError(error)) return true
        const isBroken = BROKEN.test(String(readProperty(error, 'code')))
        return isRepeatable && isBroken && repeats++ < REPEATS_MAX
      },
    })
  }
}
