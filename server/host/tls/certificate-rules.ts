/**
 * Checks a trusted certificate against the allowed names and the revocation list, and closes its
 * connection if it is revoked later.
 */

import type { X509Certificate } from 'node:crypto'
import type { TLSSocket } from 'node:tls'
import type { Log } from '../../../client/host/log.js'
import { cacheUntilChanged } from '../../../client/host/tls/file-cache.js'
import { coversHost } from '../../../client/host/tls/names.js'
import type { VerifiedCertificate } from '../../../client/host/tls/verify.js'
import { RepeatedWarning } from '../log/repeated-warning.js'
import type { TlsSideConfig } from './config.js'
import { readTlsFile } from './files.js'
import { parseRevokedSerials } from './revocation-file.js'
import { type CertificateId, RevocationList, toCertificateId } from './revocation-list.js'
import { findRevokedIssuer } from './sent-certificates.js'

/** While connections are open, the file of the list is checked for changes at this interval. */
const POLL_INTERVAL_MS = 1_000

/** The rules for the certificates of either clients or peers. */
export class CertificateRules {
  readonly #config: TlsSideConfig
  readonly #getList: (() => RevocationList) | undefined
  readonly #connections = new Map<TLSSocket, VerifiedCertificate>()
  readonly #closings: RepeatedWarning
  /** The list against which the open connections were last checked. */
  #enforced: RevocationList | undefined
  #poll: NodeJS.Timeout | undefined

  /** Creates the rules of one side. @throws {ConfigError} if the revocation list is invalid. */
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
  admit(certificate: VerifiedCertificate, socket: TLSSocket): void {
    this.#checkNames(certificate)
    const serial = this.#getList && findRevoked(certificate, socket, this.#getList())
    if (serial !== undefined) throw new Error(`certificate serial ${serial} revoked`)
    if (!socket.destroyed) this.#track(socket, certificate)
  }

  /** Returns the certificate of each open connection. */
  *listConnected(): Iterable<X509Certificate> {
    for (const { leaf } of this.#connections.values()) yield leaf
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
    for (const [socket, certificate] of this.#connections) {
      const serial = socket.destroyed ? undefined : findRevoked(certificate, socket, list)
      if (serial === undefined) continue
      this.#closings.report({ peer: socket.remoteAddress, serial })
      socket.destroy()
    }
  }

  #checkNames({ leaf, commonName = '' }: VerifiedCertificate): void {
    const { allowedCommonNames: names, allowedHosts: hosts } = this.#config
    const failure = 'client certificate authentication failed'
    if (names.length > 0 && !names.includes(commonName))
      throw new Error(
        `${failure}: the common name ${JSON.stringify(commonName)} is not one of ${names.join(', ')}`,
      )
    if (hosts.length > 0 && !hosts.some((host) => coversHost(leaf, host)))
      throw new Error(`${failure}: the certificate is not valid for any of ${hosts.join(', ')}`)
  }

  #track(socket: TLSSocket, certificate: VerifiedCertificate): void {
    if (this.#getList !== undefined && this.#connections.size === 0)
      this.#poll = setInterval(() => this.enforceList(), POLL_INTERVAL_MS).unref()
    this.#connections.set(socket, certificate)
    socket.once('close', () => {
      this.#connections.delete(socket)
      if (this.#connections.size === 0) clearInterval(this.#poll)
    })
  }
}

/** Exporting a key takes too long to repeat it for all connections when the list changes. */
const ids = new WeakMap<VerifiedCertificate, CertificateId>()

/** Returns the serial number of a connection's revoked certificate, if it has one. */
function findRevoked(
  certificate: VerifiedCertificate,
  socket: TLSSocket,
  list: RevocationList,
): string | undefined {
  const id = ids.getOrInsertComputed(certificate, ({ leaf }) => toCertificateId(leaf))
  return list.revokes(id) ? id.serial : findRevokedIssuer(socket, list.serials)
}
