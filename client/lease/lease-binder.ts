/**
 * Binds leases to this process with lifelines, whose end tells a member that the process has ended.
 *
 * On a direct connection, only this machine's kernel can hang up, and one lifeline is proof. Through
 * a proxy, a hang-up is only a suspicion: it takes a pair of lifelines to two members, and the leases
 * are lost as soon as both have broken.
 */

import { computeBackoffMs } from '../backoff.js'
import type { Connection } from '../connection/connection.js'
import { sleep } from '../host/clock.js'
import { randomId } from '../host/random.js'
import type { Init } from '../wire/codec.js'
import type { LifelineRequest, LifelineResponse } from '../wire/generated/lifeline.js'
import { ClientLifeline } from './lifeline.js'

/** Options for {@link bindLease}. */
export interface LeaseBindingOptions {
  readonly allowsProxies: boolean
  /** Whether the program has asked for the binding, and so is warned if it has no effect. */
  readonly isExplicit: boolean
  /** Time from the hang-up to the revocation, in milliseconds. Default: 0, or 50 through a proxy. */
  readonly delayMs: number | undefined
  /** Called when the members may revoke the lease although this process runs. */
  onLost(): void
}

/** A lease that the members revoke when this process ends. */
export interface LeaseBinding {
  /** What would end the lease if this process died now. */
  readonly releaseOn: 'expiry' | 'exit' | 'disconnect'
  /** Resolves when the first attempt to bind the lease has ended, with or without success. */
  readonly attempted: Promise<void>
  /** Unbinds the lease without revoking it. Idempotent. */
  close(): void
}

const PROXIED_DELAY_MS = 50
const BACKOFF = { minMs: 100, maxMs: 30_000 }
/** After lifelines that have lasted this many milliseconds, the back-off starts over. */
const STABLE_MS = 1_000
/** Limits the back-off after shorter lifelines to 800 ms: the members do offer them. */
const UNSTABLE_FAILURES_MAX = 3
/** Additional connections to find a second member behind a load balancer. */
const EXTRA_TRIES = 3
/**
 * Further connections that must also look direct. A tunnel can have the same addresses at both of
 * its ends, and the source ports of one connection can then be equal by chance.
 */
const CONFIRMATIONS = 3
/** Searches without any response, after which a client that never had a lifeline warns. */
const QUIET_SEARCHES_MAX = 3

const PROXY_REASON =
  "the client has no direct TCP connection to a member, as behind a proxy, a tunnel or NAT. Use the members' own URLs as endpoints, or 'disconnect' with a proxy that reaches two members."
const UNSUPPORTED_REASON =
  "the endpoint offers no lifelines, as grpc-proxy and etcd never do. Use the members' own URLs as endpoints, or remove the option. The members must run without --enable-lifelines=false."
const NO_RESPONSE_REASON = 'no member has accepted a lifeline. Check the endpoints and the cluster.'

/** What a client has learned about lifelines. It outlives the client's binders. */
interface Findings {
  /** Endpoints at which only the source port has revealed a proxy. They never count as direct. */
  readonly tunnels: Set<string>
  hasHadRoute?: boolean
  hasWarned?: boolean
}

const findings = new WeakMap<Connection, Findings>()

/** The binder of each client that has bound leases. */
const binders = new WeakMap<Connection, LeaseBinder>()

/** Binds a lease to the client's lifelines. They are open only while a lease is bound. */
export function bindLease(
  connection: Connection,
  lease: bigint,
  options: LeaseBindingOptions,
): LeaseBinding {
  const binder = binders.get(connection) ?? new LeaseBinder(connection)
  binders.set(connection, binder)
  return binder.add(lease, options)
}

interface Binding extends LeaseBinding, LeaseBindingOptions {
  releaseOn: LeaseBinding['releaseOn']
  endAttempt(): void
}

/** The lifelines in use. */
interface Route {
  /** The lifeline with the leases. */
  readonly main: ClientLifeline
  /** The other lifeline of a pair. */
  readonly witness?: ClientLifeline
  readonly mode: Pick<Init<LifelineRequest>, 'isProxied' | 'pair' | 'partner'>
}

/** The result of a search that has found no route. */
interface NoRoute {
  /** Whether another search may succeed soon. */
  isTransient: boolean
  /** Undefined if no server has responded. */
  reason?: string
}

class LeaseBinder {
  readonly #findings: Findings
  readonly #connection: Connection
  readonly #bindings = new Map<bigint, Binding>()
  readonly #lifelines = new Set<ClientLifeline>()
  readonly #unregister: () => void
  #route: Route | undefined
  /** Ends the pause before the next search. Undefined before the first one. */
  #pause: AbortController | undefined
  #isClosed = false

  constructor(connection: Connection) {
    this.#connection = connection
    this.#findings = findings.get(connection) ?? { tunnels: new Set() }
    findings.set(connection, this.#findings)
    this.#unregister = connection.registerClosable({ close: () => this.#close() })
  }

  add(lease: bigint, options: LeaseBindingOptions): LeaseBinding {
    let endAttempt = () => {}
    const attempted = new Promise<void>((resolve) => {
      endAttempt = resolve
    })
    const close = () => this.#remove(lease, binding)
    const binding: Binding = { ...options, releaseOn: 'expiry', attempted, endAttempt, close }
    this.#bindings.set(lease, binding)
    if (this.#route !== undefined) this.#bind(this.#route, lease, binding)
    else if (this.#pause !== undefined) this.#pause.abort()
    else void this.#run()
    return binding
  }

  #remove(lease: bigint, binding: Binding): void {
    if (this.#bindings.get(lease) !== binding) return
    this.#bindings.delete(lease)
    binding.releaseOn = 'expiry'
    binding.endAttempt()
    if (this.#bindings.size === 0) this.#close()
    else this.#route?.main.send({ ...this.#route.mode, lease, unbind: true })
  }

  #close(): void {
    if (this.#isClosed) return
    this.#isClosed = true
    binders.delete(this.#connection)
    this.#unregister()
    this.#pause?.abort()
    for (const lifeline of this.#lifelines) lifeline.close()
  }

  async #run(): Promise<void> {
    const { clock, random } = this.#connection
    for (let failures = 0; !this.#isClosed; failures++) {
      this.#pause = new AbortController()
      const bindings = [...this.#bindings.values()]
      const found = await this.#search(bindings.some(({ allowsProxies }) => allowsProxies))
      if ('main' in found) {
        this.#findings.hasHadRoute = true
        const sinceMs = clock.now()
        await this.#hold(found)
        failures = clock.now() - sinceMs > STABLE_MS ? 0 : Math.min(failures, UNSTABLE_FAILURES_MAX)
      } else {
        const isOverdue = !this.#findings.hasHadRoute && failures + 1 >= QUIET_SEARCHES_MAX
        if (found.reason || isOverdue) this.#warn(bindings, found.reason ?? NO_RESPONSE_REASON)
        if (!found.isTransient) failures = Number.POSITIVE_INFINITY
      }
      for (const binding of bindings) binding.endAttempt()
      await sleep(clock, computeBackoffMs(BACKOFF, failures, 'half', random), this.#pause.signal)
    }
  }

  /** Tries the endpoints, starting with the one in use. Closes the lifelines that it does not return. */
  async #search(allowsProxies: boolean): Promise<Route | NoRoute> {
    const { endpoints, random } = this.#connection
    const { all } = endpoints
    const current = endpoints.choose()
    let first: { readonly witness: ClientLifeline; readonly partner: bigint } | undefined
    const outcome: NoRoute = { isTransient: false }
    for (let i = 0; i < all.length + (first ? EXTRA_TRIES : 0) && !this.#isClosed; i++) {
      const { address } = all[(all.indexOf(current) + i) % all.length]!
      const main = this.#open(address)
      const welcome = await main.receive()
      const isMember = welcome !== undefined && [0n, welcome.clusterId].includes(current.clusterId)
      const isDirect = isMember ? await this.#isDirect(address, main, welcome) : undefined
      if (isDirect === false) outcome.reason = PROXY_REASON
      if (!isMember || isDirect === undefined) {
        if (main.isUnsupported) outcome.reason = UNSUPPORTED_REASON
        else outcome.isTransient = true
      } else if (isDirect || (allowsProxies && welcome.voters === 1)) {
        first?.witness.close()
        return { main, mode: { isProxied: !isDirect } }
      } else if (allowsProxies && first === undefined) {
        first = { witness: main, partner: welcome.memberId }
        outcome.isTransient = true
        continue
      } else if (first !== undefined && first.partner !== welcome.memberId) {
        const { witness, partner } = first
        const mode = { isProxied: true, pair: randomId(random) }
        witness.send(mode)
        if (await witness.receive()) return { main, witness, mode: { ...mode, partner } }
        first = undefined
      }
      main.close()
    }
    first?.witness.close()
    return outcome
  }

  /** Whether no proxy lies between this process and the member; undefined if that is not known. */
  async #isDirect(
    address: string,
    main: ClientLifeline,
    welcome: LifelineResponse,
  ): Promise<boolean | undefined> {
    const { tunnels } = this.#findings
    const looksDirect = (lifeline: ClientLifeline, response: LifelineResponse) => {
      const ends = lifeline.compareEnds(response)
      if (ends === 'other-source-port') tunnels.add(address)
      return ends === 'same' && !tunnels.has(address)
    }
    if (!looksDirect(main, welcome)) return false
    if (this.#isClosed) return undefined
    const confirm = async () => {
      const lifeline = this.#open(address)
      const response = await lifeline.receive()
      await lifeline.sayGoodbye()
      return response && looksDirect(lifeline, response)
    }
    const results = await Promise.all(Array.from({ length: CONFIRMATIONS }, confirm))
    return results.includes(undefined) ? undefined : !results.includes(false)
  }

  #warn(bindings: readonly Binding[], reason: string): void {
    const binding = bindings.find(({ isExplicit }) => isExplicit)
    if (binding === undefined || this.#findings.hasWarned || this.#isClosed) return
    this.#findings.hasWarned = true
    this.#connection.log.warn(
      `releaseOn: '${binding.allowsProxies ? 'disconnect' : 'exit'}' has no effect, so only the TTL frees the keys of a dead process: ${reason}`,
    )
  }

  #open(address: string): ClientLifeline {
    const lifeline = new ClientLifeline(this.#connection, address)
    this.#lifelines.add(lifeline)
    void lifeline.ended.then(() => this.#lifelines.delete(lifeline))
    return lifeline
  }

  #bind({ main, mode }: Route, lease: bigint, binding: Binding): void {
    if (mode.isProxied && !binding.allowsProxies) {
      this.#warn([binding], PROXY_REASON)
      binding.endAttempt()
    } else {
      const delayMs = binding.delayMs ?? (mode.isProxied ? PROXIED_DELAY_MS : 0)
      main.send({ ...mode, lease, delayMs })
    }
  }

  /** Binds all leases, and returns when the lifelines have ended. */
  async #hold(route: Route): Promise<void> {
    const { main, witness, mode } = route
    const lifelines = witness === undefined ? [main] : [main, witness]
    main.onResponse = ({ lease, isBound }) => {
      const binding = this.#bindings.get(lease)
      if (binding === undefined || this.#route !== route) return
      if (isBound) binding.releaseOn = mode.isProxied ? 'disconnect' : 'exit'
      binding.endAttempt()
    }
    this.#route = route
    for (const [lease, binding] of this.#bindings) this.#bind(route, lease, binding)
    await Promise.race(lifelines.map(({ ended }) => ended))
    this.#route = undefined
    const bindings = [...this.#bindings.values()]
    for (const binding of bindings) binding.releaseOn = 'expiry'
    // One confirmed goodbye disarms a pair.
    const areBroken = await Promise.all(lifelines.map((lifeline) => lifeline.sayGoodbye()))
    if (!mode.isProxied || areBroken.includes(false) || this.#isClosed) return
    for (const binding of bindings) if (binding.allowsProxies) binding.onLost()
  }
}
