/** The flags with which a member finds the other members on its first start. */

import type { ServerFlag } from '../server-flags.js'

/** Flags by name, in the order of the help text. */
export const DISCOVERY_FLAGS: Readonly<Record<string, ServerFlag>> = {
  'discovery-srv': ['domain', 'Domain whose SRV records list the members', 'text'],
  'discovery-srv-name': ['name', 'Suffix of the service name in the SRV records', 'text'],
  'discovery-endpoints': [
    'endpoints',
    'Client URLs of a cluster that acts as discovery service',
    'list',
  ],
  'discovery-token': ['token', 'Name of the new cluster in the discovery service', 'text'],
  'discovery-dial-timeout': [
    'duration',
    'Time limit for connecting to the service (default 2s)',
    'duration',
  ],
  'discovery-request-timeout': [
    'duration',
    'Time limit for a request to the service (default 5s)',
    'duration',
  ],
  'discovery-keepalive-time': [
    'duration',
    'Silence after which the service is pinged (default 2s)',
    'duration',
  ],
  'discovery-keepalive-timeout': [
    'duration',
    'Time limit for the response to a ping (default 6s)',
    'duration',
  ],
  'discovery-insecure-transport': [
    'bool',
    'Connect without TLS unless a URL or certificate asks for it (default true)',
    'bool',
  ],
  'discovery-insecure-skip-tls-verify': [
    'bool',
    'Accept any certificate from the service (default false)',
    'bool',
  ],
  'discovery-cacert': ['path', "Authorities of the service's certificate", 'text'],
  'discovery-cert': ['path', 'Client certificate for the service', 'text'],
  'discovery-key': ['path', 'Private key of that certificate', 'text'],
  'discovery-user': ['name[:password]', 'User of the service', 'text'],
  'discovery-password': ['password', 'Password of that user', 'text'],
}
