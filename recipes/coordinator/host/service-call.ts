/** Chooses the instances for one call to `Coordinator.fetch`, and decides what may be repeated. */

import type { Clock, ConclaveError } from '../../../client/index.js'
import { getRunningClock, readProperty, sleep } from '../../../client/internal.js'
import { isTransient } from '../../core/errors.js'
import {
  type AttemptFailure,
  type AttemptOptions,
  isConnectError,
  isGatewayFailure,
  isSafeMethod,
  listExcluded,
} from '../../registry/host/http-attempt.js'
import type { HttpServices } from '../../registry/http-services.js'
import type { Instance } from '../../registry/instance.js'
import { CANCELLATION, isTimeout, type PickedInstance } from '../../registry/picked.js'
import type { Service } from '../../registry/service.js'
import { createUnreachableError, limitLoad, NONE_IS_UP, RETRY_MS } from '../service-lookup.js'

/** Upper bound on the times that a request is repeated after its connection broke. */
const REPEATS_MAX = 2
/** The same after its instance became silent. Many can do so at once, with their machine. */
const MOVES_MAX = 16

const BROKEN = /^(ECONNRESET|EPIPE|E(HOST|NET)UNREACH|ETIMEDOUT|UND_ERR_SOCKET)$/

/** Sends a request to an instance. Resolves with the status of the response, or with the failure. */
export type SendAttempt = (
  target: Pick<AttemptOptions, 'service' | 'instance' | 'tried' | 'mayRepeat'>,
) => Promise<number | AttemptFailure>

interface Target {
  readonly service: Service
  readonly instance: Instance
  readonly picked?: PickedInstance
}

/** One call, which has a further request for each redirect. */
export class ServiceCall {
  readonly request: Request
  readonly #services: HttpServices
  readonly #clock: Clock
  readonly #waitMs: number
  readonly #getKey: (service: Service) => string | undefined
  /** The instance of each service that has responded. Only it may have what it redirects to. */
  readonly #responders = new Map<string, Target>()
  /** Why the last pick could have found no instance. */
  #lack = NONE_IS_UP

  constructor(
    services: HttpServices,
    clock: Clock,
    request: Request,
    waitMs: number,
    getKey: (service: Service) => string | undefined,
  ) {
    this.request = request
    this.#services = services
    this.#clock = clock
    this.#waitMs = waitMs
    this.#getKey = getKey
  }

  /** Whether the URL of a request names a service. After a redirect, it may name any host. */
  async isService({ hostname, port }: URL): Promise<boolean> {
    if (port !== '') return false
    if (this.#responders.size === 0 || this.#responders.has(hostname)) return true
    if (/[.:]/.test(hostname)) return false
    return this.#useService(hostname, this.#waitMs, ({ size }) => size > 0).catch(() => false)
  }

  /** Tries the instances of a service until one responds. */
  async send(name: string, attempt: SendAttempt): Promise<void> {
    const { signal } = this.request
    const clock = getRunningClock(this.#clock)
    const endMs = clock.now() + this.#waitMs
    let tried: Instance[] = []
    let [repeats, moves] = [0, 0]
    let cause: unknown
    let silence: Error | undefined
    for (let target = this.#responders.get(name); ; target = undefined) {
      signal.throwIfAborted()
      target ??= await this.#pick(name, tried, endMs - clock.now()).catch((error) => {
        if (!isTransient(error)) throw error
        if (tried.length === 0) cause = error
        return undefined
      })
      if (target === undefined) {
        if (silence !== undefined) throw silence
        if (clock.now() >= endMs) throw this.#createUnavailableError(name, tried, cause)
        await sleep(this.#clock, RETRY_MS, signal)
        tried = []
        continue
      }
      const { service, instance, picked } = target
      tried.push(instance)
      const result = await attempt({ service, instance, tried, mayRepeat: moves < MOVES_MAX })
      if (typeof result === 'number') {
        picked?.done(isGatewayFailure(result) ? `status ${result}` : undefined)
        this.#responders.set(name, { service, instance })
        return
      }
      const { error, stage, isAbandoned, isOwn, isRepeatable } = result
      if (signal.aborted) picked?.done(isTimeout(signal.reason) ? 'timeout' : CANCELLATION)
      else if (isOwn) picked?.[Symbol.dispose]()
      else picked?.done(error)
      if (isOwn || stage === 'responding') throw error
      const mayRepeat = isAbandoned
        ? moves++ < MOVES_MAX
        : isBroken(error) && repeats++ < REPEATS_MAX
      if (!isConnectError(error) && !(isRepeatable && mayRepeat)) throw error
      if (isAbandoned && stage === 'sent') silence = error
      cause = error
    }
  }

  #pick(name: string, tried: readonly Instance[], leftMs: number): Promise<Target> {
    return this.#useService(name, leftMs, (service) => {
      this.#lack = service.protocolMismatch ?? NONE_IS_UP
      const picked = service.pick({
        key: this.#getKey(service),
        exclude: listExcluded(service, tried),
      })
      return { service, instance: picked.instance, picked }
    })
  }

  async #useService<T>(name: string, leftMs: number, use: (service: Service) => T): Promise<T> {
    const requested = { name, isHost: true }
    const service = this.#services.find(requested)
    if (service !== undefined) return use(service)
    return this.#services.load(requested, use, limitLoad(this.#waitMs, leftMs))
  }

  #createUnavailableError(name: string, tried: readonly Instance[], cause: unknown): ConclaveError {
    // A redirect shows that the first request was carried out.
    const outcomeUnknown = this.#responders.size > 0 && !isSafeMethod(this.request.method)
    const lack = tried.length === 0 ? this.#lack : 'no instance accepted a connection'
    return createUnreachableError(name, this.#waitMs, lack, cause, outcomeUnknown)
  }
}

function isBroken(error: unknown): boolean {
  return !isConnectError(error) && BROKEN.test(String(readProperty(error, 'code')))
}
