/** Converts the discovery flags to a member's options. Loads the discovery code only when it runs. */

import type { MemberOptions } from '../../../config/config.js'
import { isPasswordMissing } from '../../connection/credentials.js'
import type { GlobalOptions } from '../../flags/global-options.js'
import { CommandLineError, type FlagReader } from '../flag-reader.js'

/** Returns no options if no flag asks for discovery. @throws {CommandLineError} */
export function readDiscoveryOptions(reader: FlagReader): MemberOptions {
  const domain = reader.getText('discovery-srv')
  const token = reader.getText('discovery-token')
  const endpoints = reader.getUrls('discovery-endpoints')
  const serviceName = reader.getText('discovery-srv-name')
  if ([reader.getText('initial-cluster'), domain, endpoints].filter(Boolean).length > 1)
    throw new CommandLineError(
      'multiple discovery or bootstrap flags are set. Choose one of "initial-cluster", "discovery-endpoints" or "discovery-srv"',
      1,
    )
  if ((token === undefined) !== (endpoints === undefined))
    throw new CommandLineError('both --discovery-token and --discovery-endpoints must be set', 1)
  if (domain !== undefined) {
    const trustsPublicAuthorities =
      !reader.getText('peer-trusted-ca-file') && !reader.getFlag('peer-auto-tls')
    const query = { domain, serviceName, trustsPublicAuthorities }
    return {
      discoverCluster: async (member) =>
        (await import('./dns-discovery.js')).discoverInDns(member, query),
    }
  }
  if (serviceName !== undefined)
    throw new CommandLineError('--discovery-srv-name requires --discovery-srv', 1)
  if (token === undefined || endpoints === undefined) return {}
  const client = readClientOptions(reader, endpoints)
  return {
    initialClusterToken: token,
    discoverCluster: async (member) =>
      (await import('./service-discovery.js')).discoverInService(member, token, client),
  }
}

function readClientOptions(reader: FlagReader, endpoints: readonly string[]): GlobalOptions {
  if (endpoints.includes(''))
    throw new CommandLineError('--discovery-endpoints must not contain empty endpoints', 1)
  const texts = ['cacert', 'cert', 'key', 'user', 'password'].map((name) => [
    name,
    reader.getText(`discovery-${name}`),
  ])
  const options: GlobalOptions = {
    ...Object.fromEntries(texts),
    endpoints,
    writeOut: 'simple',
    dialTimeout: reader.getUnlessZero('discovery-dial-timeout') ?? 2_000,
    commandTimeout: reader.getUnlessZero('discovery-request-timeout') ?? 5_000,
    keepaliveTime: reader.getUnlessZero('discovery-keepalive-time') ?? 2_000,
    keepaliveTimeout: reader.getUnlessZero('discovery-keepalive-timeout') ?? 6_000,
    insecureTransport: reader.getFlag('discovery-insecure-transport') !== false,
    insecureSkipTlsVerify: reader.getFlag('discovery-insecure-skip-tls-verify') === true,
  }
  if (isPasswordMissing(options))
    throw new CommandLineError('--discovery-user requires --discovery-password', 1)
  return options
}
