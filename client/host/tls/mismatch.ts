/** Replaces grpc-js's connection errors with plain reasons, such as a TLS mismatch. */

import { RpcError, Status } from '../../wire/status.js'
import type { TlsTarget } from './connect.js'
import { diagnoseClientCertificate, diagnoseTls } from './diagnosis.js'
import { createTlsFailure, findTlsReason, mayBeTlsMismatch, simplifyReason } from './failure.js'

/** Explains the connection failures of a channel. */
export class TlsMismatch {
  readonly #target: string
  readonly #isSecure: boolean
  /**
   * Cleared once a call has reached the server. A proxy that has lost its members also closes
   * connections after the handshake, and that must not end watches and leases.
   */
  #mutualTls: TlsTarget | undefined
  /** Diagnosis in progress, shared by all calls that fail in the meantime. */
  #pendingDiagnosis: Promise<string | undefined> | undefined
  /** For each failure that waits for a diagnosis, a function that reports it without one. */
  readonly #waiting = new Set<() => void>()

  /**
   * @param secure whether the channel uses TLS.
   * @param mutualTls settings of the channel's connections, if they have a client certificate.
   */
  constructor(target: string, secure: boolean, mutualTls?: TlsTarget) {
    this.#mutualTls = mutualTls
    this.#target = target
    this.#isSecure = secure
  }

  /** Calls `report` with the explained error, at once or after a diagnosis. */
  explain(error: RpcError, report: (error: RpcError) => void): void {
    if (!error.neverSent) this.#mutualTls = undefined
    const isUnconnected = error.neverSent && error.code === Status.UNAVAILABLE
    if (!isUnconnected) {
      report(error)
      return
    }
    const reason = findTlsReason(error.details)
    if (reason !== undefined) report(createTlsFailure(reason))
    else if (mayBeTlsMismatch(error.details)) this.#diagnose(simplifyError(error), report)
    else report(simplifyError(error))
  }

  /** Reports the waiting failures without a diagnosis. */
  close(): void {
    for (const leave of [...this.#waiting]) leave()
  }

  async #findReason(): Promise<string | undefined> {
    const reason = await diagnoseTls(this.#target, this.#isSecure)
    return reason ?? (this.#mutualTls && diagnoseClientCertificate(this.#target, this.#mutualTls))
  }

  #diagnose(error: RpcError, report: (error: RpcError) => void): void {
    const reportOnce = (explained: RpcError) => {
      if (this.#waiting.delete(leave)) report(explained)
    }
    const leave = () => reportOnce(error)
    this.#waiting.add(leave)
    this.#pendingDiagnosis ??= this.#findReason().finally(() => {
      this.#pendingDiagnosis = undefined
    })
    this.#pendingDiagnosis.then(
      (reason) => reportOnce(reason === undefined ? error : createTlsFailure(reason)),
      leave,
    )
  }
}

function simplifyError({ code, details, neverSent, cause }: RpcError): RpcError {
  return new RpcError(code, simplifyReason(details), neverSent, { cause })
}
