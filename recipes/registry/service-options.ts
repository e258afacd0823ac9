/** Options and events of the view of a service. */

import type { ConclaveError, Reconnected } from '../../client/index.js'
import type { Known, OptionTable } from '../../client/internal.js'
import type { BalancerOptions } from './balancer.js'
import type { Instance } from './instance.js'

/** Options for a `Service`. */
export interface ServiceOptions extends BalancerOptions {
  /**
   * Function that selects the instances to use, for example by their version. Default: all.
   *
   * If it throws, the view ignores the instance and emits `invalid`.
   */
  readonly accepts?: ((instance: Instance) => boolean) | undefined
  /**
   * Vanished instances keep their shares while at most this share of the instances is registered, from
   * 0 to 1. False forgets them at once. Default: 0, which makes them a last resort.
   *
   * An instance has vanished if its lease ended while it was `up`. It does not count while its latest
   * probe has failed to connect. A registry probes up to 1,000 instances at a time.
   */
  readonly protectThreshold?: number | false | undefined
  /**
   * How long vanished instances are kept, in milliseconds. Default: an hour for HTTP and gRPC,
   * otherwise a minute.
   *
   * No instance expires while the store cannot be reached.
   */
  readonly protectMs?: number | undefined
  /**
   * How long requests wait for an instance that has lost its registration and whose event loop is
   * blocked, in milliseconds. Default: 60,000.
   */
  readonly blockedMsMax?: number | undefined
  /**
   * Upper bound on the service's instances. With more, the `Service` emits `error` and keeps its
   * last list. Default: 100,000.
   */
  readonly instancesMax?: number | undefined
}

/** The checks of the {@link ServiceOptions}. */
export const SERVICE_OPTIONS: OptionTable<ServiceOptions> = {
  accepts: true,
  protectThreshold: true,
  protectMs: true,
  blockedMsMax: true,
  instancesMax: true,
  policy: true,
  ejection: true,
  pickDraining: true,
}

/** Events of a `Service`. They are emitted once the view includes the change. */
export interface ServiceEvents {
  /** An instance appeared. Emitted for each existing instance at the start. */
  readonly up: Instance
  /** A field of an instance changed. */
  readonly change: Instance
  /** An instance is no longer available; the event has its last state. */
  readonly down: Instance
  /** The value of a key is not an instance. The key is ignored. */
  readonly invalid: { readonly key: string; readonly error: Error }
  /** The store cannot be reached. The view keeps its instances. */
  readonly disconnected: ConclaveError
  /** The store can be reached again. */
  readonly reconnected: Reconnected
  /**
   * The store rejected a request to list or watch the instances. The view keeps the instances that
   * it has, and retries.
   */
  readonly error: ConclaveError
}

/** The checks of the {@link ServiceEvents}. */
export const SERVICE_EVENTS: Known<keyof ServiceEvents> = {
  up: true,
  change: true,
  down: true,
  invalid: true,
  disconnected: true,
  reconnected: true,
  error: true,
}
