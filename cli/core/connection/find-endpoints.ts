/** Finds the endpoints of a client command, in DNS if the flags ask for that. */

import { lookUpEndpoints } from '../../../client/connection/discovery.js'
import { NodeServiceRecords } from '../../../client/host/dns-node.js'
import type { GlobalOptions } from '../flags/global-options.js'

/**
 * Returns the endpoints in the SRV records of `--discovery-srv`, or else `--endpoints`.
 *
 * @throws {ConclaveError} if the lookup fails, is aborted or finds no records.
 */
export async function findEndpoints(
  options: GlobalOptions,
  signal?: AbortSignal,
): Promise<readonly string[]> {
  const { discoverySrv: domain, discoverySrvName: name, insecureDiscovery = true } = options
  if (!domain) return options.endpoints
  const records = new NodeServiceRecords()
  signal?.addEventListener('abort', () => records.close(), { once: true })
  return lookUpEndpoints(records, { domain, name, tlsOnly: !insecureDiscovery })
}
