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
import type { LifelineRequest } from '../wire/generated/lifeline.js'
import { ClientLifeline } from './lifeline.js'

/** Options for {@link bindLease}. */
export interface LeaseBindingOptions {
  readonly allowsProxies: boolean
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

class LeaseBinder {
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
      if (found === 'unsupported') failures = Number.POSITIVE_INFINITY
      else if (found !== 'failed') {
        const sinceMs = clock.now()
        await this.#hold(found)
        failures = clock.now() - sinceMs > STABLE_MS ? 0 : Math.min(failures, UNSTABLE_FAILURES_MAX)
      }
      for (const binding of bindings) binding.endAttempt()
      await sleep(clock, computeBackoffMs(BACKOFF, failures, 'half', random), this.#pause.signal)
    }
  }

  /** Tries the endpoints, starting with the one in use. Closes the lifelines that it does not return. */
  async #search(allowsProxies: boolean): Promise<Route | 'failed' | 'unsupported'> {
    const { endpoints, random } = this.#connection
    const { all } = endpoints
    const current = endpoints.choose()
    let first: { readonly witness: ClientLifeline; readonly partner: bigint } | undefined
    let outcome: 'failed' | 'unsupported' = 'unsupported'
    for (let i = 0; i < all.length + (first ? EXTRA_TRIES : 0) && !this.#isClosed; i++) {
      const main = this.#open(all[(all.indexOf(current) + i) % all.length]!.address)
      const welcome = await main.receive()
      if (welcome === undefined || ![0n, welcome.clusterId].includes(current.clusterId)) {
        if (!main.isUnsupported) outcome = 'failed'
      } else if (main.isDirect(welcome) || (allowsProxies && welcome.voters === 1)) {
        first?.witness.close()
        return { main, mode: { isProxied: !main.isDirect(welcome) } }
      } else if (allowsProxies && first === undefined) {
        first = { witness: main, partner: welcome.memberId }
        outcome = 'failed'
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

  #open(address: string): ClientLifeline {
    const lifeline = new ClientLifeline(this.#connection, address)
    this.#lifelines.add(lifeline)
    void lifeline.ended.then(() => this.#lifelines.delete(lifeline))
    return lifeline
  }

  #bind({ main, mode }: Route, lease: bigint, binding: Binding): void {
    if (mode.isProxied && !binding.allowsProxies) binding.endAttempt()
    else {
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
