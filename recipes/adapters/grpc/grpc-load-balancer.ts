/**
 * The load-balancing policy of grpc-js channels that use the registry.
 *
 * It keeps a connection to each instance, and a `Balancer` picks among those that are connected.
 * grpc-js's `round_robin` ignores weights, and recreates its whole list for each change; this
 * policy follows the events of the view instead. It uses only the parts of grpc-js's experimental
 * interface that are the same from version 1.9 on.
 */

import { invalidArgument, recognizeCopies } from '../../../client/internal.js'
import '../../../client/host/bundled-require.js'

import {
  type ChannelOptions,
  connectivityState,
  type experimental,
  Metadata,
  status,
} from '@grpc/grpc-js'
import type { Timer } from '../../../client/index.js'
import { Balancer, type BalancerOptions } from '../../registry/balancer.js'
import { hasSameAddress, type Instance } from '../../registry/instance.js'
import type { Service } from '../../registry/service.js'
import { monitorCalls } from './grpc-monitored-calls.js'

/** Name of the policy in service configs. */
export const POLICY_NAME = 'conclave'

/** Values of grpc-js's `PickResultType`. */
const COMPLETE = 0
const QUEUE = 1
const TRANSIENT_FAILURE = 2

/** Statuses that count as failures of the instance. */
const FAILURE_STATUSES: readonly status[] = [status.UNAVAILABLE, status.DEADLINE_EXCEEDED]

/**
 * How long the first calls wait for the other instances once one is connected, in milliseconds.
 * Otherwise all of them would go to that one, even if it is a canary.
 */
const WARM_UP_MS = 100

/**
 * An entry of `loadBalancingConfig` that selects the policy. grpc-js 1.9 expects an object with
 * these methods; later versions expect `{ conclave: … }` and pass its value to `createFromJson`.
 */
export class RegistryPolicyConfig {
  readonly [POLICY_NAME] = this
  readonly #service: Service
  readonly #options: BalancerOptions

  constructor(service: Service, options: BalancerOptions) {
    this.#service = service
    this.#options = options
  }

  static createFromJson(config: unknown): RegistryPolicyConfig {
    if (config instanceof RegistryPolicyConfig) return config
    throw invalidArgument('Only the resolver of conclave can select this policy.')
  }

  getLoadBalancerName(): string {
    return POLICY_NAME
  }

  toJsonObject(): object {
    return { [POLICY_NAME]: {} }
  }

  /** Lets grpc-js trace the config, which contains itself. */
  toJSON(): object {
    return this.toJsonObject()
  }

  connect(helper: experimental.ChannelControlHelper, options: ChannelOptions): Connections {
    return new Connections(this.#service, this.#options, helper, options)
  }
}
recognizeCopies({ RegistryPolicyConfig })

/** The policy, as grpc-js creates it for a channel. */
export class RegistryLoadBalancer {
  readonly #helper: experimental.ChannelControlHelper
  #connections: Connections | undefined

  constructor(helper: experimental.ChannelControlHelper) {
    this.#helper = helper
  }

  /** @param options the channel's options; before grpc-js 1.13, empty attributes. */
  updateAddressList(_: unknown, config: RegistryPolicyConfig, options: ChannelOptions): boolean {
    this.#connections?.close()
    this.#connections = config.connect(this.#helper, options)
    return true
  }

  /** Does nothing: the policy is never idle. */
  exitIdle(): void {}

  resetBackoff(): void {}

  destroy(): void {
    this.#connections?.close()
    this.#connections = undefined
  }

  getTypeName(): string {
    return POLICY_NAME
  }
}

interface Connection {
  instance: Instance
  readonly subchannel: experimental.SubchannelInterface
  /** The same subchannel, for picks. */
  readonly monitored: experimental.SubchannelInterface
  readonly listener: experimental.ConnectivityStateListener
}

/** The connections of one channel to the instances of a service. */
class Connections {
  readonly #service: Service
  readonly #helper: experimental.ChannelControlHelper
  readonly #channelOptions: ChannelOptions
  /** Has the instances that are connected. */
  readonly #balancer: Balancer
  readonly #byId = new Map<string, Connection>()
  /** Connections that have not failed since they were created or were last ready. */
  readonly #connecting = new Set<Connection>()
  #lastError = 'none'
  #state: connectivityState | undefined
  #warmUpTimer: Timer | undefined
  #isClosed = false

  constructor(
    service: Service,
    options: BalancerOptions,
    helper: experimental.ChannelControlHelper,
    channelOptions: ChannelOptions,
  ) {
    this.#service = service
    this.#helper = helper
    this.#channelOptions = channelOptions
    this.#balancer = new Balancer(service.client, `the service '${service.name}'`, options)
    for (const instance of service.instances()) this.#put(instance)
    service.on('up', this.#onPut).on('change', this.#onPut).on('down', this.#onDown)
    this.#reportState()
  }

  close(): void {
    this.#isClosed = true
    this.#warmUpTimer?.cancel()
    this.#service.off('up', this.#onPut).off('change', this.#onPut).off('down', this.#onDown)
    for (const id of this.#byId.keys()) this.#remove(id)
  }

  readonly #onPut = (instance: Instance): void => {
    this.#put(instance)
    this.#reportState()
  }

  readonly #onDown = ({ id }: Instance): void => {
    this.#remove(id)
    this.#reportState()
  }

  #put(instance: Instance): void {
    const mayPick = this.#balancer.mayPick(instance)
    const known = this.#byId.get(instance.id)
    if (known !== undefined && mayPick && hasSameAddress(known.instance, instance)) {
      known.instance = instance
      this.#follow(known)
      return
    }
    this.#remove(instance.id)
    if (mayPick) this.#connect(instance)
  }

  #connect(instance: Instance): void {
    const address = { host: instance.address, port: instance.port }
    const subchannel = this.#helper.createSubchannel(address, this.#channelOptions)
    const listener: Connection['listener'] = (_subchannel, _before, _state, _keepalive, error) => {
      if (this.#byId.get(instance.id) !== connection) return
      this.#lastError = error || this.#lastError
      this.#follow(connection)
      this.#reportState()
    }
    const monitored = monitorCalls(subchannel, this.#service, instance)
    const connection: Connection = { instance, subchannel, monitored, listener }
    this.#byId.set(instance.id, connection)
    this.#connecting.add(connection)
    subchannel.ref()
    subchannel.addConnectivityStateListener(listener)
    this.#helper.addChannelzChild(subchannel.getChannelzRef())
    this.#follow(connection)
  }

  /** Applies the state of a connection, and reconnects if it is idle. */
  #follow(connection: Connection): void {
    const { instance, subchannel } = connection
    const state = subchannel.getConnectivityState()
    if (state === connectivityState.READY) {
      this.#connecting.delete(connection)
      this.#balancer.put(instance)
      return
    }
    if (this.#balancer.remove(instance.id)) this.#connecting.add(connection)
    if (state === connectivityState.TRANSIENT_FAILURE) this.#connecting.delete(connection)
    subchannel.startConnecting()
  }

  #remove(id: string): void {
    const connection = this.#byId.get(id)
    if (connection === undefined) return
    this.#byId.delete(id)
    this.#connecting.delete(connection)
    this.#balancer.remove(id)
    const { subchannel, listener } = connection
    subchannel.removeConnectivityStateListener(listener)
    this.#helper.removeChannelzChild(subchannel.getChannelzRef())
    subchannel.unref()
  }

  #reportState(): void {
    if (this.#isClosed) return
    const { pendingReturn } = this.#service
    void pendingReturn?.then(() => this.#reportState())
    const isWarmingUp = this.#connecting.size > 0 && this.#state !== connectivityState.READY
    if (isWarmingUp) this.#setState(connectivityState.CONNECTING)
    else if (this.#balancer.size > 0) this.#setState(connectivityState.READY)
    else if (this.#connecting.size > 0 || pendingReturn)
      this.#setState(connectivityState.CONNECTING)
    else this.#setState(connectivityState.TRANSIENT_FAILURE)
    if (!isWarmingUp || this.#balancer.size === 0) return
    this.#warmUpTimer ??= this.#service.client.clock.after(WARM_UP_MS, () => {
      this.#warmUpTimer = undefined
      if (this.#balancer.size > 0) this.#setState(connectivityState.READY)
    })
  }

  #setState(state: connectivityState): void {
    if (state === this.#state) return
    this.#state = state
    if (state === connectivityState.READY) {
      this.#warmUpTimer?.cancel()
      this.#warmUpTimer = undefined
    }
    const error = state === connectivityState.TRANSIENT_FAILURE ? this.#describeFailure() : null
    this.#helper.updateState(state, { pick: () => this.#pick() }, error)
  }

  #pick(): experimental.PickResult {
    const none = { subchannel: null, status: null, onCallStarted: null, onCallEnded: null }
    if (this.#state === connectivityState.TRANSIENT_FAILURE) {
      const details = this.#describeFailure()
      const failure = { code: status.UNAVAILABLE, details, metadata: new Metadata() }
      return { ...none, pickResultType: TRANSIENT_FAILURE, status: failure }
    }
    if (this.#state !== connectivityState.READY || this.#balancer.size === 0)
      return { ...none, pickResultType: QUEUE }
    const picked = this.#balancer.pick()
    const onCallEnded = (code: status): void => {
      if (code === status.CANCELLED) picked[Symbol.dispose]()
      else picked.done(FAILURE_STATUSES.includes(code) ? status[code] : undefined)
    }
    const subchannel = this.#byId.get(picked.instance.id)!.monitored
    return { ...none, pickResultType: COMPLETE, subchannel, onCallEnded }
  }

  #describeFailure(): string {
    const { name, protocolMismatch } = this.#service
    if (protocolMismatch) return `Could not call the service '${name}': ${protocolMismatch}.`
    if (this.#byId.size === 0)
      return `The registry has no instance of the service '${name}' that is up and has the protocol 'grpc' or none.`
    return `Could not connect to any instance of the service '${name}'. Last error: ${this.#lastError}`
  }
}
