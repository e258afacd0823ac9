/**
 * Resolver for grpc-js that looks up targets such as `conclave:///orders` in a registry.
 *
 * grpc-js allows only one resolver per scheme in a process, so the authority in the target selects
 * the registry:
 *
 *     conclave:///orders      the registry registered without an authority
 *     conclave://eu/orders    the registry registered as `eu`
 *
 * All channels to a service share one view of its instances. A channel keeps its last list of
 * instances while the store is unreachable, and after the registry is closed.
 */

import '../../../client/host/bundled-require.js'

import * as ownGrpc from '@grpc/grpc-js'
import { ConclaveError } from '../../../client/index.js'
import {
  checkOptions,
  describeValue,
  invalidArgument,
  type OptionTable,
  shareWithCopies,
} from '../../../client/internal.js'
import { checkSegment } from '../../core/checks/names.js'
import { Balancer } from '../../registry/balancer.js'
import type { Registry } from '../../registry/registry.js'
import type { ServiceOptions } from '../../registry/service-options.js'
import { loadProgramCopies } from '../program-copies.js'
import { POLICY_NAME, RegistryLoadBalancer, RegistryPolicyConfig } from './grpc-load-balancer.js'
import { RegistryResolver, SCHEME, ServicePool, servicePools } from './registry-resolver.js'

export { type GrpcCheckOptions, grpcCheck } from './grpc-health.js'

/** The part of `@grpc/grpc-js` that registers resolvers. Its types differ between versions. */
export interface GrpcModule {
  readonly experimental: {
    registerResolver(scheme: string, resolver: never): void
    registerLoadBalancerType(name: string, balancer: never, config: never): void
    readonly createResolver?: unknown
  }
}

/** Options for {@link registerConclaveResolver}. */
export interface ConclaveResolverOptions extends Omit<ServiceOptions, 'policy'> {
  /** Authority of the targets that use this registry. Default: empty. */
  readonly authority?: string | undefined
  /**
   * The `@grpc/grpc-js` module whose channels use the resolver. Default: the copies that conclave
   * and the program's main script import.
   */
  readonly grpc?: GrpcModule | undefined
}

const OPTIONS: OptionTable<ConclaveResolverOptions> = {
  authority: true,
  grpc: true,
  accepts: true,
  protectThreshold: true,
  protectMs: true,
  blockedMsMax: true,
  instancesMax: true,
  ejection: true,
  pickDraining: true,
}

/** A registered resolver. */
export interface ConclaveResolver extends Disposable {
  /** Returns the target for a service, to pass to the constructor of a grpc-js client. */
  target(service: string): string
  /** Unregisters the registry. Existing channels keep their last list of instances. Idempotent. */
  close(): void
}

const OUTDATED_MESSAGE = `The program's @grpc/grpc-js is too old to resolve ${SCHEME}:/// targets. Install version 1.9 or later.`

const registeredCopies = shareWithCopies('grpc-modules', new WeakSet<object>())

/**
 * Registers a resolver, so that grpc-js clients can connect to the services in a registry by name.
 * Close the resolver before the registry.
 *
 * Policies such as `pick_first` and `outlier_detection` get a list that repeats instances by
 * weight, down to a share of 0.1 %. `ejection` does not apply to them.
 *
 * For TLS, a service name that is not valid in a host name is converted: `bücher` to Punycode, `my
 * service` to `my-service`.
 *
 * Calls fail with `UNAVAILABLE` if the instances cannot be loaded within 10 s. If `http_proxy` or
 * `https_proxy` is set, grpc-js bypasses the resolver, unless `no_proxy` names the service or the
 * channel has `'grpc.enable_http_proxy': 0`.
 *
 * @throws {ConclaveError} `invalid-argument`; `already-exists`: another registry uses the
 *   authority.
 * @example
 * import { Client, credentials } from '@grpc/grpc-js'
 * const resolver = registerConclaveResolver(new Registry(client, 'services'))
 * const orders = new Client(resolver.target('orders'), credentials.createInsecure())
 */
export function registerConclaveResolver(
  registry: Registry,
  options: ConclaveResolverOptions = {},
): ConclaveResolver {
  if (typeof registry?.service !== 'function')
    throw invalidArgument(`registry must be a Registry, not ${describeValue(registry)}.`)
  checkOptions(options, OPTIONS)
  const { authority = '', grpc, ...viewOptions } = options
  if (typeof authority !== 'string' || authority.includes('/'))
    throw invalidArgument(
      `authority must be a string without '/', not ${describeValue(authority)}.`,
    )
  // A channel cannot report invalid options, so a balancer checks them here.
  new Balancer(registry.client, '', viewOptions)
  if (servicePools.has(authority))
    throw new ConclaveError(
      'already-exists',
      `Another registry is registered for '${SCHEME}://${authority}/'. Close its resolver, or choose another authority.`,
    )
  if (grpc !== undefined) registerScheme(grpc)
  // The program may not use this copy: another package can have installed it.
  else
    for (const copy of [ownGrpc, ...loadProgramCopies<GrpcModule>('@grpc/grpc-js')])
      if (isSupported(copy)) registerScheme(copy)
      else registry.client.log?.warn(OUTDATED_MESSAGE)
  const servicePool = new ServicePool(registry, viewOptions)
  servicePools.set(authority, servicePool)
  const close = () => {
    if (servicePools.get(authority) === servicePool) servicePools.delete(authority)
    servicePool.close()
  }
  return {
    target: (service) => {
      checkSegment(service, 'service')
      return `${SCHEME}://${authority}/${service}`
    },
    close,
    [Symbol.dispose]: close,
  }
}

/** Whether grpc-js is recent enough. It does not export its version; this export came with 1.9. */
function isSupported({ experimental }: GrpcModule): boolean {
  return experimental?.createResolver !== undefined
}

/**
 * Registers the scheme with one copy of grpc-js, if that has not been done yet.
 *
 * @throws {ConclaveError} `invalid-argument`.
 */
function registerScheme(grpc: GrpcModule): void {
  const { experimental } = grpc ?? {}
  if (typeof experimental?.registerResolver !== 'function')
    throw invalidArgument(`grpc must be the module @grpc/grpc-js, not ${describeValue(grpc)}.`)
  if (!isSupported(grpc)) throw invalidArgument(OUTDATED_MESSAGE)
  if (registeredCopies.has(experimental)) return
  experimental.registerResolver(SCHEME, RegistryResolver as never)
  experimental.registerLoadBalancerType(
    POLICY_NAME,
    RegistryLoadBalancer as never,
    RegistryPolicyConfig as never,
  )
  registeredCopies.add(experimental)
}
