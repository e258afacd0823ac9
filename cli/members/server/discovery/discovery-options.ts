/** Converts the discovery flags to a member's options. Loads the discovery code only when it runs. */

import type { AllOptions, MemberOptions } from '../../../../server/config/options.js'
import { isPasswordMissing } from '../../../core/connection/credentials.js'
import type { GlobalOptions } from '../../../core/flags/global-options.js'
import { CommandLineError } from '../flag-reader.js'

/** Returns no options if no flag asks for discovery. @throws {CommandLineError} */
export function readDiscoveryOptions(flags: AllOptions): MemberOptions {
  const { discoverySrv: domain, discoveryToken: token } = flags
  const hasEndpoints = flags.discoveryEndpoints.length > 0
  const hasCluster = Object.keys(flags.initialCluster).length > 0
  const serviceName = flags.discoverySrvName || undefined
  if ([hasCluster, domain, hasEndpoints].filter(Boolean).length > 1)
    throw new CommandLineError(
      'multiple discovery or bootstrap flags are set. Choose one of "initial-cluster", "discovery-endpoints" or "discovery-srv"',
      1,
    )
  if ((token !== '') !== hasEndpoints)
    throw new CommandLineError('both --discovery-token and --discovery-endpoints must be set', 1)
  if (domain !== '') {
    const trustsPublicAuthorities = !flags.peerTrustedCaFile && !flags.peerAutoTls
    const query = { domain, serviceName, trustsPublicAuthorities }
    return {
      discoverCluster: async (member) =>
        (await import('./dns-discovery.js')).discoverInDns(member, query),
    }
  }
  if (serviceName !== undefined)
    throw new CommandLineError('--discovery-srv-name requires --discovery-srv', 1)
  if (!hasEndpoints) return {}
  const client = readClientOptions(flags)
  return {
    initialClusterToken: token,
    discoverCluster: async (member) =>
      (await import('./service-discovery.js')).discoverInService(member, token, client),
  }
}

function readClientOptions(flags: AllOptions): GlobalOptions {
  if (flags.discoveryEndpoints.includes(''))
    throw new CommandLineError('--discovery-endpoints must not contain empty endpoints', 1)
  const options: GlobalOptions = {
    endpoints: flags.discoveryEndpoints,
    writeOut: 'simple',
    cacert: flags.discoveryCacert || undefined,
    cert: flags.discoveryCert || undefined,
    key: flags.discoveryKey || undefined,
    user: flags.discoveryUser || undefined,
    password: flags.discoveryPassword || undefined,
    dialTimeout: flags.discoveryDialTimeoutMs,
    commandTimeout: flags.discoveryRequestTimeoutMs,
    keepaliveTime: flags.discoveryKeepaliveTimeMs,
    keepaliveTimeout: flags.discoveryKeepaliveTimeoutMs,
    insecureTransport: flags.discoveryInsecureTransport,
    insecureSkipTlsVerify: flags.discoveryInsecureSkipTlsVerify,
  }
  if (isPasswordMissing(options))
    throw new CommandLineError('--discovery-user requires --discovery-password', 1)
  return options
}
