/** Acquires the keys that represent locks, permits and leaderships. */

import type { Compare } from '../../client/index.js'
import { PendingWork } from '../core/pending/pending-work.js'
import type { LocalLock } from '../core/session/local-lock.js'
import type { Session } from '../core/session/session.js'
import type { SessionRunner } from '../core/session/session-runner.js'
import {
  type WaitContext,
  type WaitOptions,
  withClientTimeout,
} from '../core/waiting/wait-context.js'
import { releaseLostEnclosing, rethrowNamingOwnHold } from './enclosing-locks.js'
import type { GrantPolicy } from './grant-policy.js'
import { type AcquireRequest, KeyOwnership, LockAttempt } from './lock-protocol.js'
import type { LockQueue } from './lock-queue.js'
import { type LockSubject, observeAcquisition, observeHold } from './lock-telemetry.js'
import { waitInSharedPlace } from './shared-places.js'

/** Runs the steps of an acquisition: get a session, get the local lock, queue on the server. */
export class LockAcquirer {
  readonly #sessionRunner: SessionRunner
  readonly #label: string
  readonly #subject: LockSubject
  readonly #getLocalLock: (session: Session) => LocalLock
  readonly #pending: PendingWork

  /**
   * @param label subject of error messages, such as "The lock 'a'".
   * @param getLocalLock returns the local lock for an acquisition on the given session.
   */
  constructor(
    sessionRunner: SessionRunner,
    label: string,
    subject: LockSubject,
    getLocalLock: (session: Session) => LocalLock,
  ) {
    this.#sessionRunner = sessionRunner
    this.#label = label
    this.#subject = subject
    this.#getLocalLock = getLocalLock
    this.#pending = new PendingWork(sessionRunner.client, subject.name)
  }

  /** Waits until the key is granted. */
  acquire(
    policy: GrantPolicy,
    request: AcquireRequest,
    options: WaitOptions,
  ): Promise<KeyOwnership> {
    const { value, shareAs } = request
    const text = typeof value === 'string' ? value : [Buffer.from(value).toString('base64')]
    const groupId = JSON.stringify([this.#label, policy.variant, shareAs, text])
    return this.#runObserved(options, (localLock, callerWait, session) => {
      callerWait.setHolderReader((read) => policy.readHolder(read))
      return waitInSharedPlace(session, groupId, callerWait, async (waiting, reads) => {
        const shared = await localLock.acquire(waiting, shareAs)
        if (shared !== undefined) return shared as KeyOwnership
        const attempt = new LockAttempt(policy, localLock, waiting, this.#label, request)
        return (await attempt.run(reads))!
      })
    }).catch(rethrowNamingOwnHold)
  }

  /**
   * Acquires the key if all `freeConditions` hold and nothing blocks it. Returns undefined otherwise.
   */
  tryAcquire(
    policy: GrantPolicy,
    freeConditions: readonly Compare[],
    request: AcquireRequest,
    options: WaitOptions,
  ): Promise<KeyOwnership | undefined> {
    return this.#runObserved(
      this.#withClientTimeout(options),
      async (localLock, waiting, session) => {
        for (; localLock.isLocked; localLock = this.#getLocalLock(session))
          if (await localLock.contention.isBusy(waiting))
            return localLock.acquireShared(request.shareAs) as KeyOwnership | undefined
        await localLock.acquire(waiting)
        return new LockAttempt(
          policy,
          localLock,
          waiting,
          this.#label,
          request,
          freeConditions,
        ).run()
      },
    )
  }

  /**
   * Returns the ownership of a key that an earlier process left on the lease, if that key is first
   * in the queue.
   */
  resume(queue: LockQueue, options: WaitOptions): Promise<KeyOwnership | undefined> {
    return this.#runWithLocalLock(this.#withClientTimeout(options), async (localLock, waiting) => {
      await localLock.acquire(waiting)
      let held: KeyOwnership | undefined
      try {
        const { kv } = await queue.readFirst({ signal: waiting.signal })
        waiting.throwIfEnded()
        if (kv?.keyString === localLock.key)
          held = new KeyOwnership(localLock, this.#label, kv.createRevision)
        observeHold(held, this.#subject)
        return held
      } finally {
        if (held === undefined) localLock.release()
      }
    })
  }

  #withClientTimeout(options: WaitOptions): WaitOptions {
    return withClientTimeout(this.#sessionRunner.client, options)
  }

  #runObserved<Held extends KeyOwnership | undefined>(
    options: WaitOptions,
    run: (localLock: LocalLock, waiting: WaitContext, session: Session) => Promise<Held>,
  ): Promise<Held> {
    const { kind, name } = this.#subject
    if (kind === 'mutex' || kind === 'write') releaseLostEnclosing(name)
    const acquire = () => this.#runWithLocalLock(options, run)
    return observeAcquisition(this.#sessionRunner.client, this.#subject, acquire)
  }

  #runWithLocalLock<T>(
    options: WaitOptions,
    run: (localLock: LocalLock, waiting: WaitContext, session: Session) => Promise<T>,
  ): Promise<T> {
    let current: WaitContext | undefined
    const call = this.#sessionRunner.run(options, this.#label, (session, waiting) => {
      current = waiting
      return run(this.#getLocalLock(session), waiting, session)
    })
    if (this.#subject.kind === 'election') return call
    return this.#pending.trackAcquisition(call, () => current?.obstacle !== undefined)
  }
}
