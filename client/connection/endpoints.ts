/** A client's endpoints, and the choice between them. */

import { describeValue } from '../describe-value.js'
import { invalidArgument } from '../errors.js'
import { parseAddress } from '../host/grpc/address.js'
import { Endpoint, type EndpointOptions } from './endpoint.js'

/** Options for {@link Endpoints}. */
export interface EndpointsOptions extends EndpointOptions {
  readonly addresses: readonly string[]
}

/**
 * A client's endpoints; never empty.
 *
 * A client uses the same endpoint as long as it responds, so that a read does not return older data
 * than the previous one. After a failure, it uses a random healthy endpoint, so that clients spread, or else the one whose
 * back-off ends first. The pipeline may also switch to the leader, which has the newest data.
 */
export class Endpoints {
  readonly #options: EndpointsOptions
  #all: readonly Endpoint[]
  /** Endpoint in use. The first one is random, to spread clients across the members. */
  #current: Endpoint
  #isClosed = false

  constructor(options: EndpointsOptions) {
    this.#options = options
    this.#all = options.addresses.map((address) => this.#create(address))
    this.#current = this.#chooseRandom()
  }

  /** Current endpoints. */
  get all(): readonly Endpoint[] {
    return this.#all
  }

  /**
   * Finds an endpoint by its address, in any form that `connect` accepts.
   *
   * @throws {ConclaveError} `invalid-argument`: the client has no such endpoint.
   */
  findByAddress(address: string): Endpoint {
    const all = this.#all
    const found =
      all.find((one) => one.address === address) ?? all.find((one) => isSame(one.address, address))
    if (found !== undefined) return found
    const known = all.map((one) => one.address).join(', ')
    throw invalidArgument(
      `The endpoint must be one of the client's (${known}), not ${describeValue(address)}.`,
    )
  }

  /** Returns the endpoint to use now, or after its `waitMs`. */
  choose(): Endpoint {
    let best = this.#current
    if (best.avoidMs > 0 || best.failureCount > 0) {
      const all = this.#all
      const from = all.indexOf(all.length > 2 ? this.#chooseRandom(best) : best)
      for (let step = 0; step < all.length; step++) {
        const one = all[(from + step) % all.length]!
        if (isBetter(one, best)) best = one
      }
    }
    if (best !== this.#current)
      this.#options.telemetry.recordFailover(this.#current.address, best.address)
    this.#current = best
    return best
  }

  /** Makes an endpoint the one in use, unless it has been removed. */
  prefer(endpoint: Endpoint): void {
    if (this.#all.includes(endpoint)) this.#current = endpoint
  }

  /**
   * Replaces the endpoints. Calls and streams on endpoints that remain are not interrupted. Streams
   * on removed endpoints break, but pending calls can finish.
   *
   * @param addresses ignored if empty.
   */
  replace(addresses: readonly string[]): void {
    if (this.#isClosed || addresses.length === 0) return
    const before = new Map(this.#all.map((one) => [one.address, one]))
    this.#all = [...new Set(addresses)].map(
      (address) => before.get(address) ?? this.#create(address),
    )
    const stays = new Set(this.#all)
    if (!stays.has(this.#current)) this.#current = this.#chooseRandom()
    for (const one of before.values()) if (!stays.has(one)) one.retire()
  }

  close(): void {
    this.#isClosed = true
    for (const endpoint of this.#all) endpoint.close()
  }

  #create(address: string): Endpoint {
    return new Endpoint(address, this.#options, () => this.#all.length === 1)
  }

  #chooseRandom(except?: Endpoint): Endpoint {
    const all = this.#all.filter((one) => one !== except)
    return all[Math.floor(this.#options.random.next() * all.length)]!
  }
}

/**
 * Whether an argument names the endpoint `known`. An argument without a scheme matches endpoints
 * with and without TLS.
 */
function isSame(known: string, argument: unknown): boolean {
  if (typeof argument !== 'string') return false
  try {
    const [one, other] = [parseAddress(known), parseAddress(argument.trim())]
    if (one.target.toLowerCase() !== other.target.toLowerCase()) return false
    return one.secure === other.secure || !/^\w+:\/\/|^unix/.test(argument.trim())
  } catch {
    return false
  }
}

function isBetter(one: Endpoint, other: Endpoint): boolean {
  if (one.avoidMs !== other.avoidMs) return one.avoidMs < other.avoidMs
  return one.failureCount < other.failureCount
}
