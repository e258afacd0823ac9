/** Matches hosts against the subject alternative names of a certificate, as etcd does. */

import type { X509Certificate } from 'node:crypto'
import { isIP } from 'node:net'

const HOST_NAME = /^\w[\w-]*(\.\w[\w-]*)*$/
const LITERALLY = { subject: 'never', wildcards: false } as const

/**
 * Whether a certificate is valid for a host name or an IP address. A wildcard stands for the whole
 * first label, also in front of a single label as in `*.store`, which OpenSSL's own rule refuses.
 */
export function coversHost(certificate: X509Certificate, host: string): boolean {
  const address = host.replace(/^\[(.*)\]$/, '$1').replace(/^::ffff:(?=\d+\.)|%.*$/gi, '')
  if (isIP(address) !== 0) {
    const forms = isIP(address) === 4 ? [address, `::ffff:${address}`] : [address]
    return forms.some((form) => certificate.checkIP(form) !== undefined)
  }
  const name = host.replace(/\.$/, '')
  const forms = HOST_NAME.test(name) ? [host, name, name.replace(/^[^.]+(?=\.)/, '*')] : [host]
  // Deno's `checkHost` ignores the options, and would match the common name.
  const listed = listHosts(certificate).map((each) => each.toLowerCase())
  return forms.some(
    (form) =>
      listed.includes(`dns:${form.toLowerCase()}`) && certificate.checkHost(form, LITERALLY),
  )
}

/** Lists the hosts of a certificate, in the forms `DNS:name` and `IP Address:address`. */
export function listHosts({ subjectAltName }: X509Certificate): string[] {
  // Node escapes the commas within a name.
  return (subjectAltName?.split(', ') ?? []).filter((name) => /^(DNS|IP Address):/.test(name))
}

/** Lists the hosts of a certificate for a message. */
export function describeHosts(certificate: X509Certificate): string {
  return listHosts(certificate).join(', ') || 'no host'
}
