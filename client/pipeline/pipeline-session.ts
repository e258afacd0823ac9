/**
 * A client's session on the pipeline: a lease, and the sequence numbers of the client's writes. The
 * server uses them to apply a write only once, even if it is sent again.
 */

import { computeBackoffMs } from '../backoff.js'
import type { Connection } from '../connection/connection.js'
import { RETRY_DEFAULT } from '../connection/retry.js'
import type { ConclaveError, ErrorCode } from '../errors.js'
import { randomId } from '../host/random.js'
import type { Channel } from '../host/transport.js'
import type { Lease } from '../lease/granted-lease.js'
import type { KeepAlive, KeepAliveListener } from '../lease/keep-alive.js'
import { Lease as LeaseMethods } from '../wire/methods.js'

/** Time limit for one attempt to grant or revoke a session, in milliseconds. */
const ATTEMPT_TIMEOUT_MS = 2_000
/** Time limit for revoking the session when the client closes, in milliseconds. */
const SHUTDOWN_TIMEOUT_MS = 1_000

/** Error codes after which revoking a session is not tried again. */
const LASTING_CODES: ReadonlySet<ErrorCode> = new Set<ErrorCode>([
  'permission-denied',
  'unauthenticated',
  'corrupt',
])

/** Granted session. */
export class PipelineSession {
  /** Id of its lease. */
  readonly id: bigint
  /**
   * Index of the grant in the Raft log, which the server sends when it first accepts a stream with
   * this session; 0 before that. Distinguishes the session from a later lease with the same id.
   */
  grantedIndex = 0
  /** Sequence number of the last write whose response has arrived. */
  answeredSequence = 0
  /** Sequence number of the last write whose response has been acknowledged. */
  acknowledgedSequence = 0
  /** Renews its lease. */
  keepAlive: KeepAlive | undefined
  /** Sequence number of the last write that has been sent. */
  #lastSequence = 0

  constructor(id: bigint) {
    this.id = id
  }

  get lastSequence(): number {
    return this.#lastSequence
  }

  /** Returns the sequence number of the next write. */
  nextSequence(): number {
    this.#lastSequence++
    return this.#lastSequence
  }
}

/** Handles the state of the session. Callbacks must not throw. */
export interface PipelineSessionListener {
  /** Whether a write is waiting for a session. */
  needsSession(): boolean
  /** Whether a call is waiting for the lost session to be revoked. */
  needsSessionEnd(): boolean
  /** Called when the lost session has been revoked: its pending writes will not be applied. */
  onSessionEnded(): void
  /** Called when a session has been granted. */
  onSessionGranted(): void
  /** Called when its lease has been renewed. */
  onSessionRenewed(): void
  /**
   * Called when an attempt to grant a session or to revoke the lost one has failed, and will be
   * retried.
   */
  onSessionDelayed(error: ConclaveError): void
  /**
   * Called when the server refuses to grant a session or to revoke the lost one, and the client has
   * stopped trying.
   */
  onSessionRefused(error: ConclaveError): void
  /** Called when the session is lost. */
  onSessionLost(session: PipelineSession): void
}

/** Options for a {@link PipelineSessionManager}. */
export interface PipelineSessionManagerOptions {
  readonly connection: Connection
  readonly ttlSeconds: number
  readonly keepAlive: (lease: Lease, listener: KeepAliveListener) => KeepAlive
  readonly listener: PipelineSessionListener
}

/**
 * Grants a session on demand, and renews its lease.
 *
 * The client chooses the lease id, so that it can retry a grant whose response was lost. If the
 * retry fails with `lease-exists`, the first attempt was applied. A session that the client has
 * lost may still exist on the server. It is revoked before anything else is sent, so that its
 * pending writes cannot be applied after later calls.
 */
export class PipelineSessionManager {
  readonly #options: PipelineSessionManagerOptions
  #current: PipelineSession | undefined
  #isAcquiring = false
  /** Grant with an unknown outcome, to be retried. */
  #uncertainGrant: { readonly id: bigint; readonly atMs: number } | undefined
  /** Lost session that may still exist. */
  #sessionToRevoke: bigint | undefined
  #isClosed = false

  constructor(options: PipelineSessionManagerOptions) {
    this.#options = options
  }

  /** Current session. */
  get current(): PipelineSession | undefined {
    return this.#current
  }

  /** Whether a lost session must be revoked before anything else is sent. */
  get isRevokePending(): boolean {
    return this.#sessionToRevoke !== undefined
  }

  /** Revokes a lost session, and grants a new one if a write is waiting. */
  ensureSession(): void {
    if (this.#current !== undefined || this.#isAcquiring || this.#isClosed) return
    this.#isAcquiring = true
    void this.#acquire()
  }

  /**
   * Discards a session.
   *
   * @param isSettled whether none of its writes can still be applied. If one can, the session is
   *   revoked before anything else is sent.
   */
  discard(session: PipelineSession, isSettled: boolean): void {
    if (session !== this.#current) return
    this.#current = undefined
    session.keepAlive?.close()
    if (!isSettled) this.#sessionToRevoke = session.id
    this.#options.listener.onSessionLost(session)
  }

  /**
   * Ends the session when the client closes.
   *
   * @param channel used to revoke the lease, and then closed. If undefined, the lease expires.
   */
  close(channel: Channel | undefined): void {
    const session = this.#current
    this.#isClosed = true
    this.#current = undefined
    session?.keepAlive?.close()
    if (channel === undefined) return
    const close = () => channel.close()
    if (session === undefined) close()
    else
      channel
        .call(LeaseMethods.leaseRevoke, { ID: session.id }, { timeoutMs: SHUTDOWN_TIMEOUT_MS })
        .then(close, close)
  }

  /** Retries until there is a session, or none is needed. */
  async #acquire(): Promise<void> {
    const { connection, listener } = this.#options
    try {
      for (let failures = 1; this.#isNeeded && !this.#isClosed; failures++) {
        const error = await this.#attempt()
        if (this.#isClosed || this.#current !== undefined) return
        if (error === undefined) continue
        const mayGrant = error.transient || error.code === 'lease-exists'
        if (this.isRevokePending ? LASTING_CODES.has(error.code) : !mayGrant) {
          listener.onSessionRefused(error)
          return
        }
        listener.onSessionDelayed(error)
        await connection.sleep(
          computeBackoffMs(RETRY_DEFAULT, failures - 1, 'half', connection.random),
        )
      }
    } catch {
      // Only `sleep` rejects, and only when the client is closed.
    } finally {
      this.#isAcquiring = false
    }
  }

  get #isNeeded(): boolean {
    const { listener } = this.#options
    return this.isRevokePending ? listener.needsSessionEnd() : listener.needsSession()
  }

  /** Revokes the lost session, or else grants one. Returns the error if that fails. */
  async #attempt(): Promise<ConclaveError | undefined> {
    try {
      if (this.#sessionToRevoke === undefined) await this.#grant()
      else {
        await this.#revoke(this.#sessionToRevoke)
        this.#sessionToRevoke = undefined
        if (!this.#isClosed) this.#options.listener.onSessionEnded()
      }
      return undefined
    } catch (error) {
      return error as ConclaveError
    }
  }

  async #revoke(id: bigint): Promise<void> {
    const { leaseRevoke } = LeaseMethods
    try {
      // Revoking a lease twice has no further effect, so the call may be retried like a read.
      await this.#options.connection.call(leaseRevoke, { ID: id }, 'read', {
        timeoutMs: ATTEMPT_TIMEOUT_MS,
      })
    } catch (error) {
      if ((error as ConclaveError).code !== 'lease-not-found') throw error
    }
  }

  async #grant(): Promise<void> {
    const { connection, ttlSeconds } = this.#options
    const previous = this.#uncertainGrant
    const id = previous?.id ?? randomId(connection.random)
    const atMs = connection.clock.now()
    try {
      const request = { ID: id, TTL: ttlSeconds }
      const { leaseGrant } = LeaseMethods
      const response = await connection.call(leaseGrant, request, 'write', {
        timeoutMs: ATTEMPT_TIMEOUT_MS,
      })
      this.#activate({ id, ttlSeconds: response.TTL, grantedAtMs: atMs })
    } catch (error) {
      const { code, outcomeUnknown } = error as ConclaveError
      if (code === 'lease-exists' && previous !== undefined) {
        this.#activate({ id, ttlSeconds, grantedAtMs: previous.atMs })
        return
      }
      this.#uncertainGrant = previous ?? (outcomeUnknown ? { id, atMs } : undefined)
      throw error
    }
  }

  #activate(lease: Lease): void {
    this.#uncertainGrant = undefined
    if (this.#isClosed) return
    const session = new PipelineSession(lease.id)
    this.#current = session
    session.keepAlive = this.#options.keepAlive(lease, {
      isPipeline: true,
      onRenewed: () => this.#options.listener.onSessionRenewed(),
      // The lease may still exist, since servers remove an expired lease only once its revocation
      // has been replicated. That matters only if a write is still without a response.
      onLost: () => {
        if (!this.#isClosed)
          this.discard(session, session.answeredSequence === session.lastSequence)
      },
    })
    this.#options.listener.onSessionGranted()
  }
}
