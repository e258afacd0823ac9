/** Certificates with which the members of a chaos round connect to each other. */

import { makeCertificates } from '../../support/tools/certificates.js'
import { findTool } from '../../support/tools/find-tool.js'

/**
 * Runs `work` with the flags for mutual TLS between members, and then removes the certificates.
 * Without openssl, the members create self-signed certificates, which they do not verify.
 */
export async function withPeerCertificates<T>(work: (flags: string[]) => Promise<T>): Promise<T> {
  const openssl = findTool('openssl', 'OPENSSL_BIN')
  if (openssl === undefined) return work(['--peer-auto-tls'])
  const certificates = makeCertificates(openssl)
  try {
    return await work([
      `--peer-cert-file=${certificates.server.certFile}`,
      `--peer-key-file=${certificates.server.keyFile}`,
      `--peer-trusted-ca-file=${certificates.ca.certFile}`,
      '--peer-client-cert-auth',
    ])
  } finally {
    certificates.remove()
  }
}
