/** Checks the certificates in a member's folder as its peers and clients will. */

import { X509Certificate } from 'node:crypto'
import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { parseAddress } from '../../../client/host/grpc/address.js'
import { silentLog } from '../../../client/host/log.js'
import type { TlsContext } from '../../../client/host/tls/context.js'
import { coversHost } from '../../../client/host/tls/names.js'
import { messageOf } from '../../../client/thrown-value.js'
import type { MemberConfig } from '../../../server/config/config.js'
import { CertificateRules } from '../../../server/host/tls/certificate-rules.js'
import type { TlsConfig } from '../../../server/host/tls/config.js'
import { createTlsContext } from '../../../server/host/tls/context.js'
import {
  readCertificates,
  readKeyPair,
  readTlsFile,
  type TlsFile,
} from '../../../server/host/tls/files.js'
import { verifyInMemory } from '../../../server/host/tls/memory-handshake.js'
import { parsePem } from '../../../server/host/tls/pem.js'
import { parseRevokedSerials } from '../../../server/host/tls/revocation-file.js'
import { failure } from './shell.js'

/** Matches the path of a file that comes from a member's folder, and captures its name. */
export const INSTALLED_FILE = /^\/etc\/conclave\/((?:ca|cert|key|crl)\.pem)$/

/** A member's side of a handshake between peers. */
export interface PeerCertificates {
  readonly context: TlsContext
  /** @throws {Error} if the member would refuse the certificate in a peer's context. */
  verify(other: TlsContext): Promise<void>
}

/**
 * Checks the files of the folder that the settings name.
 *
 * @returns undefined if the member uses other files for its peers.
 * @throws {Error} with the reason.
 */
export async function checkCertificates(
  folder: string,
  config: MemberConfig,
  tls: TlsConfig,
): Promise<PeerCertificates | undefined> {
  let peer: PeerCertificates | undefined
  // Other files exist only on the member's machine.
  const inFolder = (file: TlsFile | undefined): TlsFile | undefined => {
    const [, name] = INSTALLED_FILE.exec(file?.path ?? '') ?? []
    return file && name ? { ...file, path: join(folder, name) } : undefined
  }
  if (existsSync(join(folder, 'crl.pem')) && !tls.client.crl && !tls.peer.crl)
    throw new Error(
      'crl.pem would have no effect: set ETCD_CLIENT_CRL_FILE and ETCD_PEER_CRL_FILE to /etc/conclave/crl.pem',
    )
  for (const side of [tls.client, tls.peer]) {
    const files = [side.keyPair?.cert, side.keyPair?.key, side.ca, side.crl]
    const [cert, key, ca, crl] = files.map(inFolder)
    if (crl) readTlsFile(crl, assertPem)
    const rules = new CertificateRules({ ...side, crl }, silentLog)
    const authorities = ca && readCertificates(ca)
    if (!cert || !key) continue
    const keyPair = readKeyPair({ cert, key })
    const isPeer = side === tls.peer
    try {
      checkHosts(
        keyPair.cert,
        isPeer ? config.initialAdvertisePeerUrls : config.advertiseClientUrls,
      )
      // Where the authorities of the other side are not known, the certificate vouches for itself.
      const clientCa = (isPeer && authorities) || keyPair.cert
      const context = createTlsContext({ ...keyPair, clientCa })
      await verifyInMemory(context, 'server', context)
      if (!isPeer || !authorities) continue
      if (!side.outgoingKeyPair) await verifyInMemory(context, 'client', context)
      const admit = rules.admit.bind(rules)
      peer = { context, verify: (other) => verifyInMemory(other, 'server', context, admit) }
      await peer.verify(context)
    } catch (cause) {
      throw new Error(`\`${cert.option}\`: cannot use ${cert.path}: ${messageOf(cause)}`, { cause })
    }
  }
  return peer
}

/**
 * Checks that a folder's list revokes all that a member's list does, as an older copy would not.
 *
 * @param installed the member's list; empty if it has none.
 * @throws {CliError}
 */
export function assertKeepsRevocations(folder: string, installed: string): void {
  const path = join(folder, 'crl.pem')
  let revoked: Iterable<string>
  try {
    revoked = parseRevokedSerials(Buffer.from(installed))
  } catch {
    // A damaged list must be replaceable.
    return
  }
  const kept = existsSync(path)
    ? readTlsFile({ option: 'dir', path }, parseRevokedSerials)
    : undefined
  if ([...revoked].every((entry) => kept?.has(entry))) return
  throw failure(
    `the member has revoked certificates that ${path} does not list. Use the newest copy of the folder, or add the member's /etc/conclave/crl.pem to that file.`,
  )
}

/** The installation changes line endings, which would damage a list in DER format. */
function assertPem(bytes: Buffer): void {
  if (parsePem(bytes).length === 0) throw new Error('it is not a complete PEM file')
}

function checkHosts(cert: string, urls: readonly string[]): void {
  const hosts = urls.filter((url) => /^https:/i.test(url)).map((url) => parseAddress(url).host)
  if (hosts.length > 0 && !hosts.some((host) => coversHost(new X509Certificate(cert), host)))
    throw new Error(
      `the certificate is not valid for ${hosts.join(' or ')}, which the member advertises`,
    )
}
