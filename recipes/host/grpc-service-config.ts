/** Combines the service config of a grpc-js channel with the registry's load-balancing policy. */

import type { ChannelOptions } from '@grpc/grpc-js'

/** The fields of a service config that are read here. Others are passed on. */
export interface ServiceConfig {
  readonly loadBalancingConfig?: readonly object[]
  readonly loadBalancingPolicy?: string
  readonly methodConfig?: readonly { readonly timeout?: unknown }[]
}

/** Returns the channel's own service config, which grpc-js has already validated. */
export function readServiceConfig(options: ChannelOptions): ServiceConfig {
  return JSON.parse(options['grpc.service_config'] || '{}') as ServiceConfig
}

/** Whether a service config chooses a policy other than `round_robin`. */
export function hasOwnPolicy({ loadBalancingConfig, loadBalancingPolicy }: ServiceConfig): boolean {
  const [name = loadBalancingPolicy] = Object.keys(loadBalancingConfig?.[0] ?? {})
  return name !== undefined && name.toLowerCase() !== 'round_robin'
}

/** Returns the config with another policy, in the form that grpc-js expects from a resolver. */
export function replacePolicy(config: ServiceConfig, policy: object): ServiceConfig {
  const methodConfig = (config.methodConfig ?? []).map((method) =>
    typeof method.timeout === 'string'
      ? { ...method, timeout: parseDuration(method.timeout) }
      : method,
  )
  return { ...config, loadBalancingConfig: [policy], methodConfig }
}

/** Parses a duration such as `1.5s`. */
function parseDuration(text: string): { readonly seconds: number; readonly nanos: number } {
  const seconds = Number.parseFloat(text)
  return { seconds: Math.floor(seconds), nanos: Math.round((seconds % 1) * 1e9) }
}
