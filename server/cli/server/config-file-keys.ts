/** The keys in the sections of etcd's configuration file. All other keys are named like flags. */

/** Maps keys in a section to the flags that have the same name after a prefix. */
function withPrefix(section: string, flagPrefix: string, keys: readonly string[]) {
  return keys.map((key) => [`${section}.${key}`, flagPrefix + key] as const)
}

const TLS_KEYS = [
  'cert-file',
  'key-file',
  'client-cert-file',
  'client-key-file',
  'client-cert-auth',
  'trusted-ca-file',
  'auto-tls',
]

/** Flags by the path of their key, such as `socket-options.reuse-port`. */
export const SECTION_KEYS: ReadonlyMap<string, string> = new Map([
  ...withPrefix('client-transport-security', '', TLS_KEYS),
  ...withPrefix('client-transport-security', 'client-cert-', ['allowed-hostname']),
  ...withPrefix('peer-transport-security', 'peer-', [...TLS_KEYS, 'skip-client-san-verification']),
  ...withPrefix('peer-transport-security', 'peer-cert-', ['allowed-cn', 'allowed-hostname']),
  ...withPrefix('socket-options', 'socket-', ['reuse-port', 'reuse-address']),
  ...withPrefix('discovery-config', 'discovery-', ['token']),
  ...withPrefix('discovery-config.client', 'discovery-', [
    'endpoints',
    'request-timeout',
    'dial-timeout',
    'keepalive-time',
    'keepalive-timeout',
  ]),
  ...withPrefix('discovery-config.client.secure', 'discovery-', [
    'cert',
    'key',
    'cacert',
    'insecure-transport',
    'insecure-skip-tls-verify',
  ]),
  ['discovery-config.client.auth.username', 'discovery-user'],
  ['discovery-config.client.auth.password', 'discovery-password'],
])

/** Whether the key with this path contains other keys. */
export function isSection(path: string): boolean {
  return [...SECTION_KEYS.keys()].some((key) => key.startsWith(`${path}.`))
}
