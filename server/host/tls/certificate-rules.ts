/**
 * Checks a trusted certificate against the allowed names and the revocation list, and closes its
 * connection if it is revoked later.
 */

import type { Socket } from 'node:net'
import type { Log } from '../../../client/host/log.js'
import { cacheUntilChanged } from '../../../client/host/tls/file-cache.js'
import type { VerifiedCertificate } from '../../../client/host/tls/verify.js'
import type { Certificate } from '../../../client/host/tls/x509/certificate.js'
import { coversHost } from '../../../client/host/tls/x509/names.js'
import { RepeatedWarning } from '../log/repeated-warning.js'
import type { TlsSideConfig } from './config.js'
import { readTlsFile } from './files.js'
import {
  type CertificateId,
  parseRevokedSerials,
  RevocationList,
  toCertificateId,
} from './revocation-list.js'

/** While connections are open, the file of the list is checked for changes at this interval. */
const POLL_INTERVAL_MS = 1_000

type Presented = VerifiedCertificate & { readonly id: CertificateId }

/** The rules for the certificates of either clients or peers. */
export class CertificateRules {
  readonly #config: TlsSideConfig
  readonly #getList: (() => RevocationList) | undefined
  readonly #connections = new Map<Socket, Presented>()
  readonly #closings: RepeatedWarning
  /** The list against which the open connections were last checked. */
  #enforced: RevocationList | undefined
  #poll: NodeJS.Timeout | undefined

  /** @throws {ConfigError} if the revocation list is invalid. */
  constructor(config: TlsSideConfig, log: Log) {
    const { crl } = config
    this.#config = config
    this.#closings = new RepeatedWarning(log, 'closed a connection whose certificate is revoked')
    this.#getList =
      crl &&
      cacheUntilChanged([crl], () => new RevocationList(readTlsFile(crl, parseRevokedSerials)))
    this.#getList?.()
  }

  /**
   * Checks the certificate of a new connection, and the intermediate certificates that came with it.
   *
   * @throws {Error} if it is not allowed or is revoked, or the revocation list is unreadable.
   */
  admit(certificate: VerifiedCertificate, socket?: Socket): void {
    this.#checkNames(certificate)
    const presented = { ...certificate, id: toCertificateId(certificate.chain[0]) }
    const revoked = this.#getList && findRevoked(presented, this.#getList())
    if (revoked !== undefined) throw new Error(`certificate serial ${revoked.serial} revoked`)
    if (socket?.destroyed === false) this.#track(socket, presented)
  }

  /** Returns the certificate of each open connection. */
  *listConnected(): Iterable<Certificate> {
    for (const { chain } of this.#connections.values()) yield chain[0]
  }

  /**
   * Closes the connections that the current list revokes, and returns that list. Returns undefined
   * if there is no valid list, or if connections need no certificate.
   */
  enforceList(): RevocationList | undefined {
    let list: RevocationList | undefined
    try {
      list = this.#getList?.()
    } catch {
      // A half-written file must not end all connections. New ones are refused, with the reason.
    }
    if (list !== undefined && list !== this.#enforced) this.#closeRevoked(list)
    return this.#config.requiresCertificate ? list : undefined
  }

  #closeRevoked(list: RevocationList): void {
    this.#enforced = list
    for (const [socket, presented] of this.#connections) {
      const revoked = socket.destroyed ? undefined : findRevoked(presented, list)
      if (revoked === undefined) continue
      this.#closings.report({ peer: socket.remoteAddress, serial: revoked.serial })
      socket.destroy()
    }
  }

  #checkNames({ chain, commonName = '' }: VerifiedCertificate): void {
    const { allowedCommonNames: names, allowedHosts: hosts } = this.#config
    const failure = 'client certificate authentication failed'
    if (names.length > 0 && !names.includes(commonName))
      throw new Error(
        `${failure}: the common name ${JSON.stringify(commonName)} is not one of ${names.join(', ')}`,
      )
    if (hosts.length > 0 && !hosts.some((host) => coversHost(chain[0].names, host)))
      throw new Error(`${failure}: the certificate is not valid for any of ${hosts.join(', ')}`)
  }

  #track(socket: Socket, presented: Presented): void {
    if (this.#getList !== undefined && this.#connections.size === 0)
      this.#poll = setInterval(() => this.enforceList(), POLL_INTERVAL_MS).unref()
    this.#connections.set(socket, presented)
    socket.once('close', () => {
      this.#connections.delete(socket)
      if (this.#connections.size === 0) clearInterval(this.#poll)
    })
  }
}

function findRevoked(
  { id, chain, listSent }: Presented,
  list: RevocationList,
): Certificate | undefined {
  if (list.revokes(id)) return chain[0]
  const isListed = ({ serial }: Certificate) => list.serials.has(serial)
  const listed = chain.find(isListed)
  try {
    // As in etcd, an authority that was not sent does not count: its serial may be that of a leaf.
    return listed && listSent().find(isListed)
  } catch {
    // One of the sent certificates is damaged.
    return listed
  }
}
