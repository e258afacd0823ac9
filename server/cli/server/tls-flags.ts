/** The TLS flags of `conclave server`, and their help texts. */

import type { ServerFlag } from './server-flags.js'

/** Flags by name, in the order of the help text. */
export const TLS_FLAGS: Readonly<Record<string, ServerFlag>> = {
  'cert-file': ['path', 'Certificate for client URLs', 'text'],
  'key-file': ['path', 'Private key of --cert-file', 'text'],
  'trusted-ca-file': [
    'path',
    'Authorities of client certificates; makes these certificates required',
    'text',
  ],
  'client-cert-auth': [
    'bool',
    'Require client certificates, and treat their common name as the user',
    'bool',
  ],
  'client-crl-file': ['path', 'List of revoked client certificates', 'text'],
  'client-cert-allowed-hostname': [
    'names',
    'Accept only client certificates for one of these hosts',
    'list',
  ],
  'client-cert-file': ['path', 'Checked, but not used', 'text'],
  'client-key-file': ['path', 'Private key of --client-cert-file', 'text'],
  'auto-tls': ['bool', 'Create a self-signed certificate for client URLs', 'bool'],
  'peer-cert-file': ['path', 'Certificate for peer URLs and for connections to peers', 'text'],
  'peer-key-file': ['path', 'Private key of --peer-cert-file', 'text'],
  'peer-trusted-ca-file': [
    'path',
    'Authorities of peer certificates; makes these certificates required',
    'text',
  ],
  'peer-client-cert-auth': ['bool', 'Require certificates from peers', 'bool'],
  'peer-crl-file': ['path', 'List of revoked peer certificates', 'text'],
  'peer-cert-allowed-cn': [
    'names',
    'Accept only peer certificates with one of these common names',
    'list',
  ],
  'peer-cert-allowed-hostname': [
    'names',
    'Accept only peer certificates for one of these hosts',
    'list',
  ],
  'peer-client-cert-file': ['path', 'Separate certificate for connections to peers', 'text'],
  'peer-client-key-file': ['path', 'Private key of --peer-client-cert-file', 'text'],
  'peer-skip-client-san-verification': [
    'bool',
    'Accept peers from addresses that their certificate does not name',
    'bool',
  ],
  'peer-auto-tls': [
    'bool',
    'Create a self-signed certificate for peer URLs, and do not verify peers',
    'bool',
  ],
  'self-signed-cert-validity': [
    'years',
    'Validity of self-signed certificates (default 1)',
    'uint',
  ],
  'tls-min-version': ['version', 'TLS1.2 or TLS1.3 (default TLS1.2)', 'text'],
  'tls-max-version': ['version', 'TLS1.2 or TLS1.3 (default TLS1.3)', 'text'],
  'cipher-suites': [
    'names',
    'Cipher suites for TLS 1.2 (default: ECDHE with AES-GCM or ChaCha20)',
    'list',
  ],
}
