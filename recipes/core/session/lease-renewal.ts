/** Renews the lease of a session, and knows when and why the session is lost. */

import { setMaxListeners } from 'node:events'
import {
  ConclaveError,
  type KeepAlive,
  type KeepAliveListener,
  type Keyspace,
  type Lease,
} from '../../../client/index.js'
import { type LeaseBinding, measureBlockedMs, onBlocked } from '../../../client/internal.js'
import type { LossReason } from '../errors.js'
import type { LossFinding } from '../losses/loss.js'
import { reportBlock } from '../losses/loss-reports.js'
import { LeaseDeadline } from './lease-deadline.js'
import { getBlockedMsMax, type SessionOptions, type SourceTerms } from './options.js'
import { IS_DEFAULT, isBound } from './release-options.js'

/** A block of the event loop is logged from this length, in milliseconds. */
const LOGGED_BLOCK_MS_MIN = 5_000

type LoseSession = (reason: LossReason, cause?: ConclaveError) => void

/** The renewal of one lease. It outlasts the session while the lease drains. */
export class LeaseRenewal implements KeepAliveListener {
  readonly blockedMsMax: number
  readonly renewalMsMax: number | undefined
  readonly ignoresExpiry = true
  readonly deadline: LeaseDeadline
  readonly keepAlive: KeepAlive
  readonly binding: LeaseBinding | undefined
  readonly #client: Keyspace
  readonly #loseSession: LoseSession
  readonly #controller = new AbortController()
  /** When the event loop sent the last acknowledged renewal. Those of the thread do not count. */
  #renewedAtMs: number
  /** For how long a renewal confirms the lease, in milliseconds. */
  readonly #validMs: number
  #nextRenewal: PromiseWithResolvers<void> | undefined

  /** @param loseSession may be called more than once. */
  constructor(
    client: Keyspace,
    lease: Lease,
    options: SessionOptions,
    { outageMsMax = 0, renewalMsMax }: SourceTerms,
    loseSession: LoseSession,
  ) {
    const ttlMs = lease.ttlSeconds * 1_000
    const { marginMs = ttlMs / 10 } = options
    const blockedMsMax = getBlockedMsMax(options)
    // An outage begins up to a third of the TTL after a renewal.
    const graceMs = Math.max(0, ttlMs / 3 + outageMsMax - (ttlMs - marginMs))
    this.blockedMsMax = blockedMsMax
    this.renewalMsMax = renewalMsMax
    this.#loseSession = loseSession
    this.#client = client
    this.#renewedAtMs = lease.grantedAtMs
    this.#validMs = ttlMs - marginMs
    this.deadline = new LeaseDeadline(client.clock, {
      marginMs,
      graceMs,
      readLeaseEndMs: () => this.keepAlive.aliveUntilMs!,
      onPassed: () => loseSession('expired', this.#createExpiredError(ttlMs + graceMs)),
    })
    this.keepAlive = client.lease.keepAlive(lease, this)
    if (isBound(options))
      this.binding = client.lease.bind(lease.id, {
        allowsProxies: options.releaseOn === 'disconnect',
        isExplicit: !(IS_DEFAULT in options),
        delayMs: options.releaseDelayMs,
        // Broken connections do not show that the lease is gone.
        onLost: () => (outageMsMax > 0 ? undefined : loseSession('disconnected')),
      })
    // After a reset of the store, other clients may hold this session's keys.
    const onReset = () => {
      this.stop()
      loseSession('store-reset')
    }
    client.on?.('store-reset', onReset)
    const removeBlockListener = onBlocked(client.clock, (blockedMs) => {
      if (blockedMs >= LOGGED_BLOCK_MS_MIN && this.deadline.isConfirmed)
        reportBlock(client, { blockedMs, blockedMsMax })
    })
    // Every lost item adds a listener.
    setMaxListeners(0, this.stopped)
    this.stopped.addEventListener('abort', () => {
      this.keepAlive.close()
      this.binding?.close()
      client.off?.('store-reset', onReset)
      removeBlockListener()
    })
    this.deadline.start()
  }

  /** Aborts when the renewal has ended. */
  get stopped(): AbortSignal {
    return this.#controller.signal
  }

  onRenewed(sentAtMs: number): void {
    this.#renewedAtMs = sentAtMs
    this.wakeWaiters()
  }

  onLost(error: ConclaveError): void {
    this.stop()
    this.#loseSession(toLossReason(error), error)
  }

  /** Idempotent. */
  stop(): void {
    this.#controller.abort()
  }

  /** Resolves after the next renewal, or on {@link wakeWaiters}. */
  waitForRenewal(): Promise<void> {
    this.#nextRenewal ??= Promise.withResolvers()
    return this.#nextRenewal.promise
  }

  wakeWaiters(): void {
    this.#nextRenewal?.resolve()
    this.#nextRenewal = undefined
  }

  /** Explains a loss that happens now. Undefined if the program has ended the session itself. */
  findCause(reason: LossReason | 'unanswered'): LossFinding | undefined {
    if (reason === 'closed' || reason === 'orphaned' || reason === 'client-closed') return undefined
    const { clock } = this.#client
    const silentMs = clock.now() - this.#renewedAtMs
    if (reason === 'unanswered') return { cause: reason, durationMs: silentMs }
    if (reason !== 'expired' && reason !== 'deleted') return { cause: reason, durationMs: 0 }
    if (clock.now() < this.deadline.confirmedUntilMs) return { cause: 'removed', durationMs: 0 }
    const blockedMs = measureBlockedMs(clock, this.#renewedAtMs)
    if (blockedMs > silentMs / 2) {
      if (blockedMs > this.blockedMsMax) return { cause: 'blocked', durationMs: blockedMs }
      if (!this.keepAlive.isUnanswered) return { cause: 'paused', durationMs: blockedMs }
    }
    // The thread may have renewed the lease after the event loop.
    const durationMs = Math.min(
      silentMs,
      clock.now() - this.deadline.confirmedUntilMs + this.#validMs,
    )
    // During the grace period, only a response can show a loss.
    return { cause: clock.now() < this.deadline.atMs ? 'cut-off' : 'silent', durationMs }
  }

  #createExpiredError(limitMs: number): ConclaveError {
    const { cause, durationMs } = this.findCause('expired')!
    return new ConclaveError(
      'lease-expired',
      cause === 'blocked' || cause === 'paused'
        ? `The lease was not renewed: the event loop was blocked, or the process paused, for ${Math.round(durationMs / 1_000)} s.`
        : `No request to renew the lease got a response for ${Math.round(limitMs / 1_000)} s.`,
    )
  }
}

function toLossReason({ code }: ConclaveError): LossReason {
  if (code === 'lease-expired' || code === 'lease-not-found') return 'expired'
  return code === 'closed' ? 'client-closed' : 'refused'
}
